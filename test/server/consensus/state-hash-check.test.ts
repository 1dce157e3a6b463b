import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../../src/util/bytes.ts";
import { Cluster, type Node } from "../cluster.ts";

/** Corrupts the next write on this server, as a memory fault or a bug would. */
function corrupt(node: Node): void {
  const { state } = node.server;
  const apply = state.apply.bind(state);
  let isDone = false;
  state.apply = (index, command) => {
    if (isDone || command.type !== "kv.set") return apply(index, command);
    isDone = true;
    return apply(index, { ...command, value: utf8("wrong") });
  };
}

async function put(cluster: Cluster, node: Node, key: string): Promise<void> {
  const reply = await cluster.run(node.fetch("PUT", `/v1/kv/${key}`, "v"));
  assert.equal(reply.text, "true");
}

for (const [name, pick] of [
  ["a follower", (cluster: Cluster, leader: Node): Node => cluster.nodes.find((node) => node !== leader) as Node],
  ["the leader", (_cluster: Cluster, leader: Node): Node => leader],
] as const) {
  test(`${name} whose store diverges stops with an error, while the other servers continue`, async () => {
    const cluster = await Cluster.startByJoin(3, { seed: 41 });
    try {
      const leader = await cluster.untilLeader();
      await put(cluster, leader, "a");
      await cluster.untilEqual();
      await cluster.advance(20_000);
      assert.deepEqual(
        cluster.nodes.map((node) => node.stoppedWith),
        [null, null, null],
      );
      const wrong = pick(cluster, leader);
      wrong.mayStop = true;
      corrupt(wrong);
      await put(cluster, leader, "b");
      await cluster.until(() => wrong.stoppedWith === 1, "the wrong one stops", 20_000);
      assert.match(
        JSON.stringify(wrong.logs.map(({ fields }) => String(fields?.["error"]))),
        /differs from that of the others/,
      );
      const rest = cluster.nodes.filter((node) => node !== wrong);
      const next = await cluster.untilLeader(rest);
      await put(cluster, next, "c");
      // Only its memory was wrong, so replaying the log repairs it.
      await wrong.restart();
      await cluster.untilEqual();
      assert.equal((await cluster.run(wrong.fetch("GET", "/v1/kv/b?stale&raw"))).text, "v");
      await cluster.advance(20_000);
      assert.notEqual(wrong.running, null);
    } finally {
      await cluster.stop();
    }
  });
}

for (const role of ["a follower", "the leader"]) {
  test(`${role} that cannot apply a command stops at once instead of skipping it`, async () => {
    const cluster = await Cluster.start(3, { seed: 43 });
    try {
      const leader = await cluster.untilLeader();
      await cluster.untilEqual();
      const wrong = role === "the leader" ? leader : (cluster.nodes.find((node) => node !== leader) as Node);
      wrong.mayStop = true;
      // Fail as if the command came from a newer version.
      wrong.server.state.apply = () => {
        throw new TypeError("unknown command");
      };
      const other = cluster.nodes.find((node) => node !== leader && node !== wrong) as Node;
      const first = other.fetch("PUT", "/v1/kv/first", "v");
      await cluster.until(() => wrong.stoppedWith === 1, "it stops", 500);
      // A leader that stops cannot say what became of the write.
      assert.match((await cluster.run(first)).text, wrong === leader ? /^true$|^leadership lost/ : /^true$/);
      await put(cluster, other, "a");
      await wrong.restart();
      await cluster.untilEqual();
      assert.equal((await cluster.run(wrong.fetch("GET", "/v1/kv/a?raw"))).text, "v");
    } finally {
      await cluster.stop();
    }
  });
}

test("a string that is not valid Unicode does not make leader and followers diverge", async () => {
  const cluster = await Cluster.start(3, { seed: 42 });
  try {
    const leader = await cluster.untilLeader();
    const node = '{"Node":"n","Address":"10.0.0.9","NodeMeta":{"half":"\\ud800"}}';
    assert.equal((await cluster.run(leader.fetch("PUT", "/v1/catalog/register", node))).text, "true");
    await cluster.advance(10_000);
    assert.equal(cluster.leader, leader);
    await cluster.untilEqual();
  } finally {
    await cluster.stop();
  }
});

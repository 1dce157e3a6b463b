// Voters return with empty disks, under their old names and addresses. All advice must lead to the one that has the data.
// Runner: repeats
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { FakeIo } from "../../cli/fake-io.ts";
import { Cluster, type Node } from "../../server/cluster.ts";
import { runCli } from "../../support/commands.ts";

async function cli(node: Node, line: string, more: object = {}): Promise<{ code: number; text: string }> {
  const io = Object.assign(new FakeIo(line.split(" ")), more);
  Object.defineProperty(io, "fetch", {
    value: (url: string, init: RequestInit) => node.running!.fetch(new Request(url, init), "127.0.0.1"),
  });
  const code = await node.cluster.run(runCli(io), 120_000);
  return { code, text: `${io.out}${io.err}`.replaceAll(/\s+/g, " ") };
}

/** s1 and s2 are down and have lost their disks. s3 has the key "a". */
async function afterTheLoss(t: TestContext): Promise<[Node, Node, Node]> {
  const cluster = await Cluster.startByJoin(3);
  t.after(() => cluster.stop());
  await cluster.run((await cluster.untilLeader()).fetch("PUT", "/v1/kv/a", "kept"));
  await cluster.untilEqual();
  for (const node of cluster.nodes.slice(0, 2)) {
    await node.crash();
    node.wipe();
  }
  return cluster.nodes as [Node, Node, Node];
}

const FACT = "2 of 3 voters (s1, s2) returned without data, and the data is still on s3";

// If they return at once, the survivor may still lead, and send its log to one of them.
for (const [isRenewed, awayMs] of [
  [true, 0],
  [true, 20_000],
  [false, 0],
  [false, 20_000],
] as const)
  test(`two of three return after ${awayMs} ms with ${isRenewed ? "new" : "their old"} IDs, and every server names the survivor`, async (t) => {
    const [s1, s2, s3] = await afterTheLoss(t);
    const { cluster } = s3;
    await cluster.advance(awayMs);
    for (const node of [s1, s2]) {
      if (isRenewed) node.renew();
      await node.restart();
    }
    await cluster.advance(30_000);
    for (const node of cluster.nodes) {
      const lines = node.logs.filter(({ message }) => message.includes(FACT));
      assert.equal(lines.length, 1, node.name);
      assert.match(lines[0]!.message, /run "proconsul operator raft recover" on s3/);
      assert.ok((await cluster.run(node.fetch("PUT", "/v1/kv/b", "1"))).text.includes(FACT), node.name);
      const doctor = (await cli(node, "doctor")).text;
      assert.ok(doctor.includes(FACT), doctor);
      assert.match(doctor, /Run this on s3\..*proconsul operator raft recover -dry-run/);
      assert.doesNotMatch(doctor, /an election takes a moment/);
      const plan = await cli(node, "operator raft recover -dry-run");
      assert.equal(plan.code, 0, plan.text);
      assert.match(plan.text, /1 voter is left; 2 would be a quorum/);
    }
    const answering = (answer: boolean) => ({ isTerminal: () => true, confirm: async () => answer });
    assert.match((await cli(s1, "operator raft recover", answering(false))).text, /voter is left.*Nothing was changed/);
    assert.match((await cli(s1, "operator raft recover", answering(true))).text, /Done: s3 leads/);
    await cluster.untilLeader([s3]);
    assert.equal((await cluster.run(s3.fetch("GET", "/v1/kv/a?raw"))).text, "kept");
    if (!isRenewed) {
      assert.match((await cli(s1, "doctor")).text, /s1 has lost its Raft log and kept its ID.*Remove its node_id/);
      const refusals = () => s3.logs.filter(({ message }) => message.includes("a recovery left its node ID out"));
      await cluster.until(() => refusals().length === 2, "the leader says why they stay out");
      for (const node of [s1, s2]) {
        await node.crash();
        node.wipe();
        node.renew();
        await node.restart();
      }
    }
    await cluster.until(() => s3.server.group.servers.filter(({ voter }) => voter).length === 3, "all vote", 60_000);
    await cluster.untilEqual();
  });

test("with one voter empty and one down, doctor offers both ways", async (t) => {
  const [s1, , s3] = await afterTheLoss(t);
  s1.renew();
  await s1.restart();
  await s3.cluster.advance(30_000);
  for (const node of [s1, s3])
    assert.match((await cli(node, "doctor")).text, /1 of 3 voters \(s1\) .* if s2 can run again.*Run this on s3/);
});

test("while the survivor is down, a recovery does not say that the data is gone", async (t) => {
  const [s1, , s3] = await afterTheLoss(t);
  await s3.crash();
  s1.renew();
  await s1.restart();
  assert.match((await cli(s1, "operator raft recover -dry-run")).text, /start one that still has its data/);
});

test("a voter that is replaced beside a leader causes no alarm", async (t) => {
  const cluster = await Cluster.startByJoin(3);
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  const follower = cluster.nodes.find((node) => node !== leader)!;
  await follower.crash();
  follower.wipe();
  follower.renew();
  await follower.restart();
  await cluster.advance(30_000);
  assert.ok(cluster.nodes.every(({ logs }) => logs.every(({ message }) => !message.includes("without data"))));
  await cluster.untilEqual();
});

test("new servers never say that voters have returned without data", async (t) => {
  for (let seed = 1; seed <= 10; seed++) {
    const cluster = await Cluster.startByJoin(3, { seed }, 10 * seed);
    t.after(() => cluster.stop());
    await cluster.until(() => {
      for (const { running } of cluster.nodes) assert.equal(running!.agent.serverRole.forming.directory.emptied, null);
      return cluster.nodes.every(({ server }) => server.leader !== null);
    }, "all know the leader");
  }
});

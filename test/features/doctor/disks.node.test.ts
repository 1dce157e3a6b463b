// What autopilot and `doctor` say of a server's disk. test/system/bad-days/disk-days.ts has it with real agents.
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryLogStore } from "../../../src/host/memory-store.ts";
import { Cluster, type Node } from "../../server/cluster.ts";
import { examine, found, three, type } from "./doctor-support.ts";

const write = async (node: Node): Promise<void> =>
  assert.equal((await node.cluster.run(node.fetch("PUT", "/v1/kv/a", `${node.cluster.nowMs}`))).status, 200);

const untilTolerance = ({ cluster, server }: Node, wanted: number): Promise<void> =>
  cluster.until(() => server.group.health.failureTolerance === wanted, `a tolerance of ${wanted}`, 60_000);

for (const size of [3, 5])
  test(`every agent names a follower of ${size} servers whose disk was put back`, async (t) => {
    const cluster = await Cluster.start(size);
    t.after(() => cluster.stop());
    const leader = await cluster.untilLeader();
    const client = await cluster.join("client");
    const follower = cluster.servers.find((node) => node !== leader)!;
    const whole = (size - 1) / 2;
    await untilTolerance(leader, whole);
    const earlier = new MemoryLogStore();
    earlier.append(await follower.log.load());
    for (let i = 0; i < 30; i += 1) await write(leader);
    await cluster.untilEqual();
    await follower.crash();
    follower.log = earlier;
    await follower.restart();
    await cluster.until(() => leader.server.group.isLost(follower.id), "the leader notices");
    // The next check shows it, without a write that the follower would lack.
    await cluster.advance(2500);
    assert.equal(leader.server.group.health.failureTolerance, whole - 1);

    for (const node of [leader, follower, client]) {
      const { Problem, Remedy } = await found(node, "lost-log");
      assert.match(Problem, new RegExp(`^${follower.name} has lost entries`));
      assert.equal(Remedy.endsWith(`Run this on ${follower.name}.`), node !== follower);
    }
    assert.doesNotMatch(JSON.stringify((await examine(follower)).Findings), /doctor/);

    await follower.crash();
    follower.wipe();
    follower.renew();
    await follower.restart();
    await untilTolerance(leader, whole);
    assert.doesNotMatch(JSON.stringify(await examine(leader)), /lost-log/);
  });

/** From now on, a write of the log is durable only when `wait` ends. */
function delayWrites({ log }: Node, wait: () => Promise<void>): void {
  const append = log.append.bind(log);
  log.append = (batch) => {
    append(batch);
    return wait();
  };
}

test("a leader whose disk hangs leaves no failure tolerance, and stays in the group", async (t) => {
  const { cluster, leader, nodes } = await three(t);
  const disk = Promise.withResolvers<void>();
  delayWrites(leader, () => disk.promise);
  await write(leader);
  await untilTolerance(leader, 0);
  await cluster.advance(15_000);
  await write(leader);
  assert.equal(leader.server.group.servers.filter(({ voter }) => voter).length, 3);
  for (const node of nodes) {
    assert.match((await found(node, "failure-tolerance")).Problem, new RegExp(`Not healthy: ${leader.name}\\.`));
    assert.match((await found(node, "speed")).Problem, new RegExp(`disk of ${leader.name} .* has been waiting`));
  }
  assert.match((await type(leader, "operator autopilot state")).out, /Reason: +its disk has stopped finishing writes/);
  disk.resolve();
  await untilTolerance(leader, 1);
});

test("a busy leader whose writes each take four seconds stays healthy", async (t) => {
  const { cluster, leader } = await three(t);
  delayWrites(leader, () => new Promise((done) => cluster.at(cluster.nowMs + 4000, done)));
  for (let i = 0; i < 40; i += 1) {
    await write(leader);
    await cluster.advance(500);
    assert.equal(leader.server.group.health.failureTolerance, 1);
  }
});

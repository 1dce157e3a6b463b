// A leader whose machine has lost its address, on virtual time.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { Platform } from "../../../src/platform.ts";
import type { Node } from "../../server/cluster.ts";
import { three } from "../doctor/doctor-support.ts";

/** Three servers. Those in `moved` find their address gone, but can still be called. */
async function start(t: TestContext) {
  const moved = new Set<Node>();
  const platformOf = (node: Node): Partial<Platform> => ({
    host: {
      hostname: node.name,
      facts: () => ({}),
      memory: () => ({ rss: 0, heapUsed: 0, heapTotal: 0 }),
      addresses: () => (moved.has(node) ? [] : [node.host]),
    },
  });
  return { moved, ...(await three(t, { platformOf })) };
}

const times = (node: Node, text: string): number => node.logs.filter(({ message }) => message.includes(text)).length;

test("a leader without its address repeats a failed transfer every 3 s, and warns once", async (t) => {
  const { cluster, leader, moved } = await start(t);
  const transfer = t.mock.method(leader.running!.agent.server.group, "transfer");
  for (const call of [0, 1, 2]) transfer.mock.mockImplementationOnce(() => Promise.reject(new Error("slow")), call);
  moved.add(leader);
  await cluster.advance(13_000);
  assert.equal(times(leader, "trying again"), 1);
  assert.notEqual((await cluster.untilLeader()).name, leader.name);
});

test("a transfer that times out after the lead has passed gives no warning", async (t) => {
  const { cluster, leader, moved } = await start(t);
  const { group } = leader.running!.agent.server;
  const transfer = group.transfer.bind(group);
  t.mock.method(group, "transfer", () => transfer(null).then(() => Promise.reject(new Error("timed out"))));
  moved.add(leader);
  await cluster.advance(5000);
  assert.notEqual((await cluster.untilLeader()).name, leader.name);
  assert.deepEqual([times(leader, "transfers leadership"), times(leader, "trying again")], [1, 0]);
});

test("a server without its address gives up the lead each time it gets it", async (t) => {
  const { cluster, leader, moved } = await start(t);
  moved.add(leader);
  await cluster.advance(5000);
  const next = await cluster.untilLeader();
  await cluster.run(next.running!.agent.server.group.transfer(leader.running!.agent.config.nodeId));
  await cluster.untilLeader([leader]);
  await cluster.advance(10_000);
  assert.notEqual((await cluster.untilLeader()).name, leader.name);
});

test("servers that have all lost their address hold the lead for longer each time", async (t) => {
  const { cluster, nodes, moved } = await start(t);
  for (const node of nodes) moved.add(node);
  await cluster.advance(60_000);
  const transfers = nodes.reduce((sum, node) => sum + times(node, "transfers leadership"), 0);
  // Each holds it for 3, 6 and 12 s. With a fixed pause, there would be twenty transfers.
  assert.ok(transfers > 3 && transfers <= 9, `${transfers} transfers`);
});

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { Node } from "../../server/cluster.ts";
import { ReplicaCluster } from "../../server/group/read-replicas.ts";

async function start(t: TestContext) {
  const cluster = new ReplicaCluster(t);
  const { voters, replicas } = await cluster.begin(3, 1);
  const client = await cluster.join("client");
  await cluster.put(client, "a", "1");
  await cluster.advance(2000);
  /** Asserts the statuses for a write and for a stale read. */
  const expect = async (nodes: readonly Node[], ...statuses: number[]): Promise<void> => {
    for (const node of nodes) {
      const asked = ["", "?stale"].map((query) => node.fetch("GET", `/v1/status/ready${query}`));
      const replies = await cluster.run(Promise.all(asked), 2100);
      assert.deepEqual(
        replies.map(({ status }) => status),
        statuses,
        node.address,
      );
      for (const { text } of replies) assert.match(text, /^(?:true\s*|Not ready: \D+)$/);
    }
  };
  return { cluster, voters, others: [...replicas, client], client, expect };
}

test("without a leader, agents are ready only for stale reads", async (t) => {
  const { cluster, voters, others, expect } = await start(t);
  await expect(cluster.nodes, 200, 200);
  for (const voter of voters.slice(1)) await voter.crash();
  await cluster.advance(30_000);
  await expect([voters[0]!, ...others], 503, 200);
  await voters[0]!.crash();
  await voters[0]!.restart();
  await expect([voters[0]!], 503, 503);
  await voters[1]!.restart();
  await cluster.advance(60_000);
  await expect([voters[0]!, ...others], 200, 200);
});

test("an agent that is cut off is not ready, even while it remembers a leader", async (t) => {
  const { cluster, voters, client, expect } = await start(t);
  const follower = voters.find((voter) => voter !== cluster.leader)!;
  cluster.cut([follower]);
  await expect([follower], 503, 200);
  cluster.cut([client]);
  await expect([client], 503, 503);
});

test("no agent is ready for writes while the leader takes none", async (t) => {
  const { cluster, expect } = await start(t);
  cluster.leader!.server.writes.isReadOnly = true;
  await expect(cluster.nodes, 503, 200);
});

for (const how of ["handOver", "leave"] as const)
  test(`a leader is not ready from the start of ${how}, and the others stay ready`, async (t) => {
    const { cluster, expect } = await start(t);
    const leader = cluster.leader!;
    const stopping = leader.running![how]();
    const rest = cluster.nodes.filter((node) => node !== leader);
    await expect([leader], 503, 503);
    await expect(rest, 200, 200);
    await cluster.run(stopping);
    await expect(rest, 200, 200);
  });

// Servers with any mix of `bootstrap_expect` form one cluster, or say what they wait for.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { whyWaiting } from "../../../src/agent/serving/bootstrap-rule.ts";
import { createAgent } from "../../../src/index.ts";
import { makeConfiguration } from "../../../src/raft/configuration.ts";
import { Cluster, Node } from "../../server/cluster.ts";
import { releasedMaker } from "../../system/upgrades/released.ts";

const released = await releasedMaker();

/** @param mix each server's value, with "old" for version 0.8.0 or "replica" before it. None is started. */
function machines(t: TestContext, mix: string): Cluster {
  const words = mix.split(" ");
  const wordOf = (node: Node): string => words[node.cluster.nodes.indexOf(node)]!;
  const cluster = new Cluster({
    configOf: (node) => ({
      bootstrapExpect: Number(wordOf(node).at(-1)),
      readReplica: wordOf(node).startsWith("replica"),
    }),
    makerOf: (node) => (wordOf(node).startsWith("old") ? released : createAgent),
  });
  for (const at of words.keys()) cluster.nodes.push(new Node(cluster, at));
  t.after(() => cluster.stop());
  return cluster;
}

async function start(nodes: readonly Node[], apartMs = 0): Promise<void> {
  for (const node of nodes) {
    await node.start(null);
    await node.cluster.advance(apartMs);
  }
}

async function untilOne(cluster: Cluster, nodes = cluster.nodes): Promise<void> {
  const isIn = ({ server }: Node): boolean =>
    server.raft.configuration.servers.length === nodes.length && server.appliedIndex > 1;
  await cluster.until(() => cluster.leader !== null && nodes.every(isIn), "one cluster", 90_000);
  await cluster.untilEqual();
  assert.deepEqual(
    nodes.flatMap((node) => said(node, /data was lost/)),
    [],
  );
}

const said = ({ logs }: Node, pattern: RegExp): string[] =>
  logs.map(({ message }) => message).filter((message) => pattern.test(message));

for (const mix of [
  "3 0 0",
  "0 0 3",
  "3 3 3 3 3",
  "0 0 3 0 0",
  "5 3 3 3",
  "2 3 3 3 2",
  "3 replica3 0 0",
  "old3 0 0",
  "3 old0 old0",
  "old3 old3 3",
  "old0 3 old3 0",
  "old3 0 old3 old3",
])
  for (const apartMs of [0, 1500])
    test(`servers that expect ${mix} and start ${apartMs} ms apart form one cluster`, async (t) => {
      const cluster = machines(t, mix);
      await start(cluster.nodes, apartMs);
      await untilOne(cluster);
    });

test("servers that expect three join a server that bootstrapped alone", async (t) => {
  const cluster = machines(t, "0 3 3 3");
  const [first, ...rest] = cluster.nodes as [Node, ...Node[]];
  await first.start(makeConfiguration([{ id: first.id, address: first.address, voter: true }]));
  await start(rest);
  await untilOne(cluster);
});

for (const [mix, why] of [
  ["3", /found 1 \(s1\), and bootstrap_expect is 3 on s1$/],
  ["0 3 replica0", /found 2 \(s1, s2\), and bootstrap_expect is 3 on s2$/],
  ["3 3 5", /3 on s1, 3 on s2, 5 on s3$/],
  ["0 0 0", /for a server with bootstrap_expect/],
] as const)
  test(`servers that expect ${mix} wait, and say why once`, async (t) => {
    const cluster = machines(t, mix);
    await start(cluster.nodes);
    await cluster.advance(20_000);
    assert.ok(cluster.nodes.every(({ server }) => !server.hasRaftState));
    const lines = said(cluster.nodes[0]!, /^waiting for/);
    assert.equal(lines.length, 1);
    assert.match(lines[0]!, why);
  });

/** Starts three servers, and returns them once `count` have bootstrapped, with the empty ones last. */
async function untilBegun(cluster: Cluster, count: number): Promise<[Node, Node, Node]> {
  const three = cluster.nodes.slice(0, 3);
  await start(three);
  await cluster.until(() => three.filter(({ server }) => server.hasRaftState).length === count, "some have begun");
  return three.sort((a, b) => Number(b.server.hasRaftState) - Number(a.server.hasRaftState)) as [Node, Node, Node];
}

test("an initial server that missed the bootstrap bootstraps no second cluster, even after a restart", async (t) => {
  const cluster = machines(t, "3 3 3 3 3");
  const [one, two, late] = await untilBegun(cluster, 2);
  cluster.cut([one, two]);
  await late.crash();
  const rest = [late, ...cluster.nodes.slice(3)];
  await start(rest);
  await cluster.until(() => said(late, /^waiting for the return of/).length > 0, "it says why it waits");
  assert.ok(rest.every(({ server }) => !server.hasRaftState));
  cluster.heal();
  await untilOne(cluster);
});

for (const isRenewed of [false, true])
  test(`the only server that has bootstrapped loses its disk, and returns with ${isRenewed ? "a new" : "its"} id`, async (t) => {
    const cluster = machines(t, "3 0 0");
    const [first] = await untilBegun(cluster, 1);
    await first.crash();
    first.wipe();
    if (isRenewed) first.renew();
    await first.restart();
    await cluster.untilLeader();
    await cluster.until(
      () => first.server.hasRaftState || said(first, /data was lost/).length > 0,
      "it joins or says why not",
    );
  });

test("a server that went away before there were enough is not waited for", async (t) => {
  const cluster = machines(t, "0 3 0 0");
  await start(cluster.nodes.slice(0, 2), 1500);
  await cluster.nodes[0]!.crash();
  await start(cluster.nodes.slice(2));
  await untilOne(cluster, cluster.nodes.slice(1));
});

test("a server that answers but cannot call the others is named, and its replacement bootstraps the cluster", async (t) => {
  const cluster = machines(t, "3 3 3 3");
  const [one, two, mute, spare] = cluster.nodes as [Node, Node, Node, Node];
  const carry = cluster.carry.bind(cluster);
  cluster.carry = (from, to, ...rest) =>
    carry(from, from === mute && to.endsWith(":8300") ? "10.9.9.9:1" : to, ...rest);
  await start([one, two, mute]);
  await cluster.advance(20_000);
  assert.deepEqual(said(one, /^waiting for/), [
    "waiting for s3, whose calls do not reach s1, s2: let it reach their server ports, or start another server",
  ]);
  await mute.crash();
  await start([spare]);
  await untilOne(cluster, [one, two, spare]);
});

test("a server that is about to promise or to bootstrap names no reason to wait", () => {
  const peers = ["a", "b", "c"].map((id) => ({ id, name: id }));
  for (const promisedPeers of [[], peers]) {
    const promisedIds = promisedPeers.map(({ id }) => id);
    const candidates = peers.map((each) => ({ ...each, address: each.id, expect: 3, promisedIds }));
    assert.equal(whyWaiting({ ownId: "a", promisedPeers, candidates, started: [], silent: [], outdated: [] }), "");
  }
});

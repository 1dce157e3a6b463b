// A server returns empty and bootstraps a cluster of its own. test/sim/small-clusters has every mix of servers.
// Runner: repeats
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { CLUSTER_ID_BLOB } from "../../../src/agent/pool/cluster-id.ts";
import { encode } from "../../../src/codec/value.ts";
import { rebuildNotice, SUCCESSOR_PATH } from "../../../src/features/rebuild/notice.ts";
import { MemoryLogStore } from "../../../src/host/memory-store.ts";
import { createAgent } from "../../../src/index.ts";
import { callAction, FORWARD_PATH } from "../../../src/rpc/forward/forward-request.ts";
import { askedBy, newRequest } from "../../../src/rpc/request.ts";
import { examine, found, type } from "../../features/doctor/doctor-support.ts";
import { Cluster, Node } from "../../server/cluster.ts";
import { releasedMaker } from "../../system/upgrades/released.ts";

const released = await releasedMaker();

const KEEP = "operator/raft/keep";

const send = async (node: Node, method: string, path = "kv/a"): Promise<number> =>
  (await node.cluster.run(node.fetch(method, `/v1/${path}`, method === "PUT" ? "x" : undefined))).status;
const idOf = (node: Node): string => node.running!.agent.network.client.cluster();
const logged = (node: Node, pattern: RegExp): number => node.logs.filter(({ message }) => pattern.test(message)).length;

/** The first server has `bootstrap_expect`, and the others and a client agent join it. The key "a" exists. */
async function tutorial(
  t: TestContext,
  { servers = 3, expect = 1, makeServer = createAgent, maxFormatVersion = 0, more = {} } = {},
) {
  const joins = new Map<Node, Node[]>();
  const cluster: Cluster = new Cluster({
    makerOf:
      (node) =>
      ({ bootstrap: _given, ...options }) =>
        (node.kind === "server" ? makeServer : createAgent)(options),
    configOf: (node) => {
      const addresses = (joins.get(node) ?? []).map(({ serfAddress }) => serfAddress);
      return {
        dev: false,
        dataDir: "data",
        maxFormatVersion,
        bootstrapExpect: node.kind === "server" && addresses.length === 0 ? expect : 0,
        retryJoin: { addresses, intervalMs: 30_000, attemptsMax: 0 },
        ...more,
      };
    },
  });
  t.after(() => cluster.stop());
  for (let at = 0; at <= servers; at++) cluster.nodes.push(new Node(cluster, at, at < servers ? "server" : "client"));
  const [s1, s2, s3] = cluster.nodes as [Node, Node, Node];
  const client = cluster.nodes.at(-1)!;
  for (const node of cluster.nodes.slice(1)) joins.set(node, [s1]);
  for (const node of cluster.nodes) await node.start(null);
  await cluster.advance(servers > expect ? 20_000 : 4000);
  assert.equal(await send(client, "PUT"), 200);
  await cluster.advance(1000);
  return { cluster, joins, s1, s2, s3, client };
}

async function returnEmpty(nodes: Node[], keepsId = false): Promise<void> {
  for (const node of nodes) await node.crash();
  for (const node of nodes) {
    node.wipe();
    if (!keepsId) node.renew();
    await node.restart();
  }
}

async function removePeer(others: Node[], { cluster, address }: Node): Promise<void> {
  assert.equal(await send(await cluster.untilLeader(others), "DELETE", `operator/raft/peer?address=${address}`), 200);
}

async function leave(node: Node): Promise<void> {
  await node.cluster.run(node.running!.leave());
  await node.crash();
}

test("every log and every doctor names the stray server, and the remedy brings it back", async (t) => {
  const { cluster, joins, s1, s2, s3, client } = await tutorial(t);
  await returnEmpty([s1]);
  await cluster.advance(15_000);
  for (const node of [s2.server.leading ? s2 : s3, client])
    assert.equal(logged(node, /s1 now belongs to another cluster.*join-as-new/), 1, node.name);
  assert.equal(logged(s1, /another cluster counts on this server.*If s1 has lost/), 1);
  assert.equal(logged(s1, /If s[23] has lost/), 0);
  const passing = await cluster.run(client.fetch("GET", "/v1/health/service/consul?passing"));
  assert.deepEqual(passing.text.match(/(?<="Node": ?")s\d/g)?.includes("s1"), false);
  await leave(client);
  await client.restart();
  assert.equal(await send(client, "GET"), 200);
  for (const node of cluster.nodes) assert.match((await found(node, "stray-server")).Problem, /^The server s1 /);

  joins.set(s1, [s2]);
  await returnEmpty([s1]);
  await cluster.advance(25_000);
  assert.equal(cluster.leader!.server.group.health.failureTolerance, 1);
  for (const node of cluster.nodes) assert.doesNotMatch(JSON.stringify(await examine(node)), /stray-server/);
});

test("a client agent also names a stray server that returns long after it has failed", async (t) => {
  const { cluster, s1, client } = await tutorial(t);
  await s1.crash();
  await cluster.advance(30_000);
  await returnEmpty([s1]);
  await cluster.until(() => logged(client, /s1 now belongs to another cluster/) > 0, "it is named", 60_000);
});

for (const lost of ["disk", "log"])
  test(`a server that has lost its ${lost} and kept its node ID takes no entry, and is fenced`, async (t) => {
    const { cluster, s1, s2, s3, client } = await tutorial(t);
    const before = idOf(s1);
    await s1.crash();
    if (lost === "disk") s1.wipe();
    else s1.log = new MemoryLogStore();
    await s1.restart();
    assert.notEqual(idOf(s1), before);
    const { server } = s1;
    assert.deepEqual(await Promise.all([s2, s3, client].map((node) => send(node, "GET"))), [200, 200, 200]);
    await cluster.until(() => server.fence !== null, "it is fenced");
    assert.deepEqual(
      [await send(s1, "GET"), await send(s1, "PUT"), await send(s1, "GET", "kv/a?stale")],
      [503, 503, 404],
    );
    assert.match(server.fence!.message, /join-as-new/);
    assert.equal(server.state.kvGet("a").value, null);
    assert.equal(logged(cluster.leader!, /s1 now belongs to another cluster/), 1);
    assert.deepEqual([s2, s3, client].map(idOf), [before, before, before]);
  });

for (const keepsId of [false, true])
  for (const awayMs of [0, 300, 5000, 60_000])
    test(`a follower that returns empty after ${awayMs} ms, with ${keepsId ? "its" : "a new"} node ID, is fenced at once`, async (t) => {
      const { cluster, s1, s2 } = await tutorial(t);
      await cluster.run(s1.fetch("POST", `/v1/operator/raft/transfer-leader?id=${s2.id}`));
      await cluster.advance(2000);
      await s1.crash();
      await cluster.advance(awayMs);
      await returnEmpty([s1], keepsId);
      await cluster.until(() => s1.server.fence !== null, "it is fenced", 200);
    });

test("a leader that returns empty at once is not taken for a stalled one", async (t) => {
  const { cluster, s1, s2, s3 } = await tutorial(t);
  for (const { running } of [s2, s3]) running!.agent.platform.knock = (_address, _holdMs, told) => told(true);
  assert.ok(s1.server.leading);
  await returnEmpty([s1]);
  await cluster.until(() => s1.server.fence !== null, "the others have elected a leader", 2500);
});

test("a fenced server says why, and stays fenced without its old cluster until an operator keeps it", async (t) => {
  const { cluster, s1, s2, s3 } = await tutorial(t);
  await returnEmpty([s1]);
  await cluster.until(() => s1.server.fence !== null, "it is fenced");
  await removePeer([s2, s3], s1);
  await cluster.advance(5000);
  for (const node of cluster.servers) await node.crash();
  await s1.restart();
  await cluster.advance(60_000);
  assert.match(s1.server.fence!.message, /join-as-new.*operator raft keep/);
  const said = async (path: string) => (await cluster.run(s1.fetch("GET", `/v1/${path}`))).text;
  for (const path of ["status/ready", "status/ready?stale", "snapshot"])
    assert.match(await said(path), /another cluster counts on this server/, path);
  assert.equal((await said("status/leader")).trim(), '""');
  assert.equal(await send(s1, "GET", "kv/a?stale"), 404);
  const critical = (await examine(s1)).Findings.filter(({ Severity }) => Severity === "critical");
  assert.ok(
    critical.some(({ Check }) => Check === "stray-server") && critical.every(({ Check }) => Check !== "quorum"),
  );

  assert.equal(await send(s1, "PUT", KEEP), 200);
  assert.equal(await send(s1, "PUT"), 200);
});

test("a server that was kept is not fenced again, until it loses its log", async (t) => {
  const { cluster, s1, s2, client } = await tutorial(t);
  await returnEmpty([s1]);
  await cluster.until(() => s1.server.fence !== null, "it is fenced");
  for (const node of [s2, client])
    assert.match((await cluster.run(node.fetch("PUT", `/v1/${KEEP}`))).text, /the stray server itself/);
  assert.deepEqual([await send(s1, "PUT", KEEP), await send(s1, "PUT", KEEP)], [200, 200]);
  await s1.crash();
  await s1.restart();
  await cluster.until(() => logged(s1, /still lists this server.*remove-peer/) > 0, "it is claimed");
  await cluster.advance(5000);
  assert.equal(await send(s1, "PUT"), 200);
  assert.doesNotMatch(JSON.stringify(await examine(s1)), /stray-server/);

  await s1.crash();
  s1.log = new MemoryLogStore();
  await s1.restart();
  await cluster.until(() => s1.server.fence !== null, "it is fenced again");
});

test("once a server is kept, no doctor advises that again, and the advised removal ends the finding", async (t) => {
  const { cluster, s1, s2, s3, client } = await tutorial(t);
  await returnEmpty([s1]);
  await cluster.advance(15_000);
  for (const node of cluster.nodes) assert.match((await found(node, "stray-server")).Remedy, /raft keep/, node.name);
  assert.equal(await send(s1, "PUT", KEEP), 200);
  for (const node of cluster.nodes) assert.doesNotMatch(JSON.stringify(await examine(node)), /raft keep/, node.name);
  const removal = `proconsul operator raft remove-peer -address=${s1.address}`;
  for (const node of [s2, s3, client])
    assert.ok((await found(node, "stray-server")).Remedy.includes(removal), node.name);
  assert.equal((await type(client, removal)).code, 0);
  await cluster.advance(60_000);
  for (const node of cluster.nodes) assert.doesNotMatch(JSON.stringify(await examine(node)), /stray-server/, node.name);
});

test("a fence for the address alone outlasts silence, and ends when that cluster's leader stops listing it", async (t) => {
  const { cluster, s1, s2, s3 } = await tutorial(t);
  await s1.crash();
  Object.assign(s1, { name: "other" });
  await returnEmpty([s1]);
  await cluster.until(() => s1.server.fence !== null, "it is fenced");
  await cluster.advance(100);
  for (const node of [s1, s2]) await node.crash();
  await s1.restart();
  await cluster.advance(60_000);
  assert.equal(await send(s1, "PUT"), 503);

  await s2.restart();
  await removePeer([s2, s3], s1);
  await cluster.until(() => s1.server.fence === null, "it serves again", 5000);
  await cluster.advance(100);
  for (const node of cluster.servers) await node.crash();
  await s1.restart();
  assert.equal(await send(s1, "PUT"), 200);
});

test("a leader of 0.8.0 tells no names, so its removal of the server ends no fence", async (t) => {
  let made = 0;
  const makeServer: typeof createAgent = (options) => (++made <= 3 ? released : createAgent)(options);
  const { cluster, s1, s2, s3 } = await tutorial(t, { makeServer });
  await returnEmpty([s1]);
  await cluster.until(() => s1.server.fence !== null, "it is fenced");
  await removePeer([s2, s3], s1);
  await cluster.advance(30_000);
  assert.deepEqual([await send(s1, "PUT"), await send(s1, "PUT", KEEP), await send(s1, "PUT")], [503, 200, 200]);
});

test("the claim of servers without a leader fences nobody, even after a restart", async (t) => {
  const { cluster, s1, s2 } = await tutorial(t, { servers: 2 });
  await returnEmpty([s1]);
  await cluster.until(() => logged(s1, /another cluster counts on/) > 0, "it is claimed");
  await cluster.advance(2000);
  await s1.crash();
  await s1.restart();
  assert.deepEqual([s1.server.fence, s2.server.leader, await send(s1, "PUT")], [null, null, 200]);
});

test("a fenced server is kept with its initial management token, although its store lacks that", async (t) => {
  const more = {};
  const { cluster, s1 } = await tutorial(t, { more });
  const { acl } = s1.running!.agent.config;
  await returnEmpty([s1]);
  await cluster.until(() => s1.server.fence !== null, "it is fenced");
  await cluster.advance(100);
  await s1.crash();
  const tokens = { ...acl.tokens, initialManagement: "root" };
  Object.assign(more, { acl: { ...acl, enabled: true, defaultPolicy: "deny", tokens } });
  await s1.restart();
  await cluster.advance(2000);
  for (const token of ["", "other"]) assert.equal(await send(s1, "PUT", `${KEEP}?token=${token}`), 403);
  assert.equal(await send(s1, "PUT", `${KEEP}?token=root`), 200);
  assert.equal(await send(s1, "PUT", "kv/own?token=root"), 200);
});

test("a damaged record of the fence keeps the server fenced", async (t) => {
  const { s1 } = await tutorial(t, { servers: 1 });
  await s1.crash();
  await s1.blobs.write("fence", Uint8Array.of(255, 1));
  await s1.restart();
  assert.deepEqual([await send(s1, "PUT"), await send(s1, "PUT", KEEP), await send(s1, "PUT")], [503, 200, 200]);
});

test("of five servers, autopilot keeps a stray one as a voter until another takes its place", async (t) => {
  const { cluster, joins, s1, s2 } = await tutorial(t, { servers: 5 });
  await cluster.advance(20_000);
  await returnEmpty([s1]);
  await cluster.advance(120_000);
  assert.deepEqual([s2.server.group.servers.length, await send(s1, "PUT")], [5, 503]);

  const added = new Node(cluster, cluster.nodes.length, "server");
  cluster.nodes.push(added);
  joins.set(added, [s2]);
  await added.start(null);
  await cluster.until(
    () => s2.server.group.servers.every(({ address }) => address !== s1.address),
    "it is removed",
    60_000,
  );
});

test("a server refuses a call that names another cluster, and serves one that names none", async (t) => {
  const { cluster, s1, client } = await tutorial(t, { servers: 1 });
  const call = (named: object) => {
    const body = encode({ name: "hang-up", args: [], ...named });
    return cluster.run(
      client.running!.agent.network.client.call({ id: s1.id, address: s1.address }, FORWARD_PATH, body, 1000),
    );
  };
  await call({});
  await call({ cluster: idOf(s1) });
  await assert.rejects(call({ cluster: "other" }), { code: "unreachable", message: /another cluster/ });
});

for (const [title, options, keepsId] of [
  ["one server", { servers: 1 }, false],
  ["one server with a fixed node ID", { servers: 1 }, true],
  ["three servers", { expect: 3 }, false],
  ["three servers with fixed node IDs", { expect: 3 }, true],
  ["three servers of 0.8.0", { makeServer: released }, false],
] as const)
  test(`a running client agent follows a rebuild of ${title}, which gives a new cluster ID`, async (t) => {
    const { cluster, client } = await tutorial(t, options);
    const before = idOf(client);
    await returnEmpty(cluster.servers, keepsId);
    assert.equal(await send(client, "GET"), 404);
    await cluster.until(() => ![before, ""].includes(idOf(client)), "it has the new ID");
    assert.equal(logged(client, /cluster is gone/), 1);
  });

for (const servers of [1, 3])
  test(`a client agent waits two minutes if one of ${servers} returns empty at a new address, with its node ID`, async (t) => {
    const { cluster, joins, s1, client } = await tutorial(t, { servers });
    // In its first life, it would draw the same cluster ID.
    const moved = Object.assign(new Node(cluster, cluster.nodes.length, "server"), {
      id: s1.id,
      name: s1.name,
      life: 2,
    });
    await leave(client);
    joins.set(client, [s1, moved]);
    await client.restart();
    assert.equal(await send(client, "GET"), 200);
    for (const node of cluster.servers) await node.crash();
    cluster.nodes.push(moved);
    await moved.start(null);
    await cluster.advance(30_000);
    assert.equal(await send(client, "GET"), 500);
    await cluster.advance(120_000);
    assert.equal(await send(client, "GET"), 404);
  });

test("a client agent does not follow a server that claims to be a rebuild, and has no certificate", async (t) => {
  const { cluster, s1, client } = await tutorial(t, { servers: 1 });
  const before = idOf(client);
  const other = await cluster.join();
  await s1.crash();
  await cluster.advance(30_000);
  const { network } = other.running!.agent;
  const claim = { cluster: idOf(other), gossipAddress: other.serfAddress, replaces: [s1.id], isConfirmed: true };
  network.dispatcher.serve(SUCCESSOR_PATH, () => encode(claim));
  const peer = { id: client.id, address: client.serfAddress };
  const notice = newRequest(rebuildNotice, other.address, askedBy(""));
  await cluster.run(callAction({ client: network.memberClient, peer, leaderOnly: false, holdMs: 0 }, notice));
  await cluster.advance(10_000);
  assert.equal(idOf(client), before);
});

test("a client agent follows only a confirmed rebuild of its own servers, once those have failed", async (t) => {
  const { cluster, s1, client } = await tutorial(t, { servers: 1 });
  const before = idOf(client);
  // It has the old server's name, which a pool usually keeps for half a minute.
  const other = Object.assign(new Node(cluster, cluster.nodes.length, "server"), { name: s1.name, life: 2 });
  cluster.nodes.push(other);
  await other.start(null);
  await cluster.until(() => idOf(other) !== "", "it has an ID");
  const claim = { cluster: idOf(other), gossipAddress: other.serfAddress, replaces: [s1.id], isConfirmed: true };
  const tell = (changed = {}) => cluster.run(client.running!.agent.role.follow!({ ...claim, ...changed }));
  assert.equal(await tell(), false);
  await s1.crash();
  await tell();
  assert.equal(idOf(client), before, "the pool still lists its server");
  await cluster.advance(10_000);
  await tell({ isConfirmed: false });
  await tell({ replaces: [other.id] });
  assert.equal(idOf(client), before);
  await tell();
  assert.equal(await send(client, "GET"), 404);
  assert.equal(idOf(client), idOf(other));
});

test("a client agent that has left a -dev server can be joined to another at once", async (t) => {
  const cluster = new Cluster({
    makerOf:
      () =>
      ({ bootstrap: _given, ...options }) =>
        createAgent(options),
    configOf: ({ kind }) => ({
      dev: kind === "server",
      retryJoin: { addresses: [], intervalMs: 1000, attemptsMax: 0 },
    }),
  });
  t.after(() => cluster.stop());
  const client = await cluster.join("client");
  for (let round = 0; round < 2; round++) {
    const server = await cluster.join();
    await cluster.advance(2000);
    assert.equal(await send(client, "PUT", `agent/join/${server.serfAddress}`), 200);
    assert.equal(await send(client, "PUT"), 200);
    await leave(client);
    await server.crash();
    await client.restart();
  }
});

test("a client agent waits two minutes for silent servers, also after a restart", async (t) => {
  const { cluster, s1, s2, s3, client } = await tutorial(t);
  await leave(client);
  for (const node of [s2, s3]) await node.crash();
  await returnEmpty([s1]);
  await client.restart();
  await cluster.advance(110_000);
  assert.equal(await send(client, "GET"), 500);
  await cluster.advance(5000);
  assert.equal(await send(client, "GET"), 404);
  assert.equal(logged(client, /cluster is gone/), 1);
});

test("after a long partition, a client agent returns to its data although it reaches the stray server first", async (t) => {
  const { cluster, s1, client } = await tutorial(t);
  // Otherwise the stray server would be fenced, and let nobody join.
  for (const node of [client, s1]) cluster.cut([node]);
  await returnEmpty([s1]);
  await cluster.until(() => logged(client, /cluster is gone/) > 0, "the wait is over", 200_000);
  cluster.heal();
  assert.equal(await send(client, "PUT", `agent/join/${s1.serfAddress}`), 200);
  assert.notEqual(await send(client, "GET"), 404);
  await cluster.advance(15_000);
  assert.equal(await send(client, "GET"), 200);
});

test("a client agent that has left moves to the cluster of its new retry_join", async (t) => {
  const { cluster, joins, client } = await tutorial(t, { servers: 1 });
  const other = await cluster.join();
  await leave(client);
  joins.set(client, [other]);
  await client.restart();
  assert.equal(await send(client, "GET"), 404);
  assert.equal(idOf(client), idOf(other));
});

test("a client agent that has gone over to the stray server does not blame those with the data", async (t) => {
  const { cluster, s1, s2, s3, client } = await tutorial(t);
  for (const node of [s2, s3]) await node.crash();
  await returnEmpty([s1]);
  await cluster.until(() => idOf(client) === idOf(s1), "it has changed its cluster", 200_000);
  for (const node of [s2, s3]) await node.restart();
  const findings = (await examine(client)).Findings.filter(({ Check }) => Check === "stray-server");
  assert.deepEqual(
    findings.map(({ Problem }) => Problem.split(" ")[2]),
    ["s1"],
  );
});

test("a shorter retry_join is no move", async (t) => {
  const { cluster, joins, s1, client } = await tutorial(t);
  await leave(client);
  joins.set(client, cluster.servers);
  await client.restart();
  assert.equal(await send(client, "GET"), 200);
  await leave(client);
  await returnEmpty([s1]);
  joins.set(client, [s1]);
  await client.restart();
  assert.equal(await send(client, "GET"), 200);
});

test("a client agent without its file cluster-id moves to wherever retry_join leads", async (t) => {
  const { s1, client } = await tutorial(t);
  await leave(client);
  await returnEmpty([s1]);
  await client.blobs.delete("cluster-id");
  await client.restart();
  assert.equal(await send(client, "GET"), 404);
});

test("a client agent that has left, and has no retry_join, stays out", async (t) => {
  const { cluster, s1 } = await tutorial(t, { servers: 1 });
  const client = await cluster.join("client");
  await send(client, "PUT", `agent/join/${s1.serfAddress}`);
  await leave(client);
  await client.restart();
  await cluster.advance(20_000);
  assert.equal(client.running!.agent.members(false).length, 1);
});

test("a client agent starts with a damaged list of servers", async (t) => {
  const { client } = await tutorial(t, { servers: 1 });
  for (const text of ["", "null", "{", '{"cluster":"a","joins":[],"servers":[null]}']) {
    await client.crash();
    await client.blobs.write("cluster-servers", new TextEncoder().encode(text));
    await client.restart();
    assert.equal(await send(client, "GET"), 200);
  }
});

test("servers that have all lost the ID choose a new one, although a stray server answers", async (t) => {
  const { cluster, s1, s2, s3 } = await tutorial(t, { maxFormatVersion: 5 });
  for (const node of [s2, s3]) {
    await node.crash();
    await node.blobs.delete(CLUSTER_ID_BLOB);
  }
  await returnEmpty([s1]);
  await cluster.untilLeader([s1]);
  const strayId = idOf(s1);
  for (const node of [s2, s3]) await node.restart();

  await cluster.until(() => idOf(s2) !== "" && idOf(s2) === idOf(s3), "they agree on an ID");
  assert.notEqual(idOf(s2), strayId);
  assert.equal(logged(s2, /chooses a new one/) + logged(s3, /chooses a new one/), 1);
  assert.equal(await send(s2, "GET"), 200);
});

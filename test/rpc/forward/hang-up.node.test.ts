// A long read ends at every server on its way when its caller leaves, or when its cached answer is evicted.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { decode } from "../../../src/codec/value.ts";
import { decodeRequest, encodeError } from "../../../src/rpc/wire/envelope.ts";
import { FORWARD_PATH, unknownEndpoint, type WireRequest } from "../../../src/rpc/forward/forward-request.ts";
import { HANG_UP, isHungUp, OpenQueries } from "../../../src/rpc/forward/hang-up.ts";
import { alreadyGone } from "../../../src/rpc/request.ts";
import { ROOT, withAcls } from "../../server/acl/acl-cluster.ts";
import { Cluster, type Node } from "../../server/cluster.ts";
import { readReply, TestRequest } from "../../support/agent.ts";

const openAt = (server: Node): number => server.running!.agent.role.server!.blocked;

/** Counts the hang-ups. With `isRefused`, servers refuse them. */
function watchHangUps(cluster: Cluster, isRefused = false): { calls: number } {
  const seen = { calls: 0 };
  const carry = cluster.carry.bind(cluster);
  cluster.carry = (sender, address, path, bytes, timeoutMs) => {
    const isHangUp = path === FORWARD_PATH && (decode(decodeRequest(bytes).body) as WireRequest).name === HANG_UP;
    if (isHangUp) seen.calls += 1;
    if (isHangUp && isRefused) return Promise.resolve(encodeError(unknownEndpoint(HANG_UP)));
    return carry(sender, address, path, bytes, timeoutMs);
  };
  return seen;
}

function block(node: Node, key: string, query = ""): TestRequest {
  const request = new TestRequest("GET", `/v1/kv/${key}?index=1${query}`, undefined, {});
  void node.running!.handle(request);
  return request;
}

async function withClient(cluster: Cluster): Promise<Node> {
  const client = await cluster.join("client");
  await cluster.until(() => client.running!.agent.lan.servers.length > 0, "the client agent knows a server");
  return client;
}

test("new names with ?cached leave no more open queries than the cache has answers", async (t) => {
  const cluster = await Cluster.start(1);
  t.after(() => cluster.stop());
  const server = await cluster.untilLeader();
  const client = await withClient(cluster);
  const read = (number: number) => client.fetch("GET", `/v1/health/service/s${number}?cached`);
  for (let from = 0; from < 3000; from += 250)
    await cluster.run(Promise.all(Array.from({ length: 250 }, (_, at) => read(from + at))));
  await cluster.advance(100);
  assert.equal(openAt(server), 2048);
  assert.equal((await cluster.run(read(2999))).header("x-cache"), "HIT");
  const metrics = await cluster.run(client.fetch("GET", "/v1/agent/metrics?format=prometheus"));
  assert.doesNotMatch(metrics.text, /^consul_client_rpc_failed\S* [1-9]/m);
});

test("clients that leave together cost one call, and their queries end in another datacenter too", async (t) => {
  const cluster = await Cluster.federate(["dc1", "dc2"], 1);
  t.after(() => cluster.stop());
  const far = cluster.leaderOf("dc2")!;
  const client = await withClient(cluster);
  const before = openAt(far);
  const seen = watchHangUps(cluster);
  const requests = Array.from({ length: 20 }, (_, at) => block(client, `k${at}`, "&dc=dc2"));
  await cluster.until(() => openAt(far) === before + 20, "all queries wait");
  for (const request of requests.slice(1)) request.leave();
  await cluster.until(() => openAt(far) === before + 1, "only the wanted query waits", 1000);
  assert.equal(seen.calls, 2);
});

test("at a server that knows no hang-up, an abandoned query ends with its slice", async (t) => {
  const cluster = await Cluster.start(1);
  t.after(() => cluster.stop());
  const server = await cluster.untilLeader();
  const client = await withClient(cluster);
  const seen = watchHangUps(cluster, true);
  const request = block(client, "a");
  await cluster.until(() => openAt(server) === 1, "the query waits");
  request.leave();
  await cluster.advance(33_000);
  assert.deepEqual([openAt(server), seen.calls], [0, 1]);
});

test("only its caller can hang up on a query, and may do so before the query waits", async () => {
  const open = new OpenQueries();
  const id = ["0".repeat(24), 1] as const;
  let listen: (gone: () => void) => unknown = () => {};
  let error: unknown = null;
  open.run("a", id, (onGone) => new Promise(() => (listen = onGone))).catch((thrown: unknown) => (error = thrown));
  for (const ids of [null, "x", [null, [1, 2]]]) open.hangUp("a", ids);
  open.hangUp("b", [id]);
  await Promise.resolve();
  assert.equal(error, null);
  open.hangUp("a", [id]);
  await new Promise<void>((gone) => listen(gone));
  assert.ok(isHungUp(error));
});

test("a hang-up does not end a read that is short, or that only passes the hang-up on", async () => {
  const open = new OpenQueries();
  const id = ["0".repeat(24), 1] as const;
  const short = open.run("a", id, async () => "short");
  const relayed = open.run("b", id, (onGone) => new Promise((resolve) => onGone(() => resolve("relayed"), true)));
  for (const from of ["a", "b"]) open.hangUp(from, [id]);
  assert.deepEqual(await Promise.all([short, relayed]), ["short", "relayed"]);
});

/** As on Node, where a client that closes its connection at once cannot be told from one that still reads. */
class HalfClosed extends TestRequest {
  override onGone(gone: () => void, isHint = false): () => void {
    return isHint ? alreadyGone(gone) : () => {};
  }
}

/** A client agent, and a server at which little work is long and each turn takes a quarter of a second. */
async function slowServer(t: TestContext) {
  const config = withAcls({ default: ROOT });
  const cluster = await Cluster.start(1, { config, platformOf: () => ({ turnRows: 16 }) });
  t.after(() => cluster.stop());
  const server = await cluster.untilLeader();
  const client = await withClient(cluster);
  const put = async (path: string, body: object) => {
    const reply = await cluster.run(server.fetch("PUT", `/v1/${path}`, body));
    assert.equal(reply.status, 200, reply.text);
    return reply.json();
  };
  const names = Array.from({ length: 300 }, (_, at) => `n${at}`);
  const Targets = names.map((Service) => ({ Service }));
  await put("config", { Kind: "service-resolver", Name: "large", Failover: { "*": { Targets } } });
  const Rules = names.map((name) => `key "${name}" { policy = "read" }`).join("\n");
  await put("acl/policy", { Name: "large", Rules });
  const { AccessorID } = await put("acl/token", { Policies: [{ Name: "large" }] });
  for (const Node of names) await put("catalog/register", { Node, Address: "10.0.0.1" });
  await cluster.run(client.fetch("GET", "/v1/discovery-chain/small"));
  const { timers } = server.running!.agent;
  const after = timers.after.bind(timers);
  timers.after = (ms, run) => after(ms || 250, run);
  return { cluster, client, accessor: AccessorID as string };
}

test("a server gives up a long query or action for a client that has closed its connection at once", async (t) => {
  const { cluster, client, accessor } = await slowServer(t);
  const needs = Array.from({ length: 64 }, (_, at) => ({ Resource: "key", Segment: `n${at}`, Access: "read" }));
  for (const [method, path, body] of [
    ["GET", "discovery-chain/large", undefined],
    ["GET", "internal/ui/nodes", undefined],
    ["POST", `acl/explain?accessor=${accessor}`, needs],
  ] as const) {
    const left = await cluster.run(readReply(client.running!, new HalfClosed(method, `/v1/${path}`, body, {})));
    assert.equal(left.text, "the caller has left", path);
    assert.equal((await cluster.run(client.fetch(method, `/v1/${path}`, body))).status, 200, path);
  }
});

test("a long read for the cache goes on when the first of its clients has left", async (t) => {
  const { cluster, client } = await slowServer(t);
  const path = `/v1/catalog/nodes?cached&filter=${encodeURIComponent('Node != "x"')}`;
  void client.running!.handle(new HalfClosed("GET", path, undefined, {}));
  assert.equal((await cluster.run(client.fetch("GET", path))).status, 200);
});

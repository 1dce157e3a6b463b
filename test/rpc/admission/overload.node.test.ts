// Whole agents under more requests than they can answer.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { FORWARD_PATH } from "../../../src/rpc/forward/forward-request.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { examine, found } from "../../features/doctor/doctor-support.ts";
import { Cluster, type Node } from "../../server/cluster.ts";
import { readReply, TestRequest } from "../../support/agent.ts";
import { ask, impatient, LARGE, lookUp, slowServer, storm } from "./support.ts";

const MIB = 1024 * 1024;
const notReady = new OperationalError("unreachable", "not ready", { isAnswer: true, subcode: "not-caught-up" });
const put = (body: string | Uint8Array) => (cluster: Cluster, node: Node) =>
  impatient(cluster, node, "PUT", "/v1/kv/storm", body);
const times = <T>(count: number, make: (n: number) => T): T[] => Array.from({ length: count }, (_, n) => make(n));

async function tookMs(cluster: Cluster, reply: Promise<{ status: number }>): Promise<number> {
  const fromMs = cluster.nowMs;
  assert.equal((await cluster.run(reply)).status, 200);
  return cluster.nowMs - fromMs;
}

const STORMS = [
  ["DNS queries", 100, undefined, (_: Cluster, node: Node) => lookUp(node)],
  ["reads", 100, undefined, (cluster: Cluster, node: Node) => impatient(cluster, node, "GET", "/v1/kv/key")],
  ["writes", 100, undefined, put("x")],
  ["large writes with ample memory", 9, undefined, put(LARGE)],
  ["large writes in 512 MiB", 9, 512 * MIB, put(LARGE)],
  ["large writes in 100 MiB", 9, 100 * MIB, put(LARGE)],
] as const;

for (const [kind, capacity, memoryBytes, call] of STORMS)
  test(`three times too many ${kind} cost neither the others nor a lock`, async (t) => {
    const { cluster, client } = await slowServer(t, 10, memoryBytes);
    const { ID } = (await cluster.run(client.fetch("PUT", "/v1/session/create", { TTL: "10s" }))).json();
    const endMs = cluster.nowMs + 24_000;
    const result = storm(cluster, 3 * capacity, 24, () => call(cluster, client));
    while (cluster.nowMs < endMs) {
      assert.ok((await tookMs(cluster, client.fetch("PUT", `/v1/session/renew/${ID}`))) < 4000);
      await cluster.advance(1000);
    }
    assert.ok(result.goodPerSecond > 0.8 * capacity, `${result.goodPerSecond} a second`);
    assert.ok((await tookMs(cluster, client.fetch("PUT", "/v1/kv/after", "x"))) < 2000);
    assert.ok(await cluster.run(lookUp(client)));
  });

test("a burst from patient clients succeeds whole and in order, however long it takes", async (t) => {
  const { cluster, client } = await slowServer(t, 40);
  const ended: number[] = [];
  const write = async (n: number) => (await client.fetch("PUT", `/v1/kv/k${n}`, "x")).status === 200 && ended.push(n);
  await cluster.run(Promise.all(times(2000, write)), 100_000);
  assert.deepEqual(ended, times(2000, Number));
  assert.equal(client.running!.agent.shed.recent, null);
});

test("a distant server gets a burst in a few round trips, and no DNS query of it is dropped", async (t) => {
  const { cluster, client } = await slowServer(t, 0);
  cluster.latencyMs = [300, 300];
  const answers = await cluster.run(Promise.all(times(1500, () => lookUp(client))), 4000);
  assert.ok(answers.every(Boolean));
});

test("a steady stream of DNS queries to a distant server loses none", async (t) => {
  const { cluster, client } = await slowServer(t, 0);
  cluster.latencyMs = [300, 300];
  storm(cluster, 1500, 3, () => lookUp(client));
  await cluster.advance(6000);
  assert.equal(client.running!.agent.shed.recent, null);
});

test("a script that does not wait has its write carried out during a burst", async (t) => {
  const { cluster, client } = await slowServer(t, 1);
  times(3000, () => client.fetch("PUT", "/v1/kv/burst", "x"));
  await cluster.advance(1500);
  const { request, reply } = ask(client, "PUT", "/v1/kv/script", "x");
  request.leave();
  assert.equal((await cluster.run(reply)).status, 200);
});

test("a write that its listener read out of order is dropped only if its client has left", async (t) => {
  const { cluster, client } = await slowServer(t, 0);
  const requests = ["stays", "leaves"].map((value) => new TestRequest("PUT", "/v1/kv/%6bey", value, {}));
  const replies = requests.map((each) => readReply(client.running!, Object.assign(each, { isOutOfOrder: true })));
  requests[1]!.leave();
  const [stayed, left] = await cluster.run(Promise.all(replies));
  assert.deepEqual([stayed!.status, left!.status], [200, 429]);
  assert.equal((await cluster.run(client.fetch("GET", "/v1/kv/key?raw"))).text, "stays");
});

test("overload drops an abandoned write, but no release or deregistration, and starves no patient client", async (t) => {
  const { cluster, client, server } = await slowServer(t, 10);
  const { ID } = (await cluster.run(server.fetch("PUT", "/v1/session/create"))).json();
  for (const key of ["a", "b"]) await cluster.run(server.fetch("PUT", `/v1/kv/${key}?acquire=${ID}`));
  storm(cluster, 300, 22, () => put("x")(cluster, client));
  storm(cluster, 100, 9, () => impatient(cluster, client, "PUT", "/v1/txn", [{ KV: { Verb: "set", Key: "t" } }]));
  await cluster.advance(8000);
  const left = (method: string, target: string, body?: object) => {
    const { request, reply } = ask(client, method, target, body);
    request.leave();
    return reply;
  };
  const [dropped, ...others] = await cluster.run(
    Promise.all([
      left("PUT", "/v1/kv/dropped"),
      left("PUT", `/v1/kv/a?release=${ID}`),
      left("PUT", "/v1/txn", [{ KV: { Verb: "unlock", Key: "b", Session: ID } }]),
      left("PUT", "/v1/catalog/deregister", { Node: "gone" }),
      left("DELETE", "/v1/kv/key"),
      ...times(20, () => client.fetch("PUT", "/v1/kv/patient", "x")),
    ]),
    12_000,
  );
  assert.deepEqual([dropped.status, dropped.header("retry-after")], [429, "1"]);
  assert.deepEqual(new Set(others.map(({ status }) => status)), new Set([200]));
  assert.equal((await cluster.run(server.fetch("GET", "/v1/kv/dropped"))).status, 404);
});

test("without a leader, a crowd of writes gets the usual error, and stale reads do not wait", async (t) => {
  const cluster = await Cluster.startByJoin(2);
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  const other = cluster.servers.find((node) => node !== leader)!;
  await cluster.run(other.fetch("PUT", "/v1/kv/key", "x"));
  await cluster.untilEqual();
  await leader.crash();
  await cluster.advance(10_000);
  const crowd = times(1600, (n) => other.fetch(n % 2 ? "PUT" : "GET", "/v1/kv/key"));
  await cluster.advance(100);
  assert.equal(await tookMs(cluster, other.fetch("GET", "/v1/kv/key?stale")), 0);
  for (const { text } of await cluster.run(Promise.all(crowd), 14_000)) assert.match(text, /No cluster leader/);
});

test("a server does not pass on a DNS lookup after its deadline", async (t) => {
  const cluster = await Cluster.federate(["dc1", "dc2"], 3);
  t.after(() => cluster.stop());
  const client = await cluster.join("client");
  await cluster.advance(3000);
  const carry = cluster.carry.bind(cluster);
  let lastCallMs = 0;
  cluster.carry = (sender, address, path, bytes, timeoutMs) => {
    if (path !== FORWARD_PATH || sender === client || !Buffer.from(bytes).includes("wanted"))
      return carry(sender, address, path, bytes, timeoutMs);
    lastCallMs = cluster.nowMs;
    // Each attempt finds a server that is not ready.
    return new Promise((_, reject) => cluster.at(lastCallMs + 2500, () => reject(notReady)));
  };
  const fromMs = cluster.nowMs;
  assert.equal(await cluster.run(lookUp(client, "wanted.service.dc2.consul")), false);
  await cluster.advance(20_000);
  assert.ok(lastCallMs > fromMs + 2000 && lastCallMs < fromMs + 4600, `${lastCallMs - fromMs} ms`);
});

test("shed work has a metric, a log line and a finding that ends by itself", async (t) => {
  const { cluster, client } = await slowServer(t, 10);
  let lost = 0;
  storm(cluster, 300, 6, async () => (await lookUp(client)) || ++lost < 0);
  await cluster.advance(12_000);
  assert.ok(lost > 0);
  assert.match((await found(client, "overload")).Problem, new RegExp(`DNS queries: ${lost}\\)`));
  assert.equal(client.logs.filter(({ message }) => message.includes("some are shed")).length, 1);
  assert.match((await cluster.run(client.fetch("GET", "/v1/agent/metrics"))).text, /overload\.shed/);
  await cluster.advance(15 * 60_000);
  assert.ok((await examine(client)).Findings.every(({ Check }) => Check !== "overload"));
});

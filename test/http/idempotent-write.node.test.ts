// Writes with an idempotency key, in the header and in the strict form, on the virtual clock.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { IdempotentWrite, StrictRequest } from "../../src/http/idempotent-write.ts";
import { QueryString } from "../../src/http/query-string.ts";
import { createAgent } from "../../src/index.ts";
import { KEYS_MAX } from "../../src/state/commands/idempotency.ts";
import type { Tables } from "../../src/state/tables.ts";
import { OperationalError } from "../../src/types/error.ts";
import { Cluster, type ClusterOptions, type Node } from "../server/cluster.ts";
import { startTestAgent, type TestBody, type TestReply } from "../support/agent.ts";
import { releasedMaker } from "../system/upgrades/released.ts";

const INCREMENT = [{ KV: { Verb: "increment", Key: "n", By: 1 } }];
const TAKE = ["get", "delete"].map((Verb) => ({ KV: { Verb, Key: "code" } }));
const KEY = { "idempotency-key": "k" };

const strict = (rest: string, startMs: number, key = "k") =>
  `/v1/once/${rest}${rest.includes("?") ? "&" : "?"}once-key=${key}&once-start=${Math.floor(startMs)}`;
const verdict = ({ status, header }: TestReply) =>
  `${status} ${header("x-proconsul-idempotency")}${header("idempotent-replayed") === "true" ? " again" : ""}`;
const wall = (node: Node) => node.running!.agent.platform.wall();

async function clusterOf(t: TestContext, starting: Promise<Cluster>) {
  const cluster = await starting;
  t.after(() => Promise.all(cluster.nodes.map((node) => node.crash())));
  await cluster.untilLeaders();
  const ask = (node: Node, ...request: Parameters<Node["fetch"]>) => cluster.run(node.fetch(...request));
  return { cluster, ask };
}

/** A single server. Requests have the token "root" unless they name another. */
async function single(t: TestContext, settings = {}) {
  const agent = await startTestAgent({ settings });
  t.after(() => agent.stop());
  const ask = (method: string, path: string, body?: TestBody, headers = {}) =>
    agent.fetch(method, path, body, { "x-consul-token": "root", ...headers });
  const nowMs = agent.platform.wall();
  assert.equal(verdict(await ask("PUT", strict("kv/code", nowMs), "secret")), "200 honoured");
  return { agent, ask, nowMs, kept: () => [...agent.agent.server.state.rowsOf("idempotencyKeys")] };
}

test("every kind of write is replayed at another agent after the leader has died", async (t) => {
  const { cluster, ask } = await clusterOf(t, Cluster.startByJoin(3));
  const client = await cluster.join("client");
  await cluster.advance(10_000);
  const leader = cluster.leader!;
  const { ID } = (await ask(client, "PUT", "/v1/session/create")).json();
  const writes: [string, string, TestBody?][] = [
    ["PUT", "kv/code?cas=0", "a"],
    ["PUT", "kv/brief?ttl=1h", "a"],
    ["PUT", `kv/lock?acquire=${ID}`],
    ["PUT", `kv/lock?release=${ID}`],
    ["PUT", "kv/lock?acquire=11111111-1111-4111-8111-111111111111"],
    ["PUT", "txn", INCREMENT],
    ["PUT", "txn", TAKE],
    ["DELETE", "kv/brief"],
    ["DELETE", "kv/lo?recurse"],
    ["PUT", "session/create", { NodeChecks: [] }],
    ["PUT", `session/destroy/${ID}`],
    ["PUT", "catalog/register", { Node: "x", Address: "127.0.0.1" }],
    ["PUT", "catalog/deregister", { Node: "x" }],
  ];
  const startMs = wall(leader);
  const firsts = [];
  for (const [method, rest, body] of writes) firsts.push(await ask(leader, method, strict(rest, startMs), body));
  await leader.crash();
  const next = await cluster.untilLeader();
  await cluster.advance(15_000);
  const hash = () => JSON.stringify([next.server.state.kvList("").index, next.server.state.sessions().value]);
  const before = hash();
  for (const [at, [method, rest, body]] of writes.entries()) {
    const again = await ask(client, method, strict(rest, startMs), body);
    assert.deepEqual([verdict(again), again.text], [`${at === 4 ? 500 : 200} honoured again`, firsts[at]!.text], rest);
  }
  assert.equal(hash(), before);
});

test("attempts that are in flight together, also from another datacenter, write once", async (t) => {
  const { cluster, ask } = await clusterOf(t, Cluster.federate(["dc1", "dc2"], 3));
  await cluster.untilFederated();
  const path = strict("txn?dc=dc1", wall(cluster.nodes[0]!));
  const replies = await cluster.run(Promise.all(cluster.nodes.map((node) => node.fetch("PUT", path, INCREMENT))));
  assert.deepEqual(replies.map(verdict).sort(), ["200 honoured", ...Array(5).fill("200 honoured again")]);
  assert.equal((await ask(cluster.nodes[0]!, "GET", "/v1/kv/n?raw")).text, "1");
});

for (const old of ["all servers", "one server"])
  test(`with ${old} of 0.8.0, a repeat at any agent gets the first result`, async (t) => {
    const released = await releasedMaker();
    const isOld = (node: Node) => node.kind === "server" && (old === "all servers" || node === node.cluster.nodes[1]);
    const options: ClusterOptions = { makerOf: (node) => (isOld(node) ? released : createAgent) };
    const { cluster, ask } = await clusterOf(t, Cluster.startByJoin(3, options));
    const client = await cluster.join("client");
    await cluster.advance(10_000);
    for (const path of [strict("txn", wall(client)), "/v1/txn"])
      for (const [at, node] of cluster.nodes.entries()) {
        const reply = await ask(node, "PUT", path, INCREMENT, path === "/v1/txn" ? KEY : {});
        assert.equal(verdict(reply), at === 0 ? "200 honoured" : "200 honoured again", reply.text);
      }
    assert.equal((await ask(client, "GET", "/v1/kv/n?raw")).text, "2");
  });

for (const limit of [5, 6])
  test(`both forms work from the first request, in format ${limit}`, async (t) => {
    const agent = await startTestAgent({ config: { maxFormatVersion: limit } });
    t.after(() => agent.stop());
    assert.equal(verdict(await agent.fetch("PUT", "/v1/txn", INCREMENT, KEY)), "200 honoured");
    assert.equal(verdict(await agent.fetch("PUT", "/v1/txn", INCREMENT, KEY)), "200 honoured again");
    assert.equal(verdict(await agent.fetch("PUT", strict("kv/a", agent.platform.wall()))), "200 honoured");
  });

test("only the same key, token, method, URL and body are a repeat, and no header is refused", async (t) => {
  const { ask } = await single(t);
  const cases: [string, ...Parameters<typeof ask>][] = [
    ["honoured", "PUT", "/v1/kv/a", "", KEY],
    ["honoured again", "PUT", "/v1/kv/a?proconsul-cluster=", "", KEY],
    ["honoured", "DELETE", "/v1/kv/a", "", KEY],
    ["honoured", "PUT", "/v1/kv/a", "other", KEY],
    ["honoured", "PUT", "/v1/kv/a?flags=1", "", KEY],
    ["honoured", "PUT", "/v1/kv/a", "", { ...KEY, "x-consul-token": "other" }],
    ["honoured", "PUT", "/v1/kv/a", "", { "idempotency-key": "k".repeat(255) }],
    ["ignored", "PUT", "/v1/kv/a", "", { "idempotency-key": "k".repeat(256) }],
    ["honoured again", "PUT", "/v1/kv/a", "", { "idempotency-key": `"${"k".repeat(255)}"` }],
    ["honoured again", "PUT", "/v1/kv/a", "", { "idempotency-key": '"k"' }],
    ["honoured again", "PUT", "/v1/kv/a", "", { "idempotency-key": '"k";a=1' }],
    ["honoured", "PUT", "/v1/kv/a", "", { "idempotency-key": '"k' }],
    ["honoured", "PUT", "/v1/kv/a", "", { "idempotency-key": '"k"2' }],
    ["honoured", "PUT", "/v1/kv/a", "", { "idempotency-key": 'a"b\\' }],
    ["honoured again", "PUT", "/v1/kv/a", "", { "idempotency-key": '"a\\"b\\\\"' }],
    ["ignored", "PUT", "/v1/kv/a", "", { "idempotency-key": '""' }],
    ["ignored", "PUT", "/v1/kv/a", "", { "idempotency-key": "" }],
    ["ignored", "PUT", "/v1/config", { Kind: "service-defaults", Name: "a" }, KEY],
  ];
  for (const [expected, ...request] of cases)
    assert.equal(verdict(await ask(...request)), `200 ${expected}`, JSON.stringify(request));
});

test("the strict form refuses bad keys, other routes and blocked paths", async (t) => {
  const { ask, nowMs, kept } = await single(t, { http_config: { block_endpoints: ["/v1/kv/blocked"] } });
  for (const [status, path] of [
    [400, "/v1/once/kv/a"],
    [400, "/v1/once/kv/a?once-key=k"],
    [400, strict("kv/a?once-sequence=-1", nowMs)],
    [400, strict("kv/a", nowMs, "%C3%A4".repeat(128))],
    [412, strict("event/fire/a", nowMs)],
    [404, strict("once/kv/a", nowMs)],
    [403, strict("kv/blocked", nowMs)],
    [403, strict("kv/%62locked", nowMs)],
  ] as const)
    assert.equal((await ask("PUT", path)).status, status, path);
  assert.equal(kept().length, 1);
});

test("an idle store drops results after a minute, and a wrong clock is told the time", async (t) => {
  const { agent, ask, nowMs, kept } = await single(t);
  await agent.advance(59_000);
  assert.equal(verdict(await ask("PUT", strict("kv/code", nowMs), "secret")), "200 honoured again");
  await agent.advance(3000);
  assert.deepEqual(kept(), []);
  for (const startMs of [nowMs, nowMs + 3_600_000]) {
    const late = await ask("PUT", strict("kv/code", startMs), "secret");
    assert.deepEqual([verdict(late), Number(late.header("x-proconsul-time"))], ["412 expired", agent.platform.wall()]);
  }
});

test("a slot keeps only its last write, and refuses earlier ones", async (t) => {
  const { ask, nowMs, kept } = await single(t);
  const verdicts = [];
  for (const n of [1, 2, 2, 1])
    verdicts.push(verdict(await ask("PUT", strict(`txn?once-sequence=${n}`, nowMs), INCREMENT)));
  assert.deepEqual(verdicts, ["200 honoured", "200 honoured", "200 honoured again", "412 expired"]);
  assert.equal(kept().length, 2);
});

test("a lock that was refused during its delay is not taken by a late repeat", async (t) => {
  const { agent, ask } = await single(t);
  const session = async () => (await ask("PUT", "/v1/session/create", { NodeChecks: [] })).json().ID;
  const first = await session();
  const second = await session();
  await ask("PUT", `/v1/kv/lock?acquire=${first}`);
  await ask("PUT", `/v1/session/destroy/${first}`);
  const acquire = async (headers: object) => (await ask("PUT", `/v1/kv/lock?acquire=${second}`, "", headers)).json();
  assert.equal(await acquire(KEY), false);
  await agent.advance(20_000);
  assert.deepEqual([await acquire(KEY), await acquire({})], [false, true]);
});

test("the repeat of a delete that took several steps spares newer keys", async (t) => {
  const { ask, nowMs } = await single(t);
  for (let batch = 0; batch < 130; batch++)
    await ask(
      "PUT",
      "/v1/txn",
      Array.from({ length: 128 }, (_, n) => ({ KV: { Verb: "set", Key: `t/${batch}/${n}` } })),
    );
  const path = strict("kv/t/?recurse&once-sequence=1", nowMs);
  assert.equal(verdict(await ask("DELETE", path)), "200 honoured");
  await ask("PUT", "/v1/kv/t/newer");
  assert.equal(verdict(await ask("DELETE", path)), "200 honoured again");
  assert.deepEqual((await ask("GET", "/v1/kv/t/?keys")).json(), ["t/newer"]);
});

test("a strict delete that has written one step never says that it wrote nothing", async () => {
  const laterSteps = [
    [() => ({ verdict: "full" }), undefined],
    [() => ({ verdict: "expired", timeMs: 1 }), undefined],
    [() => Promise.reject(new OperationalError("migrating", "a migration has begun")), undefined],
    [() => ({ verdict: "ignored", value: true }), "honoured"],
    [() => Promise.reject(new OperationalError("permission-denied", "Permission denied")), "honoured"],
  ] as const;
  for (const [later, said] of laterSteps) {
    const target = strict("kv/t/?recurse", 1);
    const request = new StrictRequest({ method: "DELETE", target, header: () => null } as never);
    const write = IdempotentWrite.of(request, new QueryString(target.split("?")[1]!))!;
    write.begin(true);
    for (const send of [() => ({ verdict: "honoured", value: true }), later])
      await write.run(send as never, { gateway: {} } as never, {}, null, 0).catch(() => {});
    const { headers } = write.mark({ status: 200, headers: [], body: "" });
    assert.equal(headers[1], said);
  }
});

test("after a restore, a repeat is neither replayed nor carried out", async (t) => {
  const { agent, ask, nowMs } = await single(t);
  const { bytes } = await ask("GET", "/v1/snapshot");
  await agent.advance(1000);
  await ask("PUT", strict("txn", nowMs + 1000), INCREMENT);
  assert.equal((await ask("PUT", "/v1/snapshot", bytes)).status, 200);
  assert.equal(verdict(await ask("PUT", strict("txn", nowMs + 1000), INCREMENT)), "412 expired");
  assert.equal(verdict(await ask("PUT", strict("txn", nowMs + 1001, "new"), INCREMENT)), "200 honoured");
});

test("history forget removes a taken value from its result, and the write is still not repeated", async (t) => {
  const { ask, kept } = await single(t);
  await ask("PUT", "/v1/txn", TAKE, KEY);
  await ask("PUT", "/v1/kv/code", "next");
  assert.equal((await ask("DELETE", "/v1/history/kv/co?recurse")).status, 200);
  assert.doesNotMatch(JSON.stringify(kept()), /"Value"/);
  assert.equal((await ask("PUT", "/v1/txn", TAKE, KEY)).header("x-proconsul-error"), "outcome-unknown");
  assert.equal((await ask("GET", "/v1/kv/code?raw")).text, "next");
});

test("a result needs the rights that its write took, and a caller without rights adds nothing", async (t) => {
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: "root" } };
  const { ask, kept } = await single(t, { acl });
  const Rules = 'key "code" { policy = "write" } service "web" { policy = "write" }';
  const { ID } = (await ask("PUT", "/v1/acl/policy", { Name: "app", Rules })).json();
  const { SecretID } = (await ask("PUT", "/v1/acl/token", { Policies: [{ ID }] })).json();
  await ask("PUT", "/v1/catalog/register", { Node: "x", Address: "127.0.0.1", Service: { Service: "web" } });
  const both = async (token: string) => {
    const headers = { ...KEY, "x-consul-token": token };
    await ask("PUT", "/v1/session/destroy/11111111-1111-4111-8111-111111111111", "", headers);
    const deregistered = await ask("PUT", "/v1/catalog/deregister", { Node: "x", ServiceID: "web" }, headers);
    return [deregistered, await ask("PUT", "/v1/txn", TAKE, headers)].map(verdict);
  };
  assert.deepEqual([await both(""), kept().length], [["403 ignored", "409 ignored"], 1]);
  assert.deepEqual(await both(SecretID), ["200 honoured", "200 honoured"]);
  assert.deepEqual(await both(SecretID), ["200 honoured again", "200 honoured again"]);
  assert.ok(!JSON.stringify(kept()).includes(SecretID));
  await ask("DELETE", `/v1/acl/policy/${ID}`);
  assert.deepEqual(await both(SecretID), ["403 ignored", "403 ignored"]);
});

/** A server with a tree of 20,000 keys. `leaveRoom` fills the table of keys up to that many rows. */
async function withLargeTree(t: TestContext) {
  const { agent, ask, nowMs } = await single(t);
  for (let batch = 0; batch < 160; batch++)
    await ask(
      "PUT",
      "/v1/txn",
      Array.from({ length: 125 }, (_, n) => ({ KV: { Verb: "set", Key: `t/${batch}/${n}` } })),
    );
  const { state } = agent.agent.server;
  const table = (Reflect.get(state, "tables") as Tables).idempotencyKeys;
  const [row] = table.rows();
  let made = 0;
  const leaveRoom = (rows: number): void => {
    while (table.total.keys < KEYS_MAX - rows) table.write(`f${++made}`, null, { ...row!, Owner: "other" });
    for (; table.total.keys > KEYS_MAX - rows; made--) table.write(`f${made}`, table.get(`f${made}`)!, null);
  };
  const deleteTree = async () => verdict(await ask("DELETE", strict("kv/t/?recurse", nowMs)));
  const keys = () => state.kvCountInMemory("t/", Infinity);
  return { ask, state, leaveRoom, deleteTree, keys };
}

test("a strict delete of a large tree does not begin while the table of keys is nearly full", async (t) => {
  const { ask, leaveRoom, deleteTree, keys } = await withLargeTree(t);
  leaveRoom(2);
  assert.deepEqual([await deleteTree(), keys()], ["412 full", 20_000]);
  assert.equal(verdict(await ask("DELETE", "/v1/kv/t/0/?recurse", "", KEY)), "200 honoured");
  assert.deepEqual([verdict(await ask("DELETE", "/v1/kv/t/?recurse", "", KEY)), keys()], ["200 ignored", 0]);
});

test("if the table fills between two steps, a repeat finishes the delete, and no later one deletes newer keys", async (t) => {
  const { ask, state, leaveRoom, deleteTree, keys } = await withLargeTree(t);
  const apply = state.apply.bind(state);
  const filling = t.mock.method(state, "apply", (...given: Parameters<typeof apply>) => {
    const applied = apply(...given);
    leaveRoom(0);
    return applied;
  });
  for (let attempt = 0; attempt < 2; attempt++) assert.equal(await deleteTree(), "500 null");
  filling.mock.restore();
  leaveRoom(10);
  assert.deepEqual([await deleteTree(), keys()], ["200 honoured", 0]);
  await ask("PUT", "/v1/kv/t/newer");
  for (const room of [0, 10_000]) {
    leaveRoom(room);
    assert.deepEqual([await deleteTree(), keys()], ["200 honoured again", 1]);
  }
});

test("the steps of a strict delete that lasts for minutes keep a start that the store accepts", async () => {
  const target = strict("kv/t/?recurse", 0);
  const request = new StrictRequest({ method: "DELETE", target, header: () => null } as never);
  for (const said of ["honoured", "replayed"]) {
    const write = IdempotentWrite.of(request, new QueryString(target.split("?")[1]!))!;
    write.begin(true);
    for (let ageMs = 0; ageMs < 300_000; ageMs += 1000) {
      const send = (_: unknown, { key: { startMs } }: { key: { startMs: number } }) => {
        // Another attempt has written the steps that are replayed, perhaps long ago.
        assert.ok(said === "replayed" ? startMs === 0 : startMs <= ageMs && startMs > ageMs - 15_000, `${startMs}`);
        return { verdict: said, value: false };
      };
      await write.run(send as never, { gateway: {} } as never, {}, null, ageMs);
    }
  }
});

// A client agent forwards the small requests of one turn together, and a follower its writes.
// Runner: repeats
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { decode, encode } from "../../../src/codec/value.ts";
import { decodeRequest, encodeError } from "../../../src/rpc/wire/envelope.ts";
import { notLeader } from "../../../src/rpc/errors.ts";
import {
  type BatchOutcome,
  batchResult,
  CLIENT_BATCH,
  FORWARD_PATH,
  LEADER_BATCH,
  type WireRequest,
} from "../../../src/rpc/forward/forward-request.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { Random } from "../../../src/util/random.ts";
import { ok, ROOT, send, withAcls } from "../../server/acl/acl-cluster.ts";
import { Cluster, type ClusterOptions, type Node } from "../../server/cluster.ts";
import { releasedMaker } from "../../system/upgrades/released.ts";

type Asked = readonly [line: string, body?: string, token?: string];
type OnBatch = (deliver: () => Promise<Uint8Array>) => Promise<Uint8Array>;

/** Three servers and a client agent that uses a follower. Calls arrive in their order, as they do on a stream. */
async function group(t: TestContext, options: ClusterOptions = {}, uses: "follower" | "leader" = "follower") {
  const cluster = await Cluster.start(3, { latencyMs: [1, 1], ...options });
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  const follower = cluster.nodes.find((node) => node !== leader)!;
  const client = await cluster.join("client");
  await cluster.advance(5000);
  const { upstream } = client.running!.agent.role;
  while (upstream.peer!.id !== (uses === "leader" ? leader : follower).id) upstream.failed(upstream.peer!);
  /** Each agent's calls about keys and services. A batch has its size after its name. */
  const calls = new Map(cluster.nodes.map((node) => [node, [] as string[]]));
  const hooks: { onBatch: OnBatch } = { onBatch: (deliver) => deliver() };
  const carry = cluster.carry.bind(cluster);
  cluster.carry = (sender, address, path, bytes, timeoutMs) => {
    const deliver = () => carry(sender, address, path, bytes, timeoutMs);
    if (path.endsWith("read-index")) calls.get(sender)!.push("read-index");
    if (path !== FORWARD_PATH) return deliver();
    const { name, args } = decode(decodeRequest(bytes).body) as WireRequest;
    const isBatch = name === LEADER_BATCH || name === CLIENT_BATCH;
    if (isBatch) calls.get(sender)!.push(`${name} ${(args as unknown[]).length}`);
    else if (/^(?:kv|health)\./.test(name)) calls.get(sender)!.push(name);
    return isBatch ? hooks.onBatch(deliver) : deliver();
  };
  const start = (node: Node, all: readonly Asked[]) => all.map(([line, body, token]) => send(node, line, body, token));
  /** Makes all requests in one turn. */
  const ask = async (node: Node, all: readonly Asked[]) =>
    (await cluster.run(Promise.all(start(node, all)))).map(({ status, text }) => `${status} ${text}`);
  const callsOf = (node: Node) => calls.get(node)!.splice(0);
  const stored = () => leader.server.state.kvList("").value.map(({ Key, Value }) => `${Key}=${Value.join()}`);
  return { cluster, leader, follower, client, hooks, start, ask, callsOf, stored };
}

const HEADERS = ["index", "knownleader", "lastcontact", "effective-consistency", "results-filtered-by-acls"].map(
  (name) => `x-consul-${name}`,
);
const KEYS = ["a", "b", "c", "d"];
const creates = (value = "x", prefix = ""): Asked[] => KEYS.map((key) => [`PUT kv/${prefix}${key}?cas=0`, value]);
const gets = (query = ""): Asked[] => KEYS.map((key) => [`GET kv/${key}?raw${query}`]);
const all = (reply: string): string[] => KEYS.map(() => reply);

for (const [via, uses, name] of [
  ["follower", "follower", LEADER_BATCH],
  ["client", "follower", CLIENT_BATCH],
  ["client", "leader", CLIENT_BATCH],
] as const) {
  const way = via === "client" ? `a client agent and the ${uses}` : "a follower";

  test(`random writes through ${way} give the same results in batches, even with duplicate calls`, async (t) => {
    const together = await group(t, {}, uses);
    const alone = await group(t, {}, uses);
    together.cluster.doubling = 1;
    const random = new Random(7);
    const queries = ["", "?cas=0", "?cas=1", "?acquire=00000000-0000-4000-8000-000000000000"];
    const outcomes = new Set<string>();
    for (let round = 0; round < 10; round++) {
      const writes = Array.from({ length: 12 }, (_, at): Asked => [
        `PUT kv/${round}/${random.next() % 4}${queries[random.next() % 4]}`,
        String(at),
      ]);
      const expected = [];
      for (const write of writes) expected.push(...(await alone.ask(alone[via], [write])));
      assert.deepEqual(await together.ask(together[via], writes), expected);
      for (const outcome of expected) outcomes.add(outcome.slice(0, 8));
    }
    assert.equal(outcomes.size, 3, "writes succeeded, failed their comparison and were refused");
    assert.deepEqual(together.stored(), alone.stored());
    assert.deepEqual(together.callsOf(together[via]), ["kv.put", `${name} 11`, ...Array(9).fill(`${name} 12`)]);
    assert.deepEqual(new Set(alone.callsOf(alone[via])), new Set(["kv.put"]));
  });

  test(`writes through ${way}: repeating an applied batch gives the first results`, async (t) => {
    const { hooks, ask, ...nodes } = await group(t, {}, uses);
    let batches = 0;
    hooks.onBatch = async (deliver) => {
      const isFirst = batches++ === 0;
      const reply = await deliver();
      return isFirst ? encodeError(notLeader()) : reply;
    };
    assert.deepEqual(await ask(nodes[via], creates()), all("200 true"));
    assert.ok(batches > 0);
  });

  test(`writes through ${way}: a lost reply fails the whole batch, without a retry`, async (t) => {
    const { hooks, ask, callsOf, ...nodes } = await group(t, {}, uses);
    hooks.onBatch = () => Promise.reject(new OperationalError("outcome-unknown", "lost"));
    assert.deepEqual(await ask(nodes[via], creates()), ["200 true", ...Array(3).fill("500 lost")]);
    assert.deepEqual(callsOf(nodes[via]), ["kv.put", `${name} 3`]);
  });
}

test("a follower splits large writes over several calls", async (t) => {
  const { follower, ask, callsOf } = await group(t);
  assert.deepEqual(await ask(follower, creates("x".repeat(200_000))), all("200 true"));
  assert.deepEqual(callsOf(follower), ["kv.put", `${LEADER_BATCH} 2`, "kv.put"]);
});

test("a large write goes alone, and after the small ones that came before it", async (t) => {
  const { client, ask, callsOf } = await group(t);
  const large = "x".repeat(5000);
  await ask(client, [...creates(), ["PUT kv/d", large]]);
  assert.deepEqual(callsOf(client), ["kv.put", `${CLIENT_BATCH} 3`, "kv.put"]);
  assert.deepEqual(await ask(client, [["GET kv/d?raw"]]), [`200 ${large}`]);
});

test("a lone request leaves in the turn in which it came", async (t) => {
  const { client, start, ask, callsOf, cluster } = await group(t);
  await ask(client, [["PUT kv/a", "x"]]);
  const { timers } = client.running!.agent.route;
  const after = t.mock.method(timers, "after");
  await cluster.run(Promise.all(start(client, [["PUT kv/a", "y"], ["GET kv/a"]])));
  assert.deepEqual(callsOf(client).sort(), ["kv.get", "kv.put", "kv.put"]);
  assert.ok(after.mock.calls.every(({ arguments: [delayMs] }) => delayMs > 0));
});

for (const query of ["", "&consistent"])
  test(`reads${query} share one check, and show the write before them at a follower that lags`, async (t) => {
    const { cluster, leader, follower, client, ask, callsOf } = await group(t);
    await ask(leader, creates("old"));
    await ask(client, gets(query));
    const carry = cluster.carry.bind(cluster);
    cluster.carry = (...call) =>
      call[1] === follower.address && call[2].startsWith("/raft/")
        ? new Promise((resolve) => cluster.at(cluster.nowMs + 40, () => resolve(carry(...call))))
        : carry(...call);
    await ask(
      leader,
      KEYS.map((key) => [`PUT kv/${key}`, "new"]),
    );
    assert.ok(follower.server.appliedIndex < leader.server.appliedIndex);
    for (const node of [client, follower]) callsOf(node);
    assert.deepEqual(await ask(client, gets(query)), all("200 new"));
    assert.deepEqual([callsOf(client), callsOf(follower)], [[`${CLIENT_BATCH} 4`], ["read-index"]]);
  });

test("a read in a batch has the same headers and body as alone", async (t) => {
  const { cluster, leader, client, start, ask, callsOf } = await group(t, { config: withAcls() }, "leader");
  await ask(leader, creates());
  for (const Node of ["n1", "n2"])
    await ok(leader, "PUT catalog/register", { Node, Address: "10.9.9.9", Service: { Service: "web" } });
  const Rules = 'service "web" { policy = "read" } node "n1" { policy = "read" }';
  const { ID } = await ok(leader, "PUT acl/policy", { Name: "n1", Rules });
  const { SecretID } = await ok(leader, "PUT acl/token", { Policies: [{ ID }] });
  const reads = [ROOT, SecretID, "", "22222222-2222-3333-4444-555555555555"].flatMap((token) =>
    ["kv/a?", "kv/none?", "health/service/web?", "health/service/none?", "catalog/node/n2?"].flatMap((path) =>
      ["", "stale"].map((query): Asked => [`GET ${path}${query}`, undefined, token]),
    ),
  );
  const expected = [];
  for (const read of reads) expected.push(await cluster.run(start(client, [read])[0]!));
  callsOf(client);
  const replies = await cluster.run(Promise.all(start(client, reads)));
  const shown = (reply: (typeof replies)[number]) => [reply.status, reply.text, ...HEADERS.map(reply.header)];
  assert.deepEqual(replies.map(shown), expected.map(shown));
  assert.deepEqual(new Set(replies.map(({ status }) => status)), new Set([200, 403, 404]));
  assert.equal(callsOf(client).filter((call) => call.startsWith(CLIENT_BATCH)).length, 2);
});

test("each write of a batch needs its own rights", async (t) => {
  const { client, ask, callsOf, stored } = await group(t, { config: withAcls() });
  const replies = await ask(
    client,
    creates().map(([line], at) => [line, "", at === 2 ? "" : ROOT]),
  );
  assert.deepEqual(
    replies.map((reply) => reply.slice(0, 3)),
    ["200", "200", "403", "200"],
  );
  assert.deepEqual(
    [stored(), callsOf(client)],
    [
      ["a=", "b=", "d="],
      ["kv.put", `${CLIENT_BATCH} 3`],
    ],
  );
});

test("a large answer is fetched alone, and a blocking query holds up nobody", async (t) => {
  const { leader, client, start, ask, callsOf } = await group(t);
  const large = "x".repeat(20_000);
  await ask(leader, [...creates(), ["PUT kv/c", large]]);
  const expected = ["200 x", "200 x", `200 ${large}`, "200 x"];
  assert.deepEqual(await ask(client, gets()), expected);
  assert.deepEqual(callsOf(client), ["kv.get", `${CLIENT_BATCH} 3`, "kv.get"]);
  let hasEnded = false;
  void start(client, [[`GET kv/a?index=${leader.server.state.lastIndex}`]])[0]!.then(() => (hasEnded = true));
  assert.deepEqual(await ask(client, gets()), expected);
  assert.deepEqual([callsOf(client).sort(), hasEnded], [["kv.get", "kv.get", `${CLIENT_BATCH} 3`], false]);
});

test("without a leader, stale reads are answered and say so, and the others fail as they would alone", async (t) => {
  const { cluster, leader, follower, client, start, ask } = await group(t);
  await ask(leader, creates());
  await cluster.untilEqual();
  for (const node of cluster.servers) if (node !== follower) await node.crash();
  await cluster.until(() => follower.server.leader === null, "the leader is lost");
  const stale = await cluster.run(Promise.all(start(client, gets("&stale"))));
  assert.deepEqual(
    stale.map((reply) => `${reply.text} ${reply.header("x-consul-knownleader")}`),
    all("x false"),
  );
  const replies = await ask(client, [...gets(), ...creates("y", "new/")]);
  assert.equal(replies.filter((reply) => reply.startsWith("500 No cluster leader")).length, 8, replies.join());
});

test("requests wait out an election, and no write is lost or applied twice", async (t) => {
  const { cluster, leader, client, ask } = await group(t);
  await ask(leader, creates());
  await leader.crash();
  assert.deepEqual(await ask(client, [...gets(), ...creates("y", "new/")]), [...all("200 x"), ...all("200 true")]);
  assert.equal((await cluster.untilLeader()).server.state.kvList("new/").value.length, 4);
});

test("a server's rate limits count each request once", async (t) => {
  const { leader, follower, client, ask } = await group(t);
  await ask(leader, [...creates(), ["PUT kv/b", "x".repeat(20_000)]]);
  const { config } = follower.running!.agent;
  const limit = (rate: number) => {
    const requestLimits = { mode: "enforcing", readRate: rate, writeRate: rate } as const;
    follower.running!.reload({ ...config, limits: { ...config.limits, requestLimits } });
  };
  const statuses = async (requests: Asked[]) => (await ask(client, requests)).map((reply) => reply.slice(0, 3));
  // A server allows ten seconds' worth at once. The large answer is asked for twice.
  limit(0.4);
  assert.deepEqual(await statuses(gets()), all("200"));
  limit(0.2);
  assert.deepEqual((await statuses(gets())).sort(), ["200", "200", "429", "429"]);
  assert.deepEqual(await statuses(creates("x", "new/")), ["200", "200", "503", "503"]);
  // The leader sends these writes back, so each comes to the follower twice.
  limit(0.4);
  const relay = t.mock.method(follower.running!.agent.route.batcher, "relay", async (items) => items.map(() => null));
  assert.deepEqual(await statuses(creates("x", "back/")), all("200"));
  assert.equal(relay.mock.callCount(), 1);
});

test("a server checks the form and size of a batch, and passes on no follower's", async (t) => {
  const { cluster, leader, follower, client, stored } = await group(t);
  const calls = client.running!.agent.network.client;
  const call = (node: Node, request: object) => cluster.run(calls.call(node, FORWARD_PATH, encode(request), 1000));
  const options = { consistency: "default", index: 0, waitMs: 0 };
  const get = encode(["kv.get", "a", ""]);
  const put = encode(["kv.put", { key: "a" }, "", calls.requestIds.nextWriteId()]);
  for (const request of [{ args: "text", options }, { args: Array(33).fill(get), options }, { args: [put] }])
    await assert.rejects(call(leader, { name: CLIENT_BATCH, ...request }), { code: "invalid-request" });
  const id = calls.requestIds.next();
  await assert.rejects(call(follower, { name: LEADER_BATCH, args: [put], id }), { code: "not-leader" });
  const args = [7, encode({}), encode(["kv.get", "a", 7]), put, encode(["kv.list", "", ""]), get];
  const outcomes = decode(await call(follower, { name: CLIENT_BATCH, args, options })) as BatchOutcome[];
  for (const outcome of outcomes.splice(0, 3))
    assert.throws(() => batchResult(outcome as Uint8Array), { code: "invalid-request" });
  assert.deepEqual([outcomes.map((outcome) => outcome === null), stored()], [[true, true, false], []]);
});

for (const older of [["c4"], ["s1"], ["s2"], ["s3"], ["s1", "s2", "s3"]])
  test(`reads and writes in bursts work while ${older.join(", ")} run 0.8.0`, async (t) => {
    const released = await releasedMaker();
    const makerOf = (node: Node) => (older.includes(node.name) ? released : undefined) as typeof released;
    const { cluster, ask } = await group(t, { makerOf });
    for (const node of cluster.nodes) {
      const { name } = node;
      assert.deepEqual(await ask(node, creates(name, `${name}/`)), all("200 true"));
      assert.deepEqual(
        await ask(
          node,
          KEYS.map((key) => [`GET kv/${name}/${key}?raw`]),
        ),
        all(`200 ${name}`),
      );
    }
  });

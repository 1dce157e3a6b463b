// `apply` over random datacenters: whole, killed after each write, and twice at once.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { type ClientRequest, Transport } from "../../../src/client/transport.ts";
import { LOCK_KEY } from "../../../src/features/stack/lock.ts";
import { requireReviewed, reviewOf } from "../../../src/features/stack/saved-plan.ts";
import type { RecordBody, WantedRecord } from "../../../src/features/stack/types.ts";
import {
  applied,
  assertNothingToDo,
  assertProperties,
  datacenter,
  everything,
  planOf,
  seedsFrom,
  stackOf,
} from "./datacenter.ts";
import { randomRecords } from "./random-stacks.ts";

const isWrite = ({ method, path }: ClientRequest): boolean => method !== "GET" && !/^(?:internal|session)\//.test(path);

/** The same datacenter, with `before` called ahead of each request. */
function through(api: Transport, before: (request: ClientRequest) => unknown): Transport {
  const send = async (request: ClientRequest): Promise<Response> => {
    await before(request);
    return api.send(request);
  };
  return Object.assign(new Transport(), { send });
}

/** Stands for the end of a session's TTL. */
async function expireLock(api: Transport): Promise<void> {
  const [lock] = (await api.read<{ Session: string }[]>(`kv/${LOCK_KEY}`, {}, {}, [])).value;
  if (lock) await api.write("PUT", `session/destroy/${lock.Session}`);
}

const entry = (Kind: string, Name: string, fields: RecordBody): WantedRecord => ({
  kind: "config",
  name: `${Kind}/${Name}`,
  body: { Kind, Name, ...fields },
  place: { path: `config/${Name}-${Kind}.hcl`, line: 1 },
});
const key = (name: string, value: string): WantedRecord => ({
  kind: "key",
  name,
  body: { Value: btoa(value) },
  place: { path: `keys/${name}`, line: 0 },
});
const routed = (Protocol: string, subset: string): WantedRecord[] => [
  entry("service-router", "web", { Routes: [{ Destination: { Service: "api" } }] }),
  entry("service-splitter", "api", { Splits: [{ Weight: 100, ServiceSubset: subset }] }),
  entry("service-resolver", "api", { Subsets: { [subset]: { OnlyPassing: true } } }),
  ...["web", "api"].map((name) => entry("service-defaults", name, { Protocol })),
];

test("any stack goes over any other, its dump plans nothing, and others' records stay", async (t) => {
  await assertProperties(await datacenter(t), seedsFrom(1, 12));
});

test("a renamed subset removes no route, and a new protocol says which routes it removes", async (t) => {
  const api = await datacenter(t);
  await applied(api, stackOf(routed("http", "v1")));
  const halfRenamed = routed("http", "v1").with(2, routed("http", "v2")[2]!);
  await assert.rejects(
    planOf(api, stackOf(halfRenamed)),
    /subset named "v1"\. It is named in config\/api-service-splitter/,
  );
  const renamed = await applied(api, stackOf(routed("http", "v2")));
  assert.deepEqual(
    renamed.steps.map(({ name, body }) => [name, body !== null]),
    ["resolver", "splitter", "resolver"].map((kind) => [`service-${kind}/api`, true]),
  );
  const { plan } = await applied(api, stackOf(routed("grpc", "v2")));
  const removed = plan.changes.filter(({ notes }) => notes.some((note) => note.includes("removed for a moment")));
  assert.deepEqual(
    removed.map(({ name }) => name),
    ["service-router/web"],
  );
});

test("a gateway's TCP listener never has a service of another protocol, which Consul would refuse", async (t) => {
  const api = await datacenter(t);
  const behind = (Protocol: string): WantedRecord[] => [
    entry("service-defaults", "pay", { Protocol }),
    entry("ingress-gateway", "in", { Listeners: [{ Port: 80, Protocol, Services: [{ Name: "pay" }] }] }),
  ];
  await applied(api, stackOf(behind("http")));
  for (const protocol of ["tcp", "http"])
    assert.deepEqual(
      (await applied(api, stackOf(behind(protocol)))).steps.map(({ name, body }) => `${body ? "+" : "-"}${name}`),
      ["-ingress-gateway/in", "+service-defaults/pay", "+ingress-gateway/in"],
    );
});

test("a plan names the callers that lose their intention", async (t) => {
  const api = await datacenter(t);
  const to = (sources: Record<string, string>): WantedRecord[] => [
    entry("service-intentions", "db", { Sources: Object.entries(sources).map(([Name, Action]) => ({ Name, Action })) }),
  ];
  await applied(api, stackOf(to({ a: "allow", b: "allow", c: "allow", d: "deny" })));
  assert.deepEqual((await planOf(api, stackOf(to({ a: "allow", b: "deny" })))).plan.changes[0]!.notes, [
    'calls from "b" are no longer allowed',
    'calls from "c" lose their intention, and fail unless a wildcard or the default allows them',
    'calls from "d" are no longer denied by name, and pass if a wildcard or the default allows them',
  ]);
});

test("a URL that another agent checks is not taken for deleted", async (t) => {
  const api = await datacenter(t);
  const place = { path: "services/pay.hcl", line: 1 };
  const url: WantedRecord = { kind: "url", name: "pay-1", body: { Name: "pay", URL: "http://127.0.0.1:1" }, place };
  // As those of Consul do, this agent keeps every URL.
  const toOld = (request: ClientRequest) =>
    api.send({ ...request, query: { ...request.query, "prefer-servers": undefined } });
  await applied(Object.assign(new Transport(), { send: toOld }), stackOf([url, key("a", "1")]));
  const send = async (request: ClientRequest) =>
    request.path === "agent/services"
      ? Response.json({})
      : api.send({ ...request, path: request.path.replace("agent/service/pay-1", "agent/service/unknown") });
  const otherAgent = Object.assign(new Transport(), { send });
  for (const records of [[url], [key("a", "1")]])
    await assert.rejects(
      planOf(otherAgent, stackOf(records)),
      /the agent on "rehearsal-\w+" checks the stack's URL "pay-1"/,
    );
});

test("a URL is the datacenter's, and is dumped as a URL", async (t) => {
  const api = await datacenter(t);
  const place = { path: "services/pay.hcl", line: 1 };
  const url: WantedRecord = { kind: "url", name: "pay-1", body: { Name: "pay", URL: "https://pay.invalid" }, place };
  const nodes = async () => (await api.read<{ Node: string }[]>("catalog/service/pay")).value.map(({ Node }) => Node);
  await applied(api, stackOf([url, key("a", "1")]));
  assert.deepEqual(await nodes(), ["proconsul-urls"]);
  await assertNothingToDo(api, stackOf([url, key("a", "1")]), "the URL");
  const inCatalog = [...(await everything(api)).keys()].filter((id) => /^(url|node|service) /.test(id));
  assert.deepEqual(inCatalog, ["url pay-1"]);
  await applied(api, stackOf([key("a", "1")]));
  assert.deepEqual(await nodes(), []);
});

const granting = (policy: string, role: string): WantedRecord[] => [
  { kind: "policy", name: policy, body: { Rules: 'acl = "read"' }, place: { path: policy, line: 0 } },
  { kind: "role", name: role, body: { Policies: [{ Name: policy }] }, place: { path: role, line: 0 } },
];
const PAIRS: [string, WantedRecord[], WantedRecord[]][] = [
  ["random stacks", randomRecords(3), randomRecords(4)],
  ["a new protocol and a new subset", routed("http", "v1"), routed("grpc", "v2")],
  ["a renamed policy and role", granting("old", "dev"), granting("new", "ops")],
  ["many keys", [key("old", "1")], seedsFrom(0, 300).map((n) => key(`k/${n}`, "x"))],
];
for (const [what, from, to] of PAIRS)
  test(`killed after each write, the same plan finishes: ${what}`, async (t) => {
    const api = await datacenter(t);
    for (let writes = 1, isKilled = true; isKilled; writes++) {
      await applied(api, stackOf(from));
      const review = reviewOf(await planOf(api, stackOf(to)));
      let left = writes;
      isKilled = false;
      const dying = through(api, (request) => {
        if ((isKilled ||= left === 0)) throw new Error("killed");
        if (isWrite(request)) left -= 1;
      });
      await applied(dying, stackOf(to)).catch((error: Error) => assert.match(error.message, /killed/));
      await expireLock(api);
      requireReviewed(review, await planOf(api, stackOf(to)));
      await applied(api, stackOf(to));
      await assertNothingToDo(api, stackOf(to), `after ${writes} writes`);
      assert.ok(isKilled || writes > 4);
    }
  });

test("two runs at once never mix", async (t) => {
  const api = await datacenter(t);
  const stacks = [5, 6].map((seed) => stackOf(randomRecords(seed)));
  const writers: number[] = [];
  const run = (at: number) =>
    applied(
      through(api, async (request) => {
        await new Promise((next) => setImmediate(next));
        if (isWrite(request) && request.path !== `kv/${LOCK_KEY}` && writers.at(-1) !== at) writers.push(at);
      }),
      stacks[at]!,
    );
  await Promise.all([run(0), run(1)]);
  assert.deepEqual(writers.toSorted(), [0, 1]);
  await assertNothingToDo(api, stacks[writers[1]!]!, "the later one wins");
});

test("a run that has lost its lock, or meets a newer value, writes no key", async (t) => {
  const api = await datacenter(t);
  await applied(api, stackOf([key("a", "1")]));
  const meddling = (meddle: () => unknown): Transport =>
    through(api, ({ path, body }) => path === "txn" && String(body).includes('"Key":"a"') && meddle());
  await assert.rejects(
    applied(
      meddling(() => expireLock(api)),
      stackOf([key("a", "2")]),
    ),
    /lost its lock/,
  );
  const byHand = () => api.send({ method: "PUT", path: "kv/a", body: "by hand" });
  await assert.rejects(applied(meddling(byHand), stackOf([key("a", "2")])), /Failed to write keys: .*stale/);
  assert.equal(await (await api.send({ method: "GET", path: "kv/a", query: { raw: true } })).text(), "by hand");
  assert.match((await planOf(api, stackOf([key("a", "2")]))).plan.stops.join(), /Changed by hand/);
});

test("keys go in full transactions, a large one alone, and the ledger on several pages", async (t) => {
  const api = await datacenter(t);
  const stack = stackOf([...seedsFrom(0, 3000).map((n) => key(`k/${n}`, "x")), key("large", "x".repeat(500_000))]);
  let transactions = 0;
  await applied(
    through(api, ({ path, body }) => path === "txn" && String(body).includes('"Key":"k/') && transactions++),
    stack,
  );
  assert.equal(transactions, Math.ceil(3000 / 127));
  await assertNothingToDo(api, stack, "all is there");
  assert.ok((await api.read<string[]>("kv/proconsul/", {}, { keys: true })).value.length > 1);
  await assert.rejects(
    planOf(api, stackOf([key("huge", "x".repeat(600_000))])),
    /keys\/huge: the value has 600000 bytes/,
  );
});

test("a node stays if others have a service on it, and a check keeps its status", async (t) => {
  const api = await datacenter(t);
  const place = { path: "services/db.hcl", line: 1 };
  const Checks = [{ CheckID: "up", Name: "up" }];
  const db = (Port: number): WantedRecord[] => [
    { kind: "node", name: "n", body: { Address: "10.0.0.1" }, place },
    { kind: "service", name: "n/db", body: { Node: "n", Service: { ID: "db", Service: "db", Port }, Checks }, place },
  ];
  await applied(api, stackOf(db(1)));
  const Check = { ...Checks[0], ServiceID: "db", Status: "passing" };
  await api.write(
    "PUT",
    "catalog/register",
    {},
    {},
    { Node: "n", SkipNodeUpdate: true, Service: { Service: "other" }, Check },
  );
  await applied(api, stackOf(db(2)));
  assert.equal((await api.read<RecordBody[]>("health/checks/db")).value[0]!["Status"], "passing");
  await applied(api, stackOf([]));
  assert.deepEqual(Object.keys((await api.read<{ Services: RecordBody }>("catalog/node/n")).value.Services), ["other"]);
});

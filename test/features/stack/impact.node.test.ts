import assert from "node:assert/strict";
import { describe, test, type TestContext } from "node:test";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { type ClientFetch, Transport } from "../../../src/client/transport.ts";
import { addImpact } from "../../../src/features/stack/impact/index.ts";
import type { RecordBody, PlannedChange } from "../../../src/features/stack/types.ts";
import { eventually } from "../../support/eventually.ts";
import { change, planOf } from "./plans.ts";

const ROOT = "11111111-2222-4333-8444-555555555555";
const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: ROOT } };

async function start(t: TestContext, entries: readonly RecordBody[] = [], config: RecordBody = { acl }) {
  const agent = await startTestAgent({ config });
  t.after(() => agent.close());
  const transport = new Transport({ fetch: agent.fetch, token: ROOT });
  const put = (path: string, body: object, token = ROOT) =>
    transport.write<{ ID: string; SecretID: string; AccessorID: string }>("PUT", path, { token }, {}, body);
  for (const entry of entries) await put("config", entry);
  return { transport, put, fetch: agent.fetch, close: agent.close };
}
type Live = Awaited<ReturnType<typeof start>>;

interface Options {
  token?: string;
  /** The entries before the plan. */
  entries?: readonly RecordBody[];
  /** Answers in the live agent's place. */
  answer?: (path: string) => Response | undefined;
}

async function impactOf(
  t: TestContext,
  live: Live,
  changes: PlannedChange[],
  { token = ROOT, entries = [], answer }: Options = {},
) {
  const requests: string[] = [];
  const fetch: ClientFetch = async (url, init) => {
    const path = new URL(url).pathname.slice("/v1/".length);
    requests.push(path);
    assert.ok(init.method === "GET" || path === "internal/acl/authorize");
    return answer?.(path) ?? live.fetch(url, init);
  };
  const changed = changes.filter(({ kind }) => kind === "config");
  const kept = entries.filter((entry) => !changed.some(({ before }) => before === entry));
  const after = await start(t, [...kept, ...changed.flatMap((each) => each.after ?? [])]);
  const plan = planOf(changes);
  let open = 0;
  const startBefore = async () => {
    const { transport, close } = await start(t, entries);
    open += 1;
    return { transport, close: () => close().then(() => void (open -= 1)) };
  };
  await addImpact(plan, { live: new Transport({ fetch, token }), after, startBefore });
  assert.equal(open, 0);
  return { plan, notes: changes.map(({ notes }) => notes), requests };
}

async function tokenWith(live: Live, Name: string, Rules: string, more: RecordBody = {}) {
  await live.put("acl/policy", { Name, Rules });
  return (await live.put("acl/token", { Policies: [{ Name }], ...more })).SecretID;
}

test("a plan without routes, rights or changes by hand sends nothing", async () => {
  const transport = new Transport({ fetch: () => assert.fail("a request") });
  const plan = planOf([
    change("key", "a", { Value: "" }, null),
    change("policy", "new", null, { Rules: "" }),
    change("policy", "adopted", { Rules: "" }, { Rules: "" }, { action: "keep", isAdopted: true }),
    change("config", "service-defaults/api", null, { Protocol: "http" }),
    change("service", "n/new", null, { Service: { Service: "new" } }),
  ]);
  await addImpact(plan, {
    live: transport,
    after: { transport, close: async () => {} },
    startBefore: () => assert.fail("an agent"),
  });
  assert.deepEqual([...plan.notes, ...plan.stops, ...plan.changes.flatMap(({ notes }) => notes)], []);
});

describe("a plan's impact on routes", () => {
  const http = { Kind: "proxy-defaults", Name: "global", Config: { protocol: "http" } };
  const Subsets = { v1: { Filter: "Service.Meta.v == v1" }, v2: { Filter: "Service.Meta.v == v2" } };
  const entries = [http, { Kind: "service-resolver", Name: "api", Subsets }];
  const splitter = (Weight: number) => ({
    Kind: "service-splitter",
    Name: "api",
    Splits: [
      { Weight: 100 - Weight, ServiceSubset: "v1" },
      { Weight, ServiceSubset: "v2" },
    ],
  });
  const redirect = (Name: string, Service: string) => ({ Kind: "service-resolver", Name, Redirect: { Service } });
  const entry = (before: RecordBody | null, after: RecordBody | null) =>
    change("config", `${(before ?? after)!["Kind"]}/${(before ?? after)!["Name"]}`, before, after);
  const instance = (v: string, Status = "passing", Node = `n-${v}`) => ({
    Node,
    Address: "127.0.0.1",
    Service: { ID: v, Service: "api", Meta: { v } },
    Checks: [{ CheckID: v, Name: v, ServiceID: v, Status }],
  });
  async function liveWith(t: TestContext, ...instances: RecordBody[]) {
    const live = await start(t);
    for (const each of instances) await live.put("catalog/register", each);
    return live;
  }
  const allFail = "api has no instance in the subset v2. 10% of the requests to api fail.";

  test("names a split to a subset that is down, and reads only what the route needs", async (t) => {
    const live = await liveWith(t, instance("v1"), instance("v2", "critical"));
    const { notes, requests } = await impactOf(t, live, [entry(null, splitter(10))], {
      entries: [...entries, redirect("a", "b")],
    });
    assert.deepEqual(notes, [["api has no healthy instance in the subset v2. 10% of the requests to api fail."]]);
    assert.deepEqual(requests, ["health/service/api", "health/connect/api", "catalog/datacenters"]);
  });

  test("says nothing of healthy instances, also on an agent's node", async (t) => {
    const live = await liveWith(t, instance("v1"));
    await live.put("agent/service/register", { Name: "api", Meta: { v: "v2" } });
    await eventually(
      "both instances are in the catalog",
      async () => (await live.transport.read<unknown[]>("health/service/api")).value.length >= 2,
    );
    const { plan, notes } = await impactOf(t, live, [entry(null, splitter(10))], { entries });
    assert.deepEqual([notes, plan.notes], [[[]], []]);
  });

  test("names a broken route only if it gets worse", async (t) => {
    const live = await liveWith(t, instance("v1"));
    const from = async (before: RecordBody) =>
      (await impactOf(t, live, [entry(before, splitter(10))], { entries: [...entries, before] })).notes;
    assert.deepEqual(await from(splitter(50)), [[]]);
    assert.deepEqual(await from({ ...splitter(10), Meta: { a: "b" } }), [[]]);
    assert.deepEqual(await from(splitter(5)), [[allFail]]);
  });

  test("names the service, node or URL that a route needs", async (t) => {
    const v2 = instance("v2");
    const live = await liveWith(t, instance("v1"), v2);
    const notesOf = async (...changes: PlannedChange[]) =>
      (await impactOf(t, live, changes, { entries: [...entries, splitter(10)] })).notes;
    assert.deepEqual(await notesOf(change("service", "n-v2/v2", v2, null)), [[allFail]]);
    assert.deepEqual(await notesOf(change("node", "n-v2", { Address: "127.0.0.1" }, null)), [[allFail]]);
    assert.deepEqual(await notesOf(change("service", "n-v2/v2", v2, { ...v2, Service: { ...v2.Service, Meta: {} } })), [
      [allFail],
    ]);
    assert.deepEqual(await notesOf(change("service", "n-v2/v2", v2, { ...v2, Service: { ...v2.Service, Port: 1 } })), [
      [],
    ]);
    const url = { Name: "api", URL: "http://127.0.0.1:1", Meta: { v: "v2" } };
    assert.deepEqual(await notesOf(change("url", "v2", url, null)), [[]], "another instance with the same ID");
    await live.put("catalog/register", { ...v2, Service: { ...v2.Service, Meta: { ...url.Meta, url: url.URL } } });
    assert.deepEqual(await notesOf(change("url", "v2", url, null)), [[allFail]]);
    assert.deepEqual(await notesOf(change("url", "v2", url, null), change("url", "other", null, url)), [[], []]);
  });

  test("does not call fine what the token cannot see", async (t) => {
    const live = await liveWith(t, instance("v1"), instance("v2"));
    const noNodes = await tokenWith(live, "services", 'service_prefix "" { policy = "read" }');
    const noServices = await tokenWith(live, "nodes", 'node_prefix "" { policy = "read" }');
    for (const token of [noNodes, noServices, ""]) {
      const before = splitter(50);
      const { notes } = await impactOf(t, live, [entry(before, splitter(10))], {
        entries: [...entries, before],
        token,
      });
      assert.deepEqual(notes[0], [
        "Not checked: api is not fully visible to this token. 90% of the requests to api go to api (v1).",
        "Not checked: api is not fully visible to this token. 10% of the requests to api go to api (v2).",
      ]);
    }
  });

  test("tells another datacenter from a typo, also without ACLs", async (t) => {
    const live = await start(t, [], {});
    const to = (Name: string, Datacenter: string) =>
      entry(null, { Kind: "service-resolver", Name, Redirect: { Datacenter } });
    const answer = (path: string) => (path === "catalog/datacenters" ? Response.json(["dc1", "dc2"]) : undefined);
    const { notes } = await impactOf(t, live, [to("a", "dc2"), to("b", "cd2")], { answer });
    assert.deepEqual(notes, [
      ["Not checked: a is not in this datacenter. All requests to a go to a in dc2."],
      ["b is routed to cd2, but dc1 knows no such datacenter. All requests to b fail."],
    ]);
  });

  test("gives each of many entries its own note, with two reads for each service", async (t) => {
    const live = await liveWith(t, instance("v1"));
    const changes = Array.from({ length: 30 }, (_, at) =>
      entry(null, redirect(`s${at}`, at % 2 === 0 ? "api" : `gone${at}`)),
    );
    const { notes, requests } = await impactOf(t, live, changes);
    assert.deepEqual(
      notes,
      changes.map((_, at) => (at % 2 === 0 ? [] : [`gone${at} has no instance. All requests to s${at} fail.`])),
    );
    assert.equal(requests.filter((path) => path.startsWith("health/")).length, 2 * 46);
  });

  test("does not repeat a secret entry", async (t) => {
    const { notes } = await impactOf(t, await start(t), [{ ...entry(null, redirect("a", "hunter2")), isSecret: true }]);
    assert.deepEqual(notes, [["A secret route may lead to no healthy instance."]]);
  });
});

describe("a plan's impact on tokens", () => {
  const reports = (level: string) => `key_prefix "reports/" { policy = "${level}" }`;
  const policy = (name: string, before: string | null, after: string | null, more: Partial<PlannedChange> = {}) =>
    change("policy", name, before === null ? null : { Rules: before }, after === null ? null : { Rules: after }, more);
  const deployer = 'acl = "write"\nkey_prefix "proconsul/stacks/" { policy = "write" }';

  test("counts the tokens that gain and lose, directly and through a role", async (t) => {
    const live = await start(t);
    await tokenWith(live, "Billing", reports("write"));
    await live.put("acl/role", { Name: "team", Policies: [{ Name: "Billing" }] });
    await live.put("acl/token", { Roles: [{ Name: "team" }] });
    await live.put("acl/token", {
      Policies: [{ Name: "Billing" }, { Name: "global-management" }],
      Description: "root",
    });
    const next = `${reports("read")}\noperator = "read"`;
    const { plan, notes } = await impactOf(t, live, [policy("Billing", reports("write"), next)]);
    // The longer prefix also limits the management token, which has nothing to gain.
    assert.deepEqual(notes[0], [
      '3 tokens lose: key_prefix "reports/" write',
      "2 tokens gain: mesh read, operator read, peering read",
    ]);
    assert.deepEqual(plan.stops, []);
    const role = change("role", "team", { Policies: [{ Name: "Billing" }] }, null);
    assert.deepEqual((await impactOf(t, live, [role])).notes, [
      ['1 token loses: key_prefix "reports/" read and write'],
    ]);
    const secret = await impactOf(t, live, [policy("Billing", reports("write"), next, { isSecret: true })]);
    assert.deepEqual(secret.notes, [["3 tokens get other rights, which are secret"]]);
  });

  test("judges the end of the whole plan", async (t) => {
    const live = await start(t);
    await live.put("acl/policy", { Name: "old", Rules: deployer });
    await live.put("acl/role", { Name: "ci", Policies: [{ Name: "old" }] });
    const token = (await live.put("acl/token", { Roles: [{ Name: "ci" }] })).SecretID;
    const moved = (rules: string) => [
      policy("new", null, rules),
      policy("old", deployer, null),
      change("role", "ci", { Policies: [{ Name: "old" }] }, { Policies: [{ Name: "new" }] }),
    ];
    const { plan, notes } = await impactOf(t, live, moved(deployer), { token });
    assert.deepEqual([notes.flat(), plan.stops], [[], []]);
    const wider = await impactOf(t, live, moved(`${deployer}\n${reports("read")}`), { token });
    assert.deepEqual(wider.notes[0], [
      '1 token gains: key_prefix "reports/" read (through policy old, policy new and role ci)',
    ]);
  });

  test("stops if the token of the run loses what apply needs", async (t) => {
    const live = await start(t);
    const token = await tokenWith(live, "ci", deployer);
    const stopsOf = async (...changes: PlannedChange[]) =>
      (await impactOf(t, live, changes, { token })).plan.stops.join("\n");
    const renamed = await stopsOf(policy("ci", deployer, null), policy("deploy", null, deployer));
    assert.match(
      renamed,
      /^The token of this run would lose acl write and key_prefix "proconsul\/stacks\/" write through policy ci.*another token.*$/,
    );
    assert.match(
      await stopsOf(policy("ci", deployer, 'acl = "write"')),
      /would lose key_prefix "proconsul\/stacks\/" write through/,
    );
    const sessions = `${deployer}\nsession_prefix "" { policy = "write" }`;
    assert.match(await stopsOf(policy("ci", sessions, deployer)), /would lose session write through/);
    const locked = `${deployer}\nkey "proconsul/stacks/lock" { policy = "read" }`;
    assert.match(
      await stopsOf(policy("ci", deployer, locked)),
      /would lose key_prefix "proconsul\/stacks\/lock" write/,
    );
    assert.equal(await stopsOf(policy("ci", deployer, `${deployer}\n${reports("read")}`)), "");
    assert.deepEqual((await impactOf(t, live, [policy("ci", deployer, null)])).plan.stops, []);
  });

  test("stops if no management token would be left", async (t) => {
    const live = await start(t);
    await tokenWith(live, "admin", 'acl = "write"');
    const token = await tokenWith(live, "ci", deployer, { ExpirationTTL: "1h" });
    const stopsOf = async () => (await impactOf(t, live, [policy("admin", 'acl = "write"', "")], { token })).plan.stops;
    assert.deepEqual(await stopsOf(), []);
    const { AccessorID } = (await live.transport.read<{ AccessorID: string }>("acl/token/self")).value;
    await live.transport.write("DELETE", `acl/token/${AccessorID}`, { token });
    assert.match((await stopsOf()).join("\n"), /^No global token .* global-management\.$/);
  });

  test("counts the tokens of a deleted auth method", async (t) => {
    const tokens = [{ AccessorID: "a", AuthMethod: "github", Local: true, Policies: null }];
    const answer = (path: string) => (path === "acl/tokens" ? Response.json(tokens) : undefined);
    const { notes } = await impactOf(t, await start(t), [change("auth-method", "github", {}, null)], { answer });
    assert.deepEqual(notes, [["1 token gets deleted with the auth method of the login"]]);
  });

  test("obeys the default policy", async (t) => {
    const live = await start(t, [], { acl: { ...acl, default_policy: "allow" } });
    await tokenWith(live, "p", reports("read"));
    assert.deepEqual((await impactOf(t, live, [policy("p", reports("read"), null)])).notes, [
      ['1 token gains: key_prefix "reports/" write'],
    ]);
  });

  test("says so if the tokens are hidden", async (t) => {
    const live = await start(t);
    const token = await tokenWith(live, "p", reports("read"));
    const { plan } = await impactOf(t, live, [policy("p", reports("read"), null)], { token });
    assert.match(plan.notes.join(), /^Not checked: what tokens gain and lose/);
  });
});

describe("a plan's changes by hand", () => {
  const byHand = (kind: PlannedChange["kind"], name: string) =>
    change(kind, name, {}, { Kind: "service-defaults", Name: "api" }, { isChangedByHand: true });
  const ana = /^Last changed by "Ana" from 127\.0\.0\.1 at \d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC$/;

  test("say who made them, and when", async (t) => {
    const live = await start(t);
    const token = (await live.put("acl/token", { Description: "Ana", Policies: [{ Name: "global-management" }] }))
      .SecretID;
    await live.put("kv/a%20b", [1]);
    await live.put("kv/a%20b", [2], token);
    await live.put("config", { Kind: "service-defaults", Name: "api" }, token);
    await live.put("acl/policy", { Name: "p" }, token);
    await live.put("acl/role", { Name: "r" }, token);
    await live.put("catalog/register", { Node: "n", Address: "127.0.0.1", Service: { Service: "s" } }, token);
    const names = {
      key: "a b",
      config: "service-defaults/api",
      policy: "p",
      role: "r",
      node: "n",
      service: "n/s",
      url: "s",
    };
    const changes = Object.entries(names).map(([kind, name]) => byHand(kind as PlannedChange["kind"], name));
    const onlyChecks = change("service", "n/s", { Checks: [1] }, { Checks: [2] }, { isChangedByHand: true });
    for (const notes of (await impactOf(t, live, changes)).notes) assert.match(notes.join(), ana);
    assert.deepEqual((await impactOf(t, live, [onlyChecks])).notes, [[]]);

    const keys = Array.from({ length: 30 }, (_, at) => byHand("key", `k${at}`));
    for (const { name } of keys) await live.put(`kv/${name}`, [1], token);
    await live.transport.write("DELETE", "kv/k0");
    const { notes, requests } = await impactOf(t, live, keys);
    assert.match(notes[0]!.join(), /^Deleted by /);
    for (const each of notes.slice(1)) assert.match(each.join(), ana);
    assert.deepEqual(requests, ["history"]);
  });

  test("say nothing without a history or the right to it", async (t) => {
    const live = await start(t);
    await live.put("kv/a", [1]);
    const answers = [404, 403, 501, 200].map((status) => ({ answer: () => new Response("Consul Agent", { status }) }));
    for (const options of [...answers, { token: "" }])
      assert.deepEqual((await impactOf(t, live, [byHand("key", "a")], options)).notes, [[]]);
  });
});

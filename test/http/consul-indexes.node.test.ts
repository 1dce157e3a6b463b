// Writes that move an index in Consul 1.23, although they leave the answer as it is. `scripts/compare-consul.ts` found
// them. Our own readers must notice none.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { test } from "node:test";
import { isBlocking, questions, withParameter } from "../../scripts/compare-consul/index-questions.ts";
import { callableEndpoints, routes } from "../../scripts/whole-api.ts";
import { createClient, watch } from "../../src/client/index.ts";
import { CONSUL_INDEXES } from "../../src/endpoint/consul-indexes.ts";
import { type QueryRequest, READ_NOW } from "../../src/rpc/request.ts";
import { startTestAgent, type TestAgent } from "../support/agent.ts";
import { certificate } from "../support/certificate.ts";

type Write = readonly [method: string, path: string, body?: object | string];
/** It ends a wait, it ends a query that arrives later, it only shows in the index, or it does nothing. */
type Effect = "wakes" | "raises" | "shows" | "none";

const TOKEN = "11111111-2222-3333-4444-555555555555";
const MISSING = "00000000-1111-2222-3333-444444444444";
const key = new X509Certificate(certificate().cert).publicKey.export({ type: "spki", format: "pem" });

const on = (Node: string, more: object): Write => ["PUT", "catalog/register", { Node, Address: "10.0.0.1", ...more }];
const entry = (Kind: string, Name: string, more: object = {}): Write => ["PUT", "config", { Kind, Name, ...more }];
const method = (Name: string): Write => [
  "PUT",
  "acl/auth-method",
  { Name, Type: "jwt", Config: { JWTValidationPubKeys: [key] } },
];
const rule = (AuthMethod: string): Write => [
  "PUT",
  "acl/binding-rule",
  { AuthMethod, BindType: "role", BindName: "r" },
];
const coordinate = (Node: string): Write => [
  "PUT",
  "coordinate/update",
  { Node, Coord: { Vec: [0.001, 0, 0, 0, 0, 0, 0, 0], Error: 1, Adjustment: 0, Height: 0.001 } },
];
const query = (Name: string): object => ({ Name, Service: { Service: "web" } });
const proxy = { Kind: "connect-proxy", Service: "web-proxy", Port: 1, Proxy: { DestinationServiceName: "web" } };

/** The IDs that these writes get stand for `{name}` in paths. */
const SETUP: Record<string, Write> = {
  web: on("a", { Service: { Service: "web", Port: 80 }, Check: { Name: "c", ServiceID: "web", Status: "passing" } }),
  proxy: on("a", { Service: proxy }),
  db: on("b", { Service: { Service: "db", Port: 80 }, Check: { Name: "disk", Status: "warning" } }),
  ingress: on("c", { Service: { Kind: "ingress-gateway", Service: "entry", Port: 1 } }),
  key: ["PUT", "kv/there", "1"],
  defaults: entry("service-defaults", "web"),
  intention: ["POST", "connect/intentions", { SourceName: "web", DestinationName: "db", Action: "allow" }],
  session: ["PUT", "session/create", { Node: "a", NodeChecks: [] }],
  query: ["POST", "query", query("q")],
  coordinate: coordinate("a"),
  policy: ["PUT", "acl/policy", { Name: "p" }],
  role: ["PUT", "acl/role", { Name: "r" }],
  token: ["PUT", "acl/token", {}],
  method: method("m"),
  otherMethod: method("other"),
  rule: rule("m"),
};

const CASES: [title: string, Write, Partial<Record<Effect, string[]>>, before?: Write][] = [
  [
    "an instance moves to another address",
    on("b", { Service: { Service: "db", Address: "10.0.0.2", Port: 80 } }),
    {
      wakes: [
        "catalog/services",
        "catalog/services?cached",
        "catalog/gateway-services/exit",
        "health/ingress/web",
        "internal/ui/gateway-services-nodes/none",
        "internal/ui/gateway-intentions/none",
        "internal/ui/service-topology/never?kind=",
      ],
      raises: ["catalog/nodes", "catalog/nodes?node-meta=a:b", "internal/ui/node/a"],
      shows: ["catalog/connect/web", "health/connect/web"],
      none: ["catalog/service/web", "health/service/web", "catalog/node/a", "kv/missing"],
    },
  ],
  [
    "a service loses its last instance",
    ["PUT", "catalog/deregister", { Node: "b", ServiceID: "db" }],
    { shows: ["catalog/service/never", "health/service/never?passing", "health/state/any", "health/node/a"] },
  ],
  [
    "a node's check is removed",
    ["PUT", "catalog/deregister", { Node: "b", CheckID: "disk" }],
    {
      raises: ["health/node/a", "health/checks/web", "health/state/passing"],
      shows: ["catalog/services", "catalog/services?filter=ServicePort==80"],
      none: ["health/service/web", "catalog/nodes"],
    },
  ],
  [
    "a node is removed",
    ["PUT", "catalog/deregister", { Node: "c" }],
    { shows: ["catalog/node/never", "catalog/node-services/never"] },
  ],
  [
    "the service behind a proxy changes",
    on("a", { Service: { Service: "web", Port: 81 } }),
    { raises: ["catalog/connect/web"] },
  ],
  [
    "a terminating gateway with * starts",
    on("c", { Service: { Kind: "terminating-gateway", Service: "exit", Port: 1 } }),
    { wakes: ["catalog/connect/web", "health/connect/web"] },
    entry("terminating-gateway", "exit", { Services: [{ Name: "*" }] }),
  ],
  [
    "the node of an ingress gateway with * gets a check",
    on("c", { Check: { Name: "disk" } }),
    { wakes: ["health/ingress/never"] },
    entry("ingress-gateway", "entry", { Listeners: [{ Port: 80, Protocol: "http", Services: [{ Name: "*" }] }] }),
  ],
  ["another key is written", ["PUT", "kv/other", "1"], { raises: ["kv/missing"], none: ["kv/there", "kv/there?keys"] }],
  [
    "another session starts",
    ["PUT", "session/create", { Node: "c", NodeChecks: [] }],
    { raises: ["session/info/{session}", `session/info/${MISSING}`, "session/node/a"] },
  ],
  ["another query is stored", ["POST", "query", query("other")], { raises: ["query/{query}"] }],
  ["a query is stored as it was", ["PUT", "query/{query}", query("q")], { shows: ["query", "query/{query}"] }],
  ["another node gets a coordinate", coordinate("b"), { raises: ["coordinate/node/a"] }],
  ["a coordinate is stored as it was", coordinate("a"), { shows: ["coordinate/nodes", "coordinate/node/a"] }],
  [
    "another config entry is written",
    entry("service-resolver", "other"),
    {
      wakes: ["connect/intentions", "exported-services", "imported-services", "internal/ui/services"],
      raises: [
        "config/service-defaults",
        "config/service-defaults/web",
        "config/service-defaults/never",
        "connect/intentions/{intention}",
        "connect/intentions/match?by=destination&name=db",
        "discovery-chain/web",
      ],
      shows: ["health/service/web-proxy?merge-central-config", "catalog/node-services/a?merge-central-config"],
    },
  ],
  [
    "another token is made",
    ["PUT", "acl/token", {}],
    { wakes: ["acl/tokens?servicename=web"], raises: ["acl/token/self", "acl/token/{token}"] },
  ],
  ["another policy is made", ["PUT", "acl/policy", { Name: "other" }], { raises: ["acl/policy/{policy}"] }],
  [
    "another role is made",
    ["PUT", "acl/role", { Name: "other" }],
    { wakes: ["acl/roles?policy={policy}"], raises: ["acl/role/{role}"] },
  ],
  ["another auth method is made", method("third"), { raises: ["acl/auth-method/m"] }],
  [
    "another binding rule is made",
    rule("other"),
    { wakes: ["acl/binding-rules?authmethod=m"], raises: ["acl/binding-rule/{rule}"] },
  ],
];

/** An agent with the records of `SETUP`. */
async function start() {
  const acl = { enabled: true, default_policy: "allow", tokens: { initial_management: TOKEN } };
  const agent: TestAgent = await startTestAgent({ settings: { acl } });
  const ids = new Map<string, string>();
  const send = (verb: string, path: string, body?: object | string) =>
    agent.fetch(verb, `/v1/${path.replace(/\{(\w+)\}/, (_, name: string) => ids.get(name)!)}`, body, {
      "X-Consul-Token": TOKEN,
    });
  const write = async ([verb, path, body]: Write) => {
    const reply = await send(verb, path, body);
    assert.equal(reply.status, 200, `${path}: ${reply.text}`);
    // Coordinates are stored in batches.
    await agent.advance(path.startsWith("coordinate") ? 6000 : 10);
    return reply;
  };
  await send("GET", "connect/ca/roots");
  for (const [name, each] of Object.entries(SETUP)) {
    const { text } = await write(each);
    ids.set(name, /"(?:AccessorID|ID)": "([^"]+)"/.exec(text)?.[1] ?? "");
  }
  return { agent, send, write };
}

/** Tells later whether a promise has settled. */
function watched(work: unknown): { isOver: boolean } {
  const seen = { isOver: false };
  const end = () => void (seen.isOver = true);
  Promise.resolve(work).then(end, end);
  return seen;
}

/** Reads a path, and also returns the query that it has become. */
async function traced({ agent, send }: Awaited<ReturnType<typeof start>>, path: string) {
  const { route } = agent.agent;
  const asked: QueryRequest<unknown, unknown>[] = [];
  const real = route.query.bind(route);
  route.query = (request) => {
    if (request.read.asConsul !== undefined) asked.push(request as QueryRequest<unknown, unknown>);
    return real(request);
  };
  // A reply to a path with an index is not reused.
  const reply = await send("GET", withParameter(path, "index=0"));
  route.query = real;
  assert.ok(asked.length > 0 && reply.status <= 404, `${path}: ${reply.text}`);
  return { index: Number(reply.header("x-consul-index")), request: asked[0]! };
}

for (const [title, change, effects, before] of CASES)
  test(`indexes move as in Consul, and our own readers stay quiet, when ${title}`, async (t) => {
    const world = await start();
    const { agent, send, write } = world;
    t.after(() => agent.stop());
    if (before !== undefined) await write(before);
    const readers = [];
    for (const [effect, paths] of Object.entries(effects))
      for (const path of paths) {
        const { index, request } = await traced(world, path);
        const blocking = withParameter(path, `index=${index}&wait=60s`);
        // Streams, xDS, DNS, alerts, replication and configured watches all ask in this way.
        const inner = await agent.agent.route.query({ ...request, read: READ_NOW });
        const read = { ...READ_NOW, index: inner.index, waitMs: 60_000 };
        const own = [agent.agent.route.query({ ...request, read }), send("GET", `${blocking}&quiet`)].map(watched);
        readers.push({ effect, path, index, blocking, request, read, own, held: watched(send("GET", blocking)) });
      }
    await agent.settle();
    await write(change);
    for (const { effect, path, index, blocking, request, read, own, held } of readers) {
      const arriving = watched(send("GET", blocking));
      const lateQuiet = watched(send("GET", `${blocking}&quiet`));
      const hasMoved = Number((await send("GET", path)).header("x-consul-index")) > index;
      await agent.settle();
      const seen = held.isOver ? "wakes" : arriving.isOver ? "raises" : hasMoved ? "shows" : "none";
      assert.deepEqual([seen, hasMoved], [effect, effect !== "none"], path);
      assert.ok(!own.some(({ isOver }) => isOver), `${path} woke a reader of ours`);
      // Some lookups have always had the index of their table.
      const inner = await agent.agent.route.query({ ...request, read: READ_NOW });
      assert.equal(lateQuiet.isOver, inner.index > read.index, `${path} with ?quiet`);
    }
  });

test("every rule for an index belongs to a query, and has a case", async (t) => {
  const world = await start();
  t.after(() => world.agent.stop());
  const tried = new Set<string>();
  for (const [, , { wakes = [], raises = [], shows = [] }] of CASES)
    for (const path of [...wakes, ...raises, ...shows]) tried.add((await traced(world, path)).request.endpoint.name);
  assert.deepEqual([...tried].sort(), [...CONSUL_INDEXES.keys()].sort());
  for (const name of tried) assert.equal(callableEndpoints.get(name)?.kind, "query");
});

test("the comparison with Consul asks every blocking route", () => {
  const asked = new Set(questions().map(({ method: verb, route }) => `${verb} ${route}`));
  const blocking = routes.filter(isBlocking).map(({ method: verb, path }) => `${verb} ${path}`);
  assert.deepEqual([...asked], blocking);
  for (const path of ["agent/service/*", "event/list", "agent/connect/ca/leaf/*"])
    assert.ok(asked.has(`GET /v1/${path}`));
});

test("the client's watch and a stream of the names of services get nothing for a new address", async (t) => {
  const { agent, write } = await start();
  const over = new AbortController();
  t.after(() => {
    over.abort();
    return agent.stop();
  });
  const asked: string[] = [];
  const { transport } = createClient({
    fetch(url: string, init: RequestInit) {
      asked.push(url);
      return agent.running.fetch(new Request(url, init));
    },
  });
  const answers = watch((options) => transport.read<object>("catalog/services", options), { signal: over.signal });
  const stream = (
    await agent.running.fetch(new Request("http://localhost/v1/watch/catalog/services"))
  ).body!.getReader();
  await Promise.all([answers.next(), stream.read()]);
  const answer = answers.next();
  const event = stream.read();
  const pending = watched(event);
  while (asked.length < 2) await agent.settle();
  await agent.settle();
  await write(CASES[0]![1]);
  assert.equal(pending.isOver, false);
  await write(on("b", { Service: { Service: "cache" } }));
  assert.ok("cache" in (await answer).value!.value);
  assert.match(new TextDecoder().decode((await event).value), /cache/);
  assert.equal(asked.length, 2);
  await stream.cancel();
});

test("a key's deletion can be undone with the index of its read, while other keys change", async (t) => {
  const { agent, send, write } = await start();
  t.after(() => agent.stop());
  const to = (await send("GET", "kv/there")).header("x-consul-index");
  await write(["DELETE", "kv/there"]);
  await write(["PUT", "kv/other", "1"]);
  const cas = (await send("GET", "kv/there")).header("x-consul-index");
  assert.equal((await write(["PUT", `history/undo/kv/there?to=${to}&cas=${cas}`])).json(), true);
});

test("a batch does not send a body again because its index has moved", async (t) => {
  const { agent, send, write } = await start();
  t.after(() => agent.stop());
  const [first] = (await send("GET", "batch?read=catalog/services")).json();
  await write(CASES[0]![1]);
  const [second] = (await send("GET", `batch?read=catalog/services&tag=${first.Tag}`)).json();
  assert.ok(Number(second.Headers["x-consul-index"]) > Number(first.Headers["x-consul-index"]));
  assert.equal(second.Body, undefined);
});

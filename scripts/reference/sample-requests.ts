// A typical request for each route, and the data that it refers to. Lists need rows, or their filters would not run.
import { generateKeyPairSync } from "node:crypto";
import { SignJWT } from "jose";
import type { RouteRow } from "../../src/http/route-table.ts";
import type { TestAgent, TestBody } from "../../test/support/agent.ts";

/** One request. A label says which use of the route it stands for. */
export interface Sample {
  target: string;
  body?: TestBody;
  label?: string;
}

/** What requests can refer to. */
export interface Fixtures {
  /** The value for each kind of path argument. The default is "web". */
  ids: Record<string, string>;
  snapshot: Uint8Array;
}

const TOKEN = "00000000-1111-2222-3333-444444444444";
export const HEADERS: Record<string, string> = { "X-Consul-Token": TOKEN };
export const SETTINGS: Record<string, unknown> = {
  acl: { enabled: true, default_policy: "deny", tokens: { initial_management: TOKEN, agent: TOKEN } },
};

const QUERY = { Name: "web", Service: { Service: "web" }, Token: TOKEN };
const ENTRY = { Kind: "service-defaults", Name: "web" };
const INTENTION = { SourceName: "api", DestinationName: "web", Action: "allow" };
const KEY = { Key: btoa("0123456789abcdef") };
const COORDINATE = { Node: "n1", Coord: { Vec: [0, 0, 0, 0, 0, 0, 0, 0], Error: 1, Adjustment: 0, Height: 1 } };
const ISSUER = generateKeyPairSync("ec", { namedCurve: "P-256" });
const METHOD = {
  Name: "web",
  Type: "jwt",
  Config: {
    JWTValidationPubKeys: [ISSUER.publicKey.export({ type: "spki", format: "pem" })],
    JWTSupportedAlgs: ["ES256"],
  },
};
const RULE = { AuthMethod: "web", BindType: "service", BindName: "web" };
/** The auth method `web` accepts it. */
export const JWT: string = await new SignJWT({})
  .setProtectedHeader({ alg: "ES256" })
  .setIssuedAt()
  .setExpirationTime("100y")
  .sign(ISSUER.privateKey);

/** Creates one of everything. */
export async function populate(server: Pick<TestAgent, "fetch" | "advance">): Promise<Fixtures> {
  const create = async (path: string, body: TestBody, method = "PUT"): Promise<string> => {
    const reply = await server.fetch(method, `/v1/${path}`, body, HEADERS);
    if (reply.status !== 200) throw new Error(`${method} ${path}: ${reply.text}`);
    return reply.text.startsWith("{") ? (reply.json().ID ?? reply.json().AccessorID) : "";
  };
  await server.advance(2000);
  await create("agent/service/register", { Name: "web", Port: 80, Connect: { Native: true }, Check: { TTL: "1h" } });
  await create("agent/service/register", { Name: "ingress", Kind: "ingress-gateway", Port: 80 });
  await create("agent/check/register", { Name: "disk", TTL: "1h" });
  await create("kv/web", "x");
  await create("event/fire/web", "x");
  await create("acl/auth-method", METHOD);
  await create("config", ENTRY);
  await create("config", {
    Kind: "ingress-gateway",
    Name: "ingress",
    Listeners: [{ Port: 80, Protocol: "tcp", Services: [{ Name: "web" }] }],
  });
  await server.advance(10_000);
  const ids = {
    node: "n1",
    state: "any",
    kind: "default",
    gateway: "ingress",
    check: "service:web",
    entry: "service-defaults/web",
    session: await create("session/create", {}),
    query: await create("query", QUERY, "POST"),
    intention: await create("connect/intentions", INTENTION, "POST"),
    policy: await create("acl/policy", { Name: "web" }),
    role: await create("acl/role", { Name: "web" }),
    token: await create("acl/token", {}),
    rule: await create("acl/binding-rule", RULE),
  };
  await create(`kv/web-lock?acquire=${await create("session/create", { Name: "web", TTL: "24h" })}`, "x");
  return { ids, snapshot: (await server.fetch("GET", "/v1/snapshot", undefined, HEADERS)).bytes };
}

/** Changes to the default request: another path argument, a suffix for the target, or a body. */
type Variant = Omit<Sample, "target"> & { tail?: string; suffix?: string };

const RECURSE: Variant[] = [{}, { label: "`?recurse`", suffix: "?recurse" }];
const checks = (body: TestBody): Variant[] => [
  { label: "service check", body },
  { label: "node check", tail: "disk", body },
];
const ENTRIES: Variant[] = [
  { label: "service entry", body: ENTRY },
  { label: "global entry", tail: "proxy-defaults/global", body: { Kind: "proxy-defaults", Name: "global" } },
];

/** By path, with or without a method in front. */
const VARIANTS: Record<string, Variant[]> = {
  "/v1/agent/maintenance": [{ suffix: "?enable=true" }],
  "/v1/agent/service/maintenance/*": [{ suffix: "?enable=true" }],
  "/v1/catalog/register-url": [
    { body: { Name: "pay", Address: "pay.invalid", Check: { HTTP: "https://pay.invalid", Interval: "1h" } } },
  ],
  "/v1/agent/service/register": [{ body: { Name: "web" } }],
  "/v1/agent/check/register": [
    { label: "service check", body: { Name: "new", TTL: "1h", ServiceID: "web" } },
    { label: "node check", body: { Name: "new", TTL: "1h" } },
  ],
  "/v1/agent/check/deregister/*": checks({}),
  "/v1/agent/check/pass/*": checks({}),
  "/v1/agent/check/warn/*": checks({}),
  "/v1/agent/check/fail/*": checks({}),
  "/v1/agent/check/update/*": checks({ Status: "passing" }),
  "GET /v1/kv/*": RECURSE,
  "DELETE /v1/kv/*": RECURSE,
  "/v1/watch/kv/*": RECURSE,
  "/v1/watch": [{ label: "that of each watch, such as", suffix: "?of=kv/web" }],
  "/v1/batch": [{ label: "that of each read, such as", suffix: "?read=catalog/services" }],
  "/v1/catalog/register": [{ body: { Node: "n2", Address: "10.0.0.2", Service: { Service: "web" } } }],
  "/v1/catalog/deregister": [
    { label: "node", body: { Node: "n1" } },
    { label: "service", body: { Node: "n1", ServiceID: "web" } },
  ],
  "/v1/txn": [
    { label: "set a key", body: [{ KV: { Verb: "set", Key: "web" } }] },
    { label: "get a key", body: [{ KV: { Verb: "get", Key: "web" } }] },
  ],
  "/v1/coordinate/update": [{ body: COORDINATE }],
  "POST /v1/query": [{ body: { ...QUERY, Name: "new" } }],
  "PUT /v1/query/*": [{ body: QUERY }],
  "GET /v1/query/*": [{}, { label: "`/execute`", suffix: "/execute" }],
  "/v1/config": ENTRIES,
  "/v1/config/*": ENTRIES,
  "/v1/operator/raft/peer": [{ suffix: `?id=${TOKEN}` }],
  "PUT /v1/operator/raft/recovery": [{ suffix: `?lead=${TOKEN}&index=1` }],
  "/v1/operator/keyring": [{ body: KEY }],
  "PUT /v1/operator/primary": [{ suffix: "?to=dc1" }],
  "/v1/internal/ui/service-topology/*": [{ suffix: "?kind=" }],
  "/v1/internal/ui/exported-services": [{ suffix: "?peer=east" }],
  "/v1/internal/service-virtual-ip": [{ body: { Service: "web", ManualVIPs: ["10.0.0.9"] } }],
  "/v1/internal/acl/authorize": [{ body: [{ Resource: "key", Segment: "web", Access: "read" }] }],
  "/v1/internal/ui/acl-preview": [{ body: { Kind: "policy", Rules: 'acl = "read"' } }],
  "/v3/discovery:endpoints": [{ body: { resource_names: ["web"] } }],
  "/v1/acl/login": [{ body: { AuthMethod: "web", BearerToken: JWT } }],
  "/v1/acl/auth-method": [{ body: METHOD }],
  "/v1/acl/auth-method/*": [{ body: METHOD }],
  "/v1/acl/binding-rule": [{ body: RULE }],
  "/v1/acl/binding-rule/*": [{ body: RULE }],
  "/v1/acl/policy": [{ body: { Name: "new" } }],
  "/v1/acl/policy/*": [{ body: { Name: "web" } }],
  "/v1/acl/role": [{ body: { Name: "new" } }],
  "/v1/acl/role/*": [{ body: { Name: "web" } }],
  "/v1/acl/explain": [{ body: [] }, { label: "`?accessor`", suffix: `?accessor=${TOKEN}`, body: [] }],
  "/v1/agent/connect/authorize": [
    { body: { Target: "web", ClientCertURI: "spiffe://x.consul/ns/default/dc/dc1/svc/api" } },
  ],
  "PUT /v1/connect/ca/configuration": [{ body: { Provider: "consul", Config: {} } }],
  "/v1/connect/intentions": [{ body: { ...INTENTION, SourceName: "new" } }],
  "/v1/history/undo/kv/*": [{ tail: "missing", suffix: "?to=0s&cas=1" }],
  "/v1/history/undo/restore": [{ suffix: "?of=1&cas=1" }],
  "/v1/connect/intentions/*": [{ body: INTENTION }],
  "/v1/connect/intentions/match": [{ suffix: "?by=destination&name=web" }],
  "/v1/connect/intentions/check": [{ suffix: "?source=api&destination=web" }],
  "/v1/connect/intentions/exact": [{ suffix: "?source=api&destination=web", body: { Action: "allow" } }],
};

/** The requests that show a route's permissions. */
export function samplesOf({ method, path, tail: kind = "" }: RouteRow, { ids, snapshot }: Fixtures): Sample[] {
  if (method === "PUT" && path.startsWith("/v1/snapshot")) return [{ target: path, body: snapshot }];
  const variants = VARIANTS[`${method} ${path}`] ?? VARIANTS[path] ?? [{}];
  const argument = path.endsWith("/name/*") ? "web" : (ids[kind] ?? "web");
  return variants.map(({ tail = argument, suffix = "", body = {}, ...rest }) => ({
    ...rest,
    target: path.replace("*", tail) + suffix,
    body: method === "GET" ? undefined : body,
  }));
}

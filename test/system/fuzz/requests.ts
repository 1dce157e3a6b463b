// Generates requests for every API route, with its parameters and with variations of valid bodies.
import { routes } from "../../../scripts/whole-api.ts";
import type { Random } from "../../../src/util/random.ts";
import { jsonLike, NAMES, ODD_TEXTS, pick, text } from "./values.ts";

/** A request as plain data, so that it can be printed and sent again. */
export interface Request {
  method: string;
  target: string;
  body?: string;
  headers?: Record<string, string>;
}

const UUID = "22222222-2222-2222-2222-222222222222";
export const check: object = {
  CheckID: "c1",
  Name: "c",
  Notes: "n",
  Status: "passing",
  TTL: "30s",
  ServiceID: "web",
  DeregisterCriticalServiceAfter: "90m",
  SuccessBeforePassing: 1,
  FailuresBeforeCritical: 2,
};
export const probe: object = {
  Name: "p",
  HTTP: "http://127.0.0.1:1/",
  Method: "GET",
  Header: { "X-A": ["b"] },
  Body: "b",
  Interval: "10s",
  Timeout: "1s",
  TLSSkipVerify: true,
  OutputMaxSize: 100,
};
const upstream = { DestinationName: "db", LocalBindPort: 9191, DestinationType: "service", Config: { a: 1 } };
const proxy = {
  DestinationServiceName: "web",
  DestinationServiceID: "web",
  LocalServiceAddress: "127.0.0.1",
  LocalServicePort: 9090,
  Mode: "direct",
  Config: { protocol: "http", limit: 1 },
  Upstreams: [upstream],
  MeshGateway: { Mode: "local" },
  Expose: { Checks: true, Paths: [{ Path: "/x", LocalPathPort: 1, ListenerPort: 2, Protocol: "http" }] },
};
export const service: object = {
  ID: "web-1",
  Name: "web",
  Tags: ["v1", "a"],
  Port: 80,
  Address: "10.0.0.9",
  Meta: { version: "2" },
  Weights: { Passing: 5, Warning: 2 },
  TaggedAddresses: { lan: { Address: "10.0.0.9", Port: 80 }, wan: { Address: "198.51.100.9", Port: 8000 } },
  EnableTagOverride: true,
  Locality: { Region: "eu", Zone: "a" },
};
const ported = { ...service, Port: undefined, Ports: [{ Name: "http", Port: 80, Default: true }] };
const catalogService = { ...service, Service: "web", Name: undefined, Proxy: {}, Connect: { Native: false } };
const catalogCheck = {
  Node: "n2",
  CheckID: "s1",
  Name: "c",
  Status: "critical",
  ServiceID: "web-1",
  Output: "down",
  Definition: { TCP: "127.0.0.1:1", Interval: "10s", Timeout: "1s", DeregisterCriticalServiceAfter: "1m" },
  Interval: "10s",
  Type: "tcp",
};
const node = {
  ID: UUID,
  Node: "n2",
  Address: "10.1.1.1",
  TaggedAddresses: { lan: "10.1.1.1", wan: "198.51.100.1" },
  Datacenter: "dc1",
};
const registration = { ...node, NodeMeta: { rack: "r1" }, SkipNodeUpdate: false };
const query = {
  Name: "q1",
  Session: "",
  Service: {
    Service: "web",
    Failover: { NearestN: 1, Datacenters: ["dc2"], Targets: [{ Datacenter: "dc2" }] },
    OnlyPassing: false,
    IgnoreCheckIDs: ["c1"],
    Near: "_agent",
    Tags: ["v1", "!b"],
    NodeMeta: { rack: "r1" },
    ServiceMeta: { version: "2" },
    Connect: false,
  },
  DNS: { TTL: "10s" },
};
const template = {
  Name: "we",
  Template: { Type: "name_prefix_match", Regexp: "^we(.*)$", RemoveEmptyTags: true },
  Service: { Service: "${name.full}", Tags: ["${match(1)}", "${name.suffix}"] },
};
const configEntries = [
  {
    Kind: "service-defaults",
    Name: "web",
    Protocol: "http",
    MeshGateway: { Mode: "local" },
    UpstreamConfig: {
      Defaults: { ConnectTimeoutMs: 5, Limits: { MaxConnections: 3 }, PassiveHealthCheck: { Interval: "10s" } },
      Overrides: [{ Name: "db", Protocol: "tcp" }],
    },
    RateLimits: { InstanceLevel: { RequestsPerSecond: 3, Routes: [{ PathExact: "/", RequestsPerSecond: 3 }] } },
    EnvoyExtensions: [{ Name: "builtin/lua", Required: true, Arguments: { Script: "x" } }],
    Meta: { a: "b" },
  },
  {
    Kind: "proxy-defaults",
    Name: "global",
    Config: { protocol: "http", a: { b: [1] } },
    AccessLogs: { Enabled: true },
  },
  {
    Kind: "service-router",
    Name: "web",
    Routes: [
      {
        Match: { HTTP: { PathRegex: "/a.*", Header: [{ Name: "x", Exact: "1" }], Methods: ["GET"] } },
        Destination: { Service: "db", RequestTimeout: "1s", NumRetries: 3, RetryOnStatusCodes: [503] },
      },
    ],
  },
  { Kind: "service-splitter", Name: "web", Splits: [{ Weight: 50 }, { Weight: 50, Service: "db" }] },
  {
    Kind: "service-resolver",
    Name: "web",
    DefaultSubset: "v1",
    Subsets: { v1: { Filter: "Service.Meta.version == v1", OnlyPassing: true } },
    Failover: { "*": { Service: "db", Targets: [{ Service: "db" }] } },
    ConnectTimeout: "10s",
    LoadBalancer: { Policy: "ring_hash", HashPolicies: [{ Field: "header", FieldValue: "x" }] },
  },
  {
    Kind: "ingress-gateway",
    Name: "in",
    Listeners: [{ Port: 80, Protocol: "http", Services: [{ Name: "web", Hosts: ["a.example"] }] }],
  },
  { Kind: "terminating-gateway", Name: "out", Services: [{ Name: "db", CAFile: "x", SNI: "s" }] },
  {
    Kind: "service-intentions",
    Name: "web",
    Sources: [
      { Name: "db", Action: "allow", Description: "d" },
      { Name: "*", Permissions: [{ Action: "deny", HTTP: { PathPrefix: "/a", Methods: ["GET"] } }] },
    ],
  },
  { Kind: "mesh", TransparentProxy: { MeshDestinationsOnly: true }, TLS: { Incoming: { TLSMinVersion: "TLSv1_2" } } },
  { Kind: "exported-services", Name: "default", Services: [{ Name: "web", Consumers: [{ Peer: "p" }] }] },
  { Kind: "api-gateway", Name: "gw", Listeners: [{ Name: "l", Port: 80, Protocol: "http", Hostname: "*.example" }] },
  {
    Kind: "http-route",
    Name: "r",
    Parents: [{ Kind: "api-gateway", Name: "gw", SectionName: "l" }],
    Rules: [{ Matches: [{ Path: { Match: "prefix", Value: "/" } }], Services: [{ Name: "web", Weight: 1 }] }],
  },
  { Kind: "tcp-route", Name: "r", Parents: [{ Kind: "api-gateway", Name: "gw" }], Services: [{ Name: "web" }] },
  {
    Kind: "jwt-provider",
    Name: "j",
    JSONWebKeySet: { Local: { JWKS: "e30=" } },
    Issuer: "i",
    Locations: [{ Header: { Name: "a", ValuePrefix: "b" } }],
    CacheConfig: { Size: 3 },
  },
];
const kv = (Verb: string, more: object = {}): object => ({ KV: { Verb, Key: "a", Value: "eA==", Flags: 1, ...more } });
const operations = [
  kv("set"),
  kv("cas", { Index: 1 }),
  kv("get"),
  kv("get-tree"),
  kv("delete-tree"),
  kv("lock", { Session: UUID }),
  kv("check-not-exists"),
  { Node: { Verb: "set", Node: { ...node, Meta: { a: "b" } } } },
  { Node: { Verb: "delete", Node: { Node: "n2" } } },
  { Service: { Verb: "set", Node: "n2", Service: catalogService } },
  { Service: { Verb: "get", Node: "n2", Service: { ID: "web-1", Service: "web" } } },
  { Check: { Verb: "set", Check: catalogCheck } },
  { Check: { Verb: "delete-cas", Check: { Node: "n2", CheckID: "s1", ModifyIndex: 3 } } },
];

/** Bodies that each route takes. */
const BODIES: Record<string, readonly unknown[]> = {
  "PUT /v1/agent/service/register": [
    service,
    ported,
    { ...service, Check: check, Checks: [probe] },
    { ...service, Connect: { SidecarService: { Proxy: proxy, Port: 21000 } } },
    { Name: "web-proxy", Kind: "connect-proxy", Port: 1, Proxy: proxy },
    { Name: "gate", Kind: "mesh-gateway", Port: 1 },
  ],
  "PUT /v1/agent/check/register": [
    check,
    probe,
    { ...probe, HTTP: undefined, TCP: "127.0.0.1:1" },
    { Name: "alias", AliasService: "web", AliasNode: "" },
    { Name: "x", ScriptArgs: ["true"], Interval: "10s" },
  ],
  "PUT /v1/agent/check/update/*": [{ Status: "warning", Output: "o" }],
  "PUT /v1/agent/token/*": [{ Token: "t" }],
  "PUT /v1/catalog/register": [
    registration,
    { ...registration, Service: catalogService },
    { ...registration, Service: { ...catalogService, Kind: "connect-proxy", Proxy: proxy } },
    { ...registration, Service: catalogService, Check: catalogCheck, Checks: [{ ...catalogCheck, CheckID: "s2" }] },
  ],
  "PUT /v1/catalog/deregister": [
    { Node: "n2", ServiceID: "web-1" },
    { Node: "n2", CheckID: "s1" },
    { Node: "n2", Datacenter: "dc1" },
  ],
  "PUT /v1/config": configEntries,
  "PUT /v1/coordinate/update": [
    { Node: "n2", Segment: "", Coord: { Vec: [0, 0, 0, 0, 0, 0, 0, 0], Error: 1.5, Adjustment: 0, Height: 1e-5 } },
  ],
  "PUT /v1/operator/autopilot/configuration": [
    { CleanupDeadServers: true, LastContactThreshold: "300ms", MaxTrailingLogs: 100, ServerStabilizationTime: "5s" },
  ],
  "POST /v1/operator/keyring": [{ Key: "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=" }],
  "POST /v1/query": [query, template],
  "PUT /v1/query/*": [query, template],
  "PUT /v1/session/create": [
    { Name: "s", Node: "n1", TTL: "30s", Behavior: "delete", LockDelay: "5s", NodeChecks: ["serfHealth"] },
    { LockDelay: 15, Checks: ["serfHealth"], ServiceChecks: [{ ID: "c1" }] },
  ],
};

/** Typical values for each parameter. Arbitrary text is also used. */
const VALUES: Record<string, readonly string[]> = {
  index: ["0", "1", "5", "99999999", "18446744073709551615", "-1"],
  wait: ["1s", "0", "10m", "-1s", "1"],
  cas: ["0", "1", "7", "18446744073709551615"],
  flags: ["1", "18446744073709551615", "18446744073709551616"],
  filter: [
    "Node == n1",
    'ServiceMeta.version == "2"',
    "Service.Meta.version != 2",
    '"v1" in ServiceTags',
    'Node matches "n.*"',
    "Meta is not empty",
    "not (Port > 3) or Status == passing",
    'Meta["a b"] contains x',
    "any Checks as c { c.Status == critical }",
    "ID == `x`",
    "((((((((Node == a))))))))",
  ],
  "node-meta": ["rack:r1", "rack", ":", "rack:"],
  near: ["_agent", "_ip", "n1", "n2"],
  tag: ["v1", "a"],
  passing: ["", "true", "1", "maybe"],
  enable: ["true", "false"],
  format: ["text", "json", "prometheus"],
  limit: ["0", "1", "-1", "99999999999"],
  max_stale: ["10s", "-1"],
  dc: ["dc1", "dc2", ""],
  separator: ["/", "b", ""],
  "relay-factor": ["0", "5", "6"],
};
const EVERYWHERE = ["dc", "pretty", "pretty", "token", "ns"];
/** Accept-Encoding is left out, because compression runs in real time and not on the virtual clock. */
const HEADERS = ["X-Forwarded-For", "Accept", "X-Consul-Token", "Content-Type", "Origin", "Host"];
/** These routes stop the agent, or compress on other threads in real time. */
const LEFT_OUT = new Set([
  "PUT /v1/agent/leave",
  "DELETE /v1/operator/raft/peer",
  "GET /v1/snapshot",
  "PUT /v1/snapshot",
  "PUT /v1/snapshot/restore",
]);
/** Unavailable features refuse every request in the same way, so they are skipped. */
const isThere = (path: string): boolean => !/^\/v1\/(?:acl|connect|peering|internal\/acl)/.test(path);
const rows = routes.filter(({ method, path }) => isThere(path) && !LEFT_OUT.has(`${method} ${path}`));

/** Routes that process their input. */
const taking = rows.filter(
  ({ method, path }) =>
    `${method} ${path}` in BODIES || /^\/v1\/(?:kv|txn|health|catalog|query|internal\/ui)/.test(path),
);

/** Half a surrogate pair cannot be sent. */
const encoded = (value: string): string => encodeURIComponent(value.toWellFormed());

function parameter(random: Random, name: string): string {
  if (random.below(6) === 0) return name;
  const value = random.below(4) > 0 ? pick(random, VALUES[name] ?? NAMES) : text(random);
  return `${name}=${random.below(10) === 0 ? value.toWellFormed().replaceAll(/[\s#]/g, "+") : encoded(value)}`;
}

function tail(random: Random, ids: readonly string[]): string {
  const name = ids.length > 0 && random.below(3) === 0 ? pick(random, ids) : text(random);
  const written =
    random.below(10) === 0 ? pick(random, ["%", "%C3", "%ff", "%2F..%2F", "%00", "%e2%80%a8"]) : encoded(name);
  return random.below(12) === 0 ? `${written}/${encoded(text(random))}` : written;
}

/** Generates a random request. @param ids the ids of sessions and queries created earlier */
export function request(random: Random, ids: readonly string[]): Request {
  const row = pick(random, random.below(3) === 0 ? rows : taking);
  const name = `${row.method} ${row.path}`;
  let target = row.path.endsWith("/*") ? row.path.slice(0, -1) + tail(random, ids) : row.path;
  if (name.endsWith("/execute")) target += "/execute";
  if (row.path === "/v1/query/*" && row.method === "GET") target += pick(random, ["", "/execute", "/explain"]);
  if (row.path === "/v1/config/*")
    target = `/v1/config/${pick(random, configEntries).Kind}${pick(random, ["", "/web", "/global", "/%20"])}`;
  const names = [...row.params, ...EVERYWHERE];
  const params = Array.from({ length: random.below(3) + random.below(2) }, () =>
    parameter(random, pick(random, random.below(8) === 0 ? names : row.params.length === 0 ? ["pretty"] : row.params)),
  );
  if (params.length > 0) target += `?${params.join("&")}`;
  const made: Request = { method: row.method, target };
  const bodies =
    name === "PUT /v1/txn"
      ? [Array.from({ length: 1 + random.below(4) }, () => pick(random, operations))]
      : BODIES[name];
  if (bodies !== undefined) made.body = jsonLike(random, pick(random, bodies));
  else if (row.method !== "GET") made.body = text(random).toWellFormed();
  if (random.below(12) === 0)
    made.headers = {
      [pick(random, HEADERS)]: pick(random, [
        "gzip",
        "text/plain",
        "application/json",
        "10.0.0.1, x",
        "*/*",
        ...ODD_TEXTS,
      ]),
    };
  return made;
}

import assert from "node:assert/strict";
import { test } from "node:test";
import type { PrepareContext } from "../../../src/endpoint/endpoint.ts";
import {
  configEntryDelete,
  configEntrySet,
  configEntryShape,
  filteredEntryList,
  readConfigEntry,
} from "../../../src/features/mesh/endpoints/config-entry.ts";
import { entriesBatch } from "../../../src/replicator/config-entries.ts";
import { StateStore } from "../../../src/state/store.ts";
import { CONFIG_ENTRY_KINDS } from "../../../src/types/config-entry-kinds.ts";
import { OperationalError } from "../../../src/types/error.ts";
import type { ConfigEntry, ConfigEntryInput, Uint64 } from "../../../src/types/records.ts";

/** A store and the endpoints on it, without a log between them. */
class Entries {
  readonly state = new StateStore();
  #index = 10;

  #context(): PrepareContext {
    return { state: this.state } as unknown as PrepareContext;
  }

  set(value: unknown, cas: Uint64 | null = null): boolean {
    const prepared = configEntrySet.prepare(this.#context(), { entry: readConfigEntry(value), cas });
    assert.ok("command" in prepared);
    return prepared.reply(this.state.apply(++this.#index, prepared.command).result);
  }

  remove(kind: string, name: string, cas: Uint64 | null = null): boolean {
    const prepared = configEntryDelete.prepare(this.#context(), { kind, name, cas });
    assert.ok("command" in prepared);
    return prepared.reply(this.state.apply(++this.#index, prepared.command).result);
  }

  get(kind: string, name: string): ConfigEntry {
    const { value } = this.state.configEntry(kind, name);
    assert.ok(value !== null, `${kind}/${name} is there`);
    return value;
  }
}

const plain = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

const message = (run: () => unknown): string => {
  try {
    run();
  } catch (error) {
    assert.ok(error instanceof Error);
    return error.message;
  }
  return "accepted";
};

// ------------------------------------------------------------------------------------------------- form

const forms: readonly { name: string; given: unknown; kept: ConfigEntryInput }[] = [
  {
    name: "minimal service defaults",
    given: { Kind: "service-defaults", Name: "web", Protocol: "HTTP" },
    kept: {
      Kind: "service-defaults",
      Name: "web",
      Protocol: "http",
      TransparentProxy: {},
      MeshGateway: {},
      Expose: {},
    },
  },
  {
    name: "snake case, numbers as strings, an object in place of a list, and HCL's lists of one",
    given: {
      kind: "service-defaults",
      name: "web",
      local_connect_timeout_ms: "500",
      transparent_proxy: [{ outbound_listener_port: 22, dialed_directly: "true" }],
      expose: { checks: 1, paths: { path: "/m", listener_port: "1" } },
      upstream_config: {
        overrides: [{ name: "db", protocol: "TCP", connect_timeout_ms: 5, limits: { max_connections: 0 } }],
      },
    },
    kept: {
      Kind: "service-defaults",
      Name: "web",
      Protocol: "",
      TransparentProxy: { OutboundListenerPort: 22, DialedDirectly: true },
      MeshGateway: {},
      Expose: { Checks: true, Paths: [{ ListenerPort: 1, Path: "/m" }] },
      UpstreamConfig: {
        Overrides: [
          {
            Name: "db",
            Peer: "",
            Protocol: "tcp",
            ConnectTimeoutMs: 5,
            Limits: { MaxConnections: 0 },
            MeshGateway: {},
          },
        ],
      },
      LocalConnectTimeoutMs: 500,
    },
  },
  {
    name: "proxy defaults keep Config as written",
    given: { Kind: "proxy-defaults", Name: "global", Config: { local_connect_timeout_ms: 1000, Nested: { a: [1] } } },
    kept: {
      Kind: "proxy-defaults",
      Name: "global",
      Config: { local_connect_timeout_ms: 1000, Nested: { a: [1] } },
      TransparentProxy: {},
      MeshGateway: {},
      Expose: {},
      AccessLogs: {},
    },
  },
  {
    name: "durations are strings in routes, and nanoseconds in health checks",
    given: {
      Kind: "service-router",
      Name: "web",
      Routes: [{ Destination: { RequestTimeout: "90s", IdleTimeout: 5e9, NumRetries: 3 } }],
    },
    kept: {
      Kind: "service-router",
      Name: "web",
      Routes: [{ Destination: { RequestTimeout: "1m30s", IdleTimeout: "5s", NumRetries: 3 } }],
    },
  },
  {
    name: "empty lists and maps, indexes and the hash are dropped",
    given: { Kind: "service-resolver", Name: "web", Subsets: {}, Meta: {}, CreateIndex: 5, ModifyIndex: 6, Hash: 7 },
    kept: { Kind: "service-resolver", Name: "web" },
  },
];

for (const { name, given, kept } of forms) {
  test(`a config entry is decoded correctly (${name})`, () => {
    assert.deepEqual(plain(readConfigEntry(given)), kept);
  });
}

test("config entry decoding treats keys such as __proto__ as ordinary keys", () => {
  const given = JSON.parse(
    '{"Kind":"proxy-defaults","Name":"global","Config":{"__proto__":{"x":1}},"Meta":{"constructor":"a"}}',
  ) as unknown;
  const entry = readConfigEntry(given);
  assert.deepEqual(Object.keys(entry["Config"] as object), ["__proto__"]);
  assert.deepEqual(Object.keys(entry["Meta"] as object), ["constructor"]);
  assert.equal(({} as Record<string, unknown>)["x"], undefined);
});

const badForms: readonly [string, unknown, string][] = [
  ["no kind", {}, "Payload does not contain a kind/Kind key at the top level"],
  ["a kind that is not a string", { Kind: 5 }, "Kind value in payload is not a string"],
  ["an unknown kind", { Kind: "odd", Name: "x" }, "invalid config entry kind: odd"],
  ["a kind of Consul Enterprise", { Kind: "sameness-group", Name: "x" }, "invalid config entry kind: sameness-group"],
  [
    "an unknown field",
    { Kind: "service-defaults", Name: "web", Nope: 1 },
    '1 error occurred:\n\t* invalid config key "Nope"\n\n',
  ],
  [
    "unknown nested fields with a namespace",
    { Kind: "service-defaults", Name: "web", MeshGateway: { Nope: 1 }, Namespace: "x" },
    '2 errors occurred:\n\t* invalid config key "Namespace", namespaces are a consul enterprise feature\n\t* invalid config key "MeshGateway.Nope"\n\n',
  ],
  [
    "a wrong type",
    { Kind: "service-defaults", Name: "web", MaxInboundConnections: { a: 1 } },
    "1 error(s) decoding:\n\n* 'MaxInboundConnections' expected type 'int', got unconvertible type 'map'",
  ],
  [
    "a word in place of a number",
    { Kind: "service-defaults", Name: "web", MaxInboundConnections: "many" },
    "1 error(s) decoding:\n\n* 'MaxInboundConnections' expected type 'int', got unconvertible type 'string'",
  ],
  ["a list", [], "json: cannot unmarshal array into value of type object"],
];

for (const [name, given, wanted] of badForms) {
  test(`decoding a config entry: ${name} is refused`, () => {
    assert.equal(
      message(() => readConfigEntry(given)),
      wanted,
    );
  });
}

test("every kind of config entry has a schema, and shows its kind and name", () => {
  for (const kind of CONFIG_ENTRY_KINDS) {
    const entry = readConfigEntry({ Kind: kind, Name: "n" });
    assert.deepEqual([entry.Kind, entry.Name], [kind, "n"]);
  }
  assert.ok(CONFIG_ENTRY_KINDS.length >= 17, "no released kind may go");
});

// ------------------------------------------------------------------------------------------------- rules

const rules: readonly [string, unknown, RegExp | true][] = [
  ["a name is needed", { Kind: "service-defaults" }, /^Name is required$/],
  [
    "proxy defaults must be named global",
    { Kind: "proxy-defaults", Name: "other" },
    /^invalid name \("other"\), only "global" is supported$/,
  ],
  ["proxy defaults may omit the name", { Kind: "proxy-defaults" }, true],
  [
    "the mesh entry must be named mesh",
    { Kind: "mesh", Name: "other" },
    /^invalid name \("other"\), only "mesh" is supported$/,
  ],
  ["the mesh entry may omit the name", { Kind: "mesh", TransparentProxy: { MeshDestinationsOnly: true } }, true],
  [
    "only the gateway controller writes bindings",
    { Kind: "bound-api-gateway", Name: "g" },
    /only writable by controller/,
  ],
  ["service defaults cannot have a wildcard name", { Kind: "service-defaults", Name: "*" }, /not a wildcard/],
  [
    "a meta value has a maximum length",
    { Kind: "service-defaults", Name: "w", Meta: { a: "x".repeat(513) } },
    /Meta value for key "a" exceeds/,
  ],
  [
    "meta has at most 64 keys",
    {
      Kind: "service-defaults",
      Name: "w",
      Meta: Object.fromEntries(Array.from({ length: 65 }, (_, i) => [`k${i}`, ""])),
    },
    /Meta exceeds maximum element count 64/,
  ],
  [
    "the connection balance must be a known one",
    { Kind: "service-defaults", Name: "w", BalanceInboundConnections: "even" },
    /balance_inbound_connections: even/,
  ],
  [
    "an override has a name",
    { Kind: "service-defaults", Name: "w", UpstreamConfig: { Overrides: [{}] } },
    /Name is required/,
  ],
  [
    "upstream defaults have no name",
    { Kind: "service-defaults", Name: "w", UpstreamConfig: { Defaults: { Name: "x" } } },
    /Name must be empty/,
  ],
  [
    "a destination has addresses and a port",
    { Kind: "service-defaults", Name: "w", Destination: {} },
    /at least one valid address[^]*Invalid Port number 0/,
  ],
  [
    "a valid destination is accepted",
    { Kind: "service-defaults", Name: "w", Destination: { Addresses: ["a.b"], Port: 443 } },
    true,
  ],
  ["access logs", { Kind: "proxy-defaults", AccessLogs: { Type: "file" } }, /path must be specified/],
  [
    "split weights add up to 100",
    { Kind: "service-splitter", Name: "w", Splits: [{ Weight: 99 }] },
    /sum of all split weights must be 100, not 99/,
  ],
  [
    "splits have distinct targets",
    { Kind: "service-splitter", Name: "w", Splits: [{ Weight: 50 }, { Weight: 50, Service: "w" }] },
    /more than once/,
  ],
  [
    "a redirect has no failover",
    { Kind: "service-resolver", Name: "w", Redirect: { Service: "x" }, Failover: { "*": { Service: "y" } } },
    /Redirect and Failover cannot both be set/,
  ],
  ["the default subset exists", { Kind: "service-resolver", Name: "w", DefaultSubset: "v1" }, /not a valid subset/],
  ["a failover needs a target", { Kind: "service-resolver", Name: "w", Failover: { "*": {} } }, /one of Service/],
  [
    "a path begins with a slash",
    { Kind: "service-router", Name: "w", Routes: [{ Match: { HTTP: { PathExact: "x" } } }] },
    /doesn't start with '\/'/,
  ],
  [
    "a route matches at most one kind of path",
    { Kind: "service-router", Name: "w", Routes: [{ Match: { HTTP: { PathExact: "/x", PathPrefix: "/x" } } }] },
    /at most one/,
  ],
  ["intentions have a source", { Kind: "service-intentions", Name: "w" }, /At least one source is required/],
  [
    "an intention's source needs an action",
    { Kind: "service-intentions", Name: "w", Sources: [{ Name: "a" }] },
    /Action must be set to 'allow' or 'deny'/,
  ],
  [
    "an intention's source appears only once",
    {
      Kind: "service-intentions",
      Name: "w",
      Sources: [
        { Name: "a", Action: "allow" },
        { Name: "a", Action: "deny" },
      ],
    },
    /more than once/,
  ],
  [
    "a partial wildcard is refused",
    { Kind: "service-intentions", Name: "w*", Sources: [{ Name: "a", Action: "allow" }] },
    /partial values/,
  ],
  [
    "tcp listeners have one service",
    { Kind: "ingress-gateway", Name: "g", Listeners: [{ Port: 1, Services: [{ Name: "a" }, { Name: "b" }] }] },
    /L7 protocols/,
  ],
  [
    "listeners have distinct ports",
    {
      Kind: "ingress-gateway",
      Name: "g",
      Listeners: [
        { Port: 1, Services: [{ Name: "a" }] },
        { Port: 1, Services: [{ Name: "b" }] },
      ],
    },
    /declared on two listeners/,
  ],
  ["linked services have names", { Kind: "terminating-gateway", Name: "g", Services: [{}] }, /cannot be blank/],
  [
    "a certificate comes with its key",
    { Kind: "terminating-gateway", Name: "g", Services: [{ Name: "a", CertFile: "c" }] },
    /TLS origination/,
  ],
  ["exports have the default name", { Kind: "exported-services", Name: "x" }, /Name must be "default"/],
  [
    "valid exports are accepted",
    { Kind: "exported-services", Name: "default", Services: [{ Name: "a", Consumers: [{ PeerName: "p" }] }] },
    true,
  ],
  [
    "listeners need a valid port and protocol",
    { Kind: "api-gateway", Name: "g", Listeners: [{ Name: "a", Port: 70000, Protocol: "udp" }] },
    /not in the range[^]*unsupported listener protocol/,
  ],
  [
    "a route's parent must be of a supported kind",
    { Kind: "tcp-route", Name: "r", Parents: [{ Kind: "x", Name: "g" }] },
    /unsupported parent kind/,
  ],
  [
    "an inline certificate and its key must be PEM",
    { Kind: "inline-certificate", Name: "c", Certificate: "x", PrivateKey: "y" },
    /private key PEM[^]*certificate PEM/,
  ],
  [
    "a file-system certificate is accepted",
    { Kind: "file-system-certificate", Name: "c", Certificate: "/c", PrivateKey: "/k" },
    true,
  ],
  ["a JWT provider needs a key set", { Kind: "jwt-provider", Name: "j" }, /JSONWebKeySet is required/],
  [
    "a JWT provider has exactly one source of keys",
    { Kind: "jwt-provider", Name: "j", JSONWebKeySet: { Local: { JWKS: "x" }, Remote: { URI: "https://k" } } },
    /exactly one/,
  ],
  [
    "a valid JWT provider is accepted",
    { Kind: "jwt-provider", Name: "j", JSONWebKeySet: { Remote: { URI: "https://k/" } } },
    true,
  ],
];

for (const [name, given, wanted] of rules) {
  test(`config entry validation: ${name}`, () => {
    const said = message(() => new Entries().set(given));
    if (wanted === true) assert.equal(said, "accepted");
    else assert.match(said, wanted);
  });
}

// ------------------------------------------------------------------------------------------------- values

const defaults = (more: object): object => ({ Kind: "service-defaults", Name: "w", ...more });
const proxies = (more: object): object => ({ Kind: "proxy-defaults", ...more });
const upstream = (more: object): object => defaults({ UpstreamConfig: { Defaults: more } });
const override = (more: object): object => defaults({ UpstreamConfig: { Overrides: [{ Name: "a", ...more }] } });
const destination = (more: object): object => ({ Kind: "service-router", Name: "w", Routes: [{ Destination: more }] });
const query = (more: object): object => ({
  Kind: "service-router",
  Name: "w",
  Routes: [{ Match: { HTTP: { QueryParam: [more] } } }],
});
const resolver = (more: object): object => ({ Kind: "service-resolver", Name: "w", ...more });
const subset = (name: string): object => resolver({ Subsets: { [name]: {} } });
const balancer = (more: object): object => resolver({ LoadBalancer: more });
const hashing = (more: object): object => balancer({ Policy: "maglev", HashPolicies: [more] });
const ingress = (more: object): object => ({ Kind: "ingress-gateway", Name: "g", ...more });
const listener = (more: object): object => ({
  Kind: "api-gateway",
  Name: "g",
  Listeners: [{ Name: "a", Port: 1, Protocol: "http", ...more }],
});
const route = (more: object): object => ({ Kind: "http-route", Name: "r", Rules: [more] });
const remoteKeys = (more: object): object => ({
  Kind: "jwt-provider",
  Name: "j",
  JSONWebKeySet: { Remote: { URI: "https://k/", ...more } },
});

/** For each field, a value that has the right type but is invalid, and the expected error. */
const badValues: readonly (readonly [given: object, said: RegExp])[] = [
  [defaults({ Protocol: "udp" }), /\* Protocol must be one of tcp, http, http2, grpc, not "udp"/],
  [proxies({ Config: { protocol: { a: 1 } } }), /Config\.protocol must be a string/],
  [resolver({ Redirect: { Service: "x", Namespace: "x" } }), /invalid config key "Redirect\.Namespace"/],
  [resolver({ Redirect: { Service: "w", ServiceSubset: "v1" } }), /does not have a subset named "v1"/],
  [defaults({ MutualTLSMode: "odd" }), /MutualTLSMode must be one of strict, permissive/],
  [proxies({ MutualTLSMode: "odd" }), /MutualTLSMode must be one of strict, permissive/],
  [defaults({ EnvoyExtensions: [{}] }), /EnvoyExtensions\[0\]\.Name is required/],
  [defaults({ RateLimits: { InstanceLevel: { RequestsPerSecond: -1 } } }), /RequestsPerSecond cannot be negative/],
  [upstream({ Limits: { MaxConnections: -1 } }), /MaxConnections cannot be negative/],
  [upstream({ Limits: { MaxPendingRequests: -1 } }), /MaxPendingRequests cannot be negative/],
  [override({ Limits: { MaxConcurrentRequests: -1 } }), /MaxConcurrentRequests cannot be negative/],
  [upstream({ PassiveHealthCheck: { Interval: "-5s" } }), /Bad .*PassiveHealthCheck\.Interval '-5s', must be >= 0/],
  [override({ PassiveHealthCheck: { BaseEjectionTime: -1 } }), /Bad .*BaseEjectionTime '-1ns', must be >= 0/],
  [upstream({ PassiveHealthCheck: { MaxEjectionPercent: 101 } }), /MaxEjectionPercent must be between 0 and 100/],
  [upstream({ PassiveHealthCheck: { EnforcingConsecutive5xx: 101 } }), /EnforcingConsecutive5xx must be between 0 and/],
  [query({ Name: "a" }), /Route\[0\] QueryParam\[0\] should only contain one of Present, Exact, or Regex/],
  [query({ Name: "a", Exact: "b", Regex: "c" }), /QueryParam\[0\] should only contain one of/],
  [subset("a b"), /Subset "a b" is invalid/],
  [subset("a_b"), /Subset "a_b" is invalid/],
  [subset("a.b"), /Subset "a\.b" is invalid/],
  [subset("-a"), /Subset "-a" is invalid/],
  [subset("a-"), /Subset "a-" is invalid/],
  [subset("V1"), /Subset "V1" is invalid/],
  [subset("é"), /Subset "é" is invalid/],
  [subset("a".repeat(64)), /Subset "a+" is invalid/],
  [subset(""), /Subset defined with empty name/],
  [resolver({ Subsets: { v1: { Filter: "a ==" } } }), /Filter for subset "v1" is not a valid expression: /],
  [resolver({ ConnectTimeout: "-5s" }), /\* Bad ConnectTimeout '-5s', must be >= 0/],
  [resolver({ RequestTimeout: "-5s" }), /\* Bad RequestTimeout '-5s', must be >= 0/],
  [resolver({ PrioritizeByLocality: { Mode: "odd" } }), /PrioritizeByLocality\.Mode must be one of none, failover/],
  [
    balancer({ Policy: "odd" }),
    /LoadBalancer\.Policy must be one of random, round_robin, least_request, ring_hash, maglev/,
  ],
  [balancer({ Policy: "random", RingHashConfig: {} }), /RingHashConfig needs Policy ring_hash, not "random"/],
  [balancer({ LeastRequestConfig: {} }), /LeastRequestConfig needs Policy least_request, not ""/],
  [balancer({ HashPolicies: [{ SourceIP: true }] }), /HashPolicies needs Policy ring_hash or maglev, not ""/],
  [
    hashing({ Field: "odd", FieldValue: "a" }),
    /HashPolicies\[0\]\.Field must be one of header, cookie, query_parameter/,
  ],
  [hashing({ SourceIP: true, Field: "header" }), /either SourceIP, or Field and FieldValue/],
  [hashing({ Field: "header" }), /a policy needs SourceIP, or Field and FieldValue/],
  [hashing({ Field: "header", FieldValue: "a", CookieConfig: {} }), /CookieConfig needs Field cookie/],
  [
    hashing({ Field: "cookie", FieldValue: "a", CookieConfig: { Session: true, TTL: "1s" } }),
    /a session cookie cannot have a TTL/,
  ],
  [ingress({ TLS: { TLSMinVersion: "1.2" } }), /TLS\.TLSMinVersion must be one of TLS_AUTO, TLSv1_0/],
  [
    ingress({ TLS: { TLSMinVersion: "TLSv1_3", TLSMaxVersion: "TLSv1_2" } }),
    /TLSMinVersion TLSv1_3 is above TLSMaxVersion/,
  ],
  [listener({ Protocol: "udp" }), /unsupported listener protocol "udp"/],
  [listener({ TLS: { MaxVersion: "odd" } }), /MaxVersion must be one of TLS_AUTO/],
  [listener({ TLS: { MinVersion: "TLSv1_3", MaxVersion: "TLSv1_1" } }), /listener "a": TLSMinVersion TLSv1_3 is above/],
  [{ Kind: "mesh", TLS: { Incoming: { TLSMinVersion: "odd" } } }, /TLS\.Incoming\.TLSMinVersion must be one of/],
  [
    { Kind: "mesh", TLS: { Outgoing: { TLSMinVersion: "TLSv1_3", TLSMaxVersion: "TLSv1_2" } } },
    /TLS\.Outgoing: TLSMinVersion TLSv1_3 is above TLSMaxVersion TLSv1_2/,
  ],
  [
    { Kind: "mesh", HTTP: { Incoming: { RequestNormalization: { HeadersWithUnderscoresAction: "odd" } } } },
    /HeadersWithUnderscoresAction must be one of ALLOW, REJECT_REQUEST, DROP_HEADER/,
  ],
  [
    { Kind: "mesh", HTTP: { Incoming: { RequestNormalization: { PathWithEscapedSlashesAction: "odd" } } } },
    /PathWithEscapedSlashesAction must be one of/,
  ],
  [route({ Matches: [{ Headers: [{ Match: "odd", Name: "a" }] }] }), /Headers\[0\]\.Match must be one of exact/],
  [route({ Matches: [{ Query: [{ Match: "prefix", Name: "a" }] }] }), /Query\[0\]\.Match must be one of exact/],
  [remoteKeys({ URI: "keys" }), /must be a valid URL/],
  [remoteKeys({ JWKSCluster: { DiscoveryType: "odd" } }), /DiscoveryType must be one of STRICT_DNS/],
];

test("every config entry kind refuses invalid values with an error that names the field", () => {
  for (const [given, said] of badValues)
    assert.match(
      message(() => new Entries().set(given)),
      said,
      JSON.stringify(given),
    );
});

test("unusual config entry values are accepted if Consul accepts them", () => {
  const odd = [
    upstream({ Protocol: "udp" }),
    override({ Protocol: "udp" }),
    defaults({ Mode: "odd" }),
    proxies({ Mode: "odd" }),
    defaults({ MeshGateway: { Mode: "odd" } }),
    proxies({ MeshGateway: { Mode: "odd" } }),
    upstream({ MeshGateway: { Mode: "odd" } }),
    defaults({ TransparentProxy: { OutboundListenerPort: -1 } }),
    proxies({ TransparentProxy: { OutboundListenerPort: 65_536 } }),
    defaults({ Expose: { Paths: [{ Path: "x" }] } }),
    defaults({ Expose: { Paths: [{ Path: "/", Protocol: "tcp" }] } }),
    proxies({ Expose: { Paths: [{ Path: "/", ListenerPort: 70_000 }] } }),
    proxies({ Expose: { Paths: [{ Path: "/", LocalPathPort: -5 }] } }),
    defaults({ MaxInboundConnections: -1 }),
    defaults({ LocalConnectTimeoutMs: -1 }),
    defaults({ LocalRequestTimeoutMs: -1 }),
    upstream({ ConnectTimeoutMs: -1 }),
    destination({ RequestTimeout: "-5s" }),
    destination({ IdleTimeout: -5e9 }),
    ingress({ Listeners: [{ Port: 70_000, Services: [{ Name: "a" }] }] }),
    route({ Filters: { TimeoutFilter: { IdleTimeout: "-1s" } } }),
    route({ Matches: [{ Method: "get" }], Services: [{}] }),
    proxies({ Config: { protocol: "udp" } }),
    proxies({ Config: { protocol: 5 } }),
    resolver({ ConnectTimeout: true, Subsets: { v1: { Filter: "Nope == 1" } } }),
    resolver({ Redirect: { Service: "x", Namespace: "", Partition: "", SamenessGroup: "" } }),
    balancer({ Policy: "ring_hash", RingHashConfig: { MinimumRingSize: 9, MaximumRingSize: 8 } }),
    hashing({ Terminal: true }),
    hashing({ Field: "cookie", FieldValue: "a", CookieConfig: { TTL: "-1s" } }),
    remoteKeys({ URI: "/keys", RequestTimeoutMs: -1, CacheDuration: "-1s" }),
    { Kind: "service-splitter", Name: "w", Splits: [{ Weight: -5 }, { Weight: 105, Service: "a" }] },
    { Kind: "terminating-gateway", Name: "g", Services: [{ Name: "a", SNI: "a.example" }] },
    { Kind: "exported-services", Name: "default", Services: [{ Name: "consul", Consumers: [{}] }] },
    { Kind: "api-gateway", Name: "g", Listeners: ["a", "b"].map((Name) => ({ Name, Port: 1, Protocol: "http" })) },
  ];
  for (const given of odd) {
    const entries = new Entries();
    entries.set(proxies({ Config: { protocol: "http" } }));
    if (given.Kind === "ingress-gateway") entries.set(defaults({ Name: "a", Protocol: "tcp" }));
    assert.equal(entries.set(given), true, JSON.stringify(given));
  }
});

test("valid values are accepted in every validated field of a config entry", () => {
  const rightValues: readonly object[] = [
    defaults({
      Protocol: "HTTP2",
      Mode: "transparent",
      MutualTLSMode: "strict",
      MeshGateway: { Mode: "local" },
      Expose: { Paths: [{ Path: "/a", Protocol: "http2", ListenerPort: 65_535 }] },
      EnvoyExtensions: [{ Name: "builtin/lua", Arguments: { Script: "a" } }],
      UpstreamConfig: { Defaults: { PassiveHealthCheck: { Interval: "5s", MaxEjectionPercent: 100 } } },
    }),
    proxies({ Config: { protocol: "grpc" }, AccessLogs: { Enabled: true } }),
    resolver({
      ConnectTimeout: "5s",
      Subsets: {
        a: {},
        "v1-2": { Filter: "Service.Meta.version == v1 and Checks.Status != critical", OnlyPassing: true },
      },
      LoadBalancer: {
        Policy: "ring_hash",
        RingHashConfig: { MinimumRingSize: 1, MaximumRingSize: 2 },
        HashPolicies: [
          { Field: "cookie", FieldValue: "a", CookieConfig: { TTL: "5s", Path: "/" } },
          { SourceIP: true, Terminal: true },
        ],
      },
    }),
    balancer({ Policy: "least_request", LeastRequestConfig: { ChoiceCount: 2 } }),
    listener({ Protocol: "grpc", TLS: { MinVersion: "TLSv1_2", MaxVersion: "TLS_AUTO" } }),
    { Kind: "mesh", TLS: { Incoming: { TLSMinVersion: "TLSv1_2", TLSMaxVersion: "TLSv1_3" } } },
    remoteKeys({ CacheDuration: "30m", JWKSCluster: { DiscoveryType: "STATIC", ConnectTimeout: "5s" } }),
  ];
  for (const given of rightValues)
    assert.equal(
      message(() => new Entries().set(given)),
      "accepted",
      JSON.stringify(given),
    );
});

test("every duration field of a config entry refuses words and numbers beyond 64 bits", () => {
  for (const value of ["5", "soon", {}, 1e300])
    for (const given of [
      resolver({ ConnectTimeout: value }),
      resolver({ RequestTimeout: value }),
      destination({ RequestTimeout: value }),
      upstream({ PassiveHealthCheck: { Interval: value } }),
      upstream({ PassiveHealthCheck: { BaseEjectionTime: value } }),
      remoteKeys({ CacheDuration: value }),
    ])
      assert.match(
        message(() => readConfigEntry(given)),
        /expected type 'time\.Duration'/,
        JSON.stringify(given),
      );
});

test("opaque proxy configuration must be a map", () => {
  for (const value of ["x", 5, true, [1], [{}, {}]])
    for (const given of [proxies({ Config: value }), defaults({ EnvoyExtensions: [{ Name: "a", Arguments: value }] })])
      assert.match(
        message(() => readConfigEntry(given)),
        /expected type 'map'/,
        JSON.stringify(given),
      );
});

test("permissive mutual TLS must be allowed by the mesh entry", () => {
  const entries = new Entries();
  const lax = [defaults({ MutualTLSMode: "permissive" }), proxies({ MutualTLSMode: "permissive" })];
  for (const given of lax)
    assert.match(
      message(() => entries.set(given)),
      /AllowEnablingPermissiveMutualTLS/,
    );
  entries.set({ Kind: "mesh", AllowEnablingPermissiveMutualTLS: true });
  for (const given of lax) entries.set(given);
});

test("a stored config entry that fails current validation can still be read, replaced and deleted", () => {
  // Bypass validation, as the released version and cross-datacenter replication do.
  const entry = { ...subset("A b"), Kind: "service-resolver", Name: "w", ConnectTimeout: "-5s" };
  const entries = new Entries();
  const others = new Entries();
  for (const { state } of [entries, others])
    assert.ok(state.apply(5, { type: "config.set", entry, cas: null }).result.ok);
  const [listed] = filteredEntryList.run(entries.state, { kind: "service-resolver", filter: "" }).value;
  assert.deepEqual(Object.keys(configEntryShape(listed!)["Subsets"] as object), ["A b"]);
  const [command] = entriesBatch([listed!], [])!.commands;
  assert.deepEqual(plain(command), { type: "config.set", entry, cas: null });
  // Other entries in its chain are validated independently.
  entries.set(defaults({ Protocol: "http" }));
  assert.equal(entries.remove("service-resolver", "w"), true);
  assert.equal(others.set(subset("a-b"), 5), true);
});

test("config entries get defaults for intention precedence, reference kinds, weights and methods", () => {
  const entries = new Entries();
  entries.set(defaults({ Name: "web", Protocol: "http" }));
  entries.set({
    Kind: "service-intentions",
    Name: "web",
    Sources: [
      { Name: "*", Action: "deny" },
      { Name: "b", Action: "allow" },
      { Name: "a", Permissions: [{ Action: "allow", HTTP: { PathExact: "/" } }] },
    ],
  });
  const sources = entries.get("service-intentions", "web")["Sources"] as {
    Name: string;
    Precedence: number;
    Type: string;
  }[];
  assert.deepEqual(
    sources.map(({ Name, Precedence, Type }) => [Name, Precedence, Type]),
    [
      ["b", 9, "consul"],
      ["a", 9, "consul"],
      ["*", 8, "consul"],
    ],
  );
  entries.set({
    Kind: "http-route",
    Name: "r",
    Parents: [{ Name: "g" }],
    Rules: [{ Matches: [{}], Services: [{ Name: "w" }] }],
  });
  const route = plain(entries.get("http-route", "r")) as {
    Parents: { Kind: string }[];
    Rules: { Matches: { Path: unknown }[]; Services: { Weight: number }[] }[];
  };
  assert.equal(route.Parents[0]?.Kind, "api-gateway");
  assert.deepEqual(route.Rules[0]?.Matches[0]?.Path, { Match: "prefix", Value: "/" });
  assert.equal(route.Rules[0]?.Services[0]?.Weight, 0);
});

test("http-route and api-gateway entries accept the fields added in Consul 1.22, even when empty", () => {
  const filters = { ExtProc: null, ExtAuthz: null };
  const route = readConfigEntry({
    Kind: "http-route",
    Name: "r",
    Rules: [{ Filters: filters, Services: [{ Name: "w", Filters: filters, limits: { max_connections: 5 } }] }],
  });
  const { Services } = (plain(route) as { Rules: { Services: { Limits: unknown }[] }[] }).Rules[0]!;
  assert.deepEqual(Services[0]?.Limits, { MaxConnections: 5 });
  const limits = { passive_health_check: { consecutive_5xx: 3, consecutive_gateway_failure: 4 } };
  const gateway = plain(readConfigEntry({ Kind: "api-gateway", Name: "g", TLS: {}, Defaults: limits })) as {
    Defaults: { PassiveHealthCheck: unknown };
  };
  assert.deepEqual(gateway.Defaults.PassiveHealthCheck, { Consecutive5xx: 3, ConsecutiveGatewayFailure: 4 });
});

test("writing a decoded config entry does not modify it", () => {
  const entry = readConfigEntry({
    Kind: "service-intentions",
    Name: "web",
    Sources: [
      { Name: "b", Action: "allow" },
      { Name: "a", Action: "allow" },
    ],
  });
  const before = JSON.stringify(entry);
  configEntrySet.prepare({ state: new StateStore() } as unknown as PrepareContext, { entry, cas: null });
  assert.equal(JSON.stringify(entry), before);
});

// ------------------------------------------------------------------------------------------------ chains

test("discovery chain: any config entry change that leaves a router without an HTTP-like protocol is refused", () => {
  const entries = new Entries();
  const router = { Kind: "service-router", Name: "web", Routes: [{ Destination: { Service: "api" } }] };
  assert.match(
    message(() => entries.set(router)),
    /chain "web" uses a protocol "tcp" that does not permit advanced routing/,
  );
  entries.set({ Kind: "proxy-defaults", Name: "global", Config: { protocol: "http" } });
  entries.set(router);
  assert.match(
    message(() => entries.set({ Kind: "service-defaults", Name: "api", Protocol: "tcp" })),
    /inconsistent protocols; service "api" has "tcp" which is not "http"/,
  );
  assert.match(
    message(() => entries.remove("proxy-defaults", "global")),
    /does not permit advanced routing/,
  );
  entries.set({ Kind: "service-defaults", Name: "other", Protocol: "tcp" });
  entries.remove("service-router", "web");
  entries.set({ Kind: "service-defaults", Name: "api", Protocol: "tcp" });
});

test("discovery chain: a referenced subset must exist, and cannot be removed", () => {
  const entries = new Entries();
  entries.set({ Kind: "proxy-defaults", Name: "global", Config: { protocol: "grpc" } });
  const splitter = {
    Kind: "service-splitter",
    Name: "web",
    Splits: [
      { Weight: 50, ServiceSubset: "v1" },
      { Weight: 50, ServiceSubset: "v2" },
    ],
  };
  assert.match(
    message(() => entries.set(splitter)),
    /service "web" does not have a subset named "v1"/,
  );
  entries.set({ Kind: "service-resolver", Name: "web", Subsets: { v1: {}, v2: {} } });
  entries.set(splitter);
  assert.match(
    message(() => entries.set({ Kind: "service-resolver", Name: "web", Subsets: { v1: {} } })),
    /named "v2"/,
  );
  assert.match(
    message(() => entries.remove("service-resolver", "web")),
    /named "v1"/,
  );
});

test("discovery chain: cycles are refused", () => {
  const entries = new Entries();
  entries.set({ Kind: "service-resolver", Name: "a", Redirect: { Service: "b" } });
  entries.set({ Kind: "service-resolver", Name: "b", Redirect: { Service: "c" } });
  assert.match(
    message(() => entries.set({ Kind: "service-resolver", Name: "c", Redirect: { Service: "a" } })),
    /circular reference/,
  );
  entries.set({ Kind: "service-resolver", Name: "c", Redirect: { Service: "a", Datacenter: "dc2" } });
});

test("discovery chain: each splitter is visited once, even if many paths reach it", () => {
  const entries = new Entries();
  entries.set({ Kind: "proxy-defaults", Name: "global", Config: { protocol: "http" } });
  for (let level = 0; level < 40; level++)
    for (const side of ["a", "b"])
      entries.set({
        Kind: "service-splitter",
        Name: `${side}${level}`,
        Splits: ["a", "b"].map((next) => ({ Weight: 50, Service: `${next}${level + 1}` })),
      });
  assert.match(
    message(() => entries.set({ Kind: "service-splitter", Name: "a40", Splits: [{ Weight: 100, Service: "b0" }] })),
    /circular reference/,
  );
});

test("routes, splits and resolvers are read back as they were written", () => {
  const entries = new Entries();
  entries.set(proxies({ Config: { protocol: "HTTP" } }));
  const tenancy = { Namespace: "default", Partition: "default" };
  const Splits = ["a", "b"].map((side) => ({ Weight: 50, ...tenancy, RequestHeaders: { Set: { side } } }));
  for (const given of [
    destination({ Service: "x", ...tenancy }),
    { Kind: "service-splitter", Name: "w", Splits },
    resolver({ DefaultSubset: "v1", Subsets: { v1: {} }, Redirect: { Service: "x" } }),
    resolver({ Subsets: { v1: {} }, Redirect: { Service: "w", ServiceSubset: "v1" } }),
  ] as ConfigEntryInput[]) {
    entries.set(given);
    const { CreateIndex: _created, ModifyIndex: _modified, ...stored } = entries.get(given.Kind, given.Name);
    assert.deepEqual(plain(stored), given);
  }
});

// --------------------------------------------------------------------------------------------- relations

const offering = (Protocol: string, Name = "w"): object =>
  ingress({ Listeners: [{ Port: 1, Protocol, Services: [{ Name }] }] });
const intentions = (more: object): object => ({
  Kind: "service-intentions",
  Name: "w",
  Sources: [{ Name: "a", Action: "allow" }],
  ...more,
});
const byPath = (more: object = {}): object =>
  intentions({ Sources: [{ Name: "a", Permissions: [{ Action: "allow", HTTP: { PathExact: "/" }, ...more }] }] });
const JWT = { Providers: [{ Name: "j" }] };

test("a config entry's dependency must exist, and cannot be deleted", () => {
  const own = defaults({ Protocol: "http" });
  const common = proxies({ Name: "global", Config: { protocol: "http" } });
  const listenerFault = /^service "w" has protocol "tcp", which does not match defined listener protocol "http"$/;
  for (const [needing, needed, said] of [
    [offering("http"), own, listenerFault],
    [offering("http"), common, listenerFault],
    [byPath(), own, /incompatible with L7 intentions permissions/],
    [byPath(), common, /incompatible with L7 intentions permissions/],
  ] as [ConfigEntryInput, ConfigEntryInput, RegExp][]) {
    const entries = new Entries();
    assert.throws(() => entries.set(needing), { message: said });
    entries.set(needed);
    entries.set(needing);
    assert.throws(() => entries.remove(needed.Kind, needed.Name), { message: said });
    entries.remove(needing.Kind, needing.Name);
    entries.remove(needed.Kind, needed.Name);
  }
});

test("a service's protocol cannot change while a listener uses the service, under any spelling of its name", () => {
  const entries = new Entries();
  entries.set(offering("http", "*"));
  entries.set(defaults({ Protocol: "http" }));
  entries.set(offering("http"));
  for (const Name of ["w", "W"]) assert.throws(() => entries.set(defaults({ Name, Protocol: "grpc" })), /listener/);
});

test("a service behind a TCP listener may switch to HTTP but cannot have a router", () => {
  const entries = new Entries();
  entries.set(offering("tcp"));
  entries.set(defaults({ Protocol: "http" }));
  assert.throws(() => entries.set(destination({})), /listener protocol "tcp"/);
});

test("a JWT provider cannot be deleted while intentions name it", () => {
  const entries = new Entries();
  entries.set(defaults({ Protocol: "http" }));
  entries.set(remoteKeys({}));
  for (const given of [intentions({ JWT }), byPath({ JWT })]) {
    entries.set(given);
    assert.throws(() => entries.remove("jwt-provider", "j"), /need the jwt-provider "j"/);
  }
  entries.set(byPath());
  assert.equal(entries.remove("jwt-provider", "j"), true);
});

test("stored config entries that already conflict can still be updated, replicated and deleted", () => {
  const entries = new Entries();
  const lax = defaults({ MutualTLSMode: "permissive" });
  const all = [lax, offering("http"), byPath({ JWT }), { Kind: "terminating-gateway", Name: "g" }].map(readConfigEntry);
  for (const [at, entry] of all.entries()) entries.state.apply(at + 1, { type: "config.set", entry, cas: null });
  assert.equal(entriesBatch(entries.state.configEntries(null).value, [])!.commands.length, all.length);
  for (const entry of [proxies({}), ...all]) assert.equal(entries.set({ ...entry, Meta: { a: "b" } }), true);
  for (const { Kind, Name } of all) assert.equal(entries.remove(Kind, Name), true);
});

// ------------------------------------------------------------------------------------------ write and read

test("a cas write needs the config entry's index, and an identical write changes nothing", () => {
  const entries = new Entries();
  const web = { Kind: "service-defaults", Name: "web", Protocol: "http" };
  assert.equal(entries.set(web, 0), true);
  assert.equal(entries.set(web, 0), false);
  const { CreateIndex, ModifyIndex } = entries.get("service-defaults", "web");
  assert.equal(entries.set(web), true);
  assert.equal(entries.get("service-defaults", "web").ModifyIndex, ModifyIndex);
  assert.equal(entries.set({ ...web, Protocol: "tcp" }, ModifyIndex), true);
  const after = entries.get("service-defaults", "web");
  assert.ok(after.ModifyIndex > ModifyIndex);
  assert.equal(after.CreateIndex, CreateIndex);
  assert.equal(entries.remove("service-defaults", "web", ModifyIndex), false);
  assert.equal(entries.remove("service-defaults", "web", after.ModifyIndex), true);
  assert.equal(entries.remove("service-defaults", "web"), true);
});

test("a config entry's hash is an exact number that changes only with the entry's content", () => {
  const hashOf = (entry: object): unknown => {
    const entries = new Entries();
    for (let i = 0; i < 3; i++) entries.set({ Kind: "service-defaults", Name: `filler${i}` });
    entries.set(entry);
    return configEntryShape(entries.get("service-defaults", "web"))["Hash"];
  };
  const web = { Kind: "service-defaults", Name: "web", Protocol: "http" };
  const hash = hashOf(web);
  const again = hashOf({ ...web });
  const other = hashOf({ ...web, Protocol: "tcp" });
  assert.ok(typeof hash === "bigint" || Number.isSafeInteger(hash));
  assert.equal(hash, again);
  assert.notEqual(hash, other);
});

test("config entries are listed by kind or all together, and only service defaults can be filtered", () => {
  const entries = new Entries();
  for (const name of ["b", "a"])
    entries.set({ Kind: "service-defaults", Name: name, Protocol: name === "a" ? "http" : "tcp" });
  entries.set({ Kind: "mesh" });
  const list = (kind: string, filter = ""): string[] =>
    filteredEntryList.run(entries.state, { kind, filter }).value.map(({ Kind, Name }) => `${Kind}/${Name}`);
  assert.deepEqual(list("service-defaults"), ["service-defaults/a", "service-defaults/b"]);
  assert.deepEqual(list(""), ["mesh/mesh", "service-defaults/a", "service-defaults/b"]);
  assert.deepEqual(list("service-defaults", "Protocol == http"), ["service-defaults/a"]);
  assert.deepEqual(list("service-defaults", "MeshGateway.Mode == local or Name == b"), ["service-defaults/b"]);
  assert.equal(
    message(() => list("mesh", "Kind == mesh")),
    "filtering not supported for config entry kind=mesh",
  );
  assert.throws(() => list("odd"), OperationalError);
});

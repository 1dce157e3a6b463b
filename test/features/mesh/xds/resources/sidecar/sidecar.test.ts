// What a sidecar gets when reads fail or settings are odd. test/system/sidecars has the proofs with Envoy.
import assert from "node:assert/strict";
import { test } from "node:test";
import { RE2JS } from "../../../../../../src/filter/re2.ts";
import {
  allNamesBut,
  nameInIdentity,
  onlyNames,
} from "../../../../../../src/features/mesh/xds/resources/sidecar/identities.ts";
import { Random } from "../../../../../../src/util/random.ts";
import { finish } from "../../../../../../src/util/interruptible-work.ts";
import { build, failed, loaded, LOADING, type Loose } from "./world.ts";

const HTTP = { Config: { protocol: "http" } };
const from = (source: object, more: object = {}) => ({
  Kind: "service-intentions",
  Name: "web",
  Sources: [{ Name: "a", ...source }],
  ...more,
});
const ALLOWED = from({ Action: "allow" });
const upstream = (DestinationName: string, LocalBindPort: number, more: object = {}) => ({
  DestinationName,
  LocalBindPort,
  ...more,
});
const policiesOf = (built: Loose, kind = "http"): Loose => built.body(`intentions.${kind}`).typed_config.rules.policies;
const trustOf = (built: Loose, name: string): Loose => built.body(name).validation_context;

function assertClosed(built: Loose, why: RegExp): void {
  assert.deepEqual([policiesOf(built, "tcp"), policiesOf(built)], [{}, {}]);
  assert.deepEqual(trustOf(built, "clients.tcp").match_typed_subject_alt_names, [
    { san_type: "URI", matcher: { exact: "nobody" } },
  ]);
  assert.match(built.said, why);
}

test("settings that could guard a service close it, whatever the default", () => {
  const open = { allowsByDefault: () => loaded(true) };
  const close = (proxy: object) => build({ Upstreams: [upstream("db", 90)], ...proxy }, [ALLOWED], open)!;
  assertClosed(close({ Config: { Envoy_Public_Listener_JSON: "{}" } }), /denied: .*envoy_public_listener_json/);
  assertClosed(close({ Config: { envoy_local_cluster_json: "{}" } }), /denied: .*envoy_local_cluster_json/);
  const authz = close({ EnvoyExtensions: [{ Name: "builtin/ext-authz" }] });
  const lua = close({ EnvoyExtensions: [{ Name: "builtin/lua", Required: true }] });
  assertClosed(authz, /denied: .*ext-authz.*inbound/);
  assertClosed(lua, /denied: .*lua.*all traffic/);
  const optional = (Name: string, Arguments: object) => close({ EnvoyExtensions: [{ Name, Arguments }] });
  assertClosed(optional("builtin/lua", { Listener: "inbound" }), /denied: .*lua.*inbound/);
  assertClosed(optional("builtin/wasm", { ListenerType: "inbound" }), /denied: .*wasm.*inbound/);
  for (const harmless of [
    optional("builtin/otel-access-logging", {}),
    optional("builtin/lua", { ProxyType: "api-gateway" }),
  ])
    assert.deepEqual(Object.keys(policiesOf(harmless)), ["allowed", "others"]);
  const outbound = close({
    EnvoyExtensions: [{ Name: "builtin/lua", Required: true, Arguments: { Listener: "outbound" } }],
  });
  assert.deepEqual(
    [authz, lua, outbound].map((each) => each.named("listener").length),
    [2, 1, 1],
  );
  assert.deepEqual(Object.keys(policiesOf(outbound)), ["allowed", "others"]);
  assertClosed(
    build({}, [ALLOWED], { ...open, intentions: () => failed("permission-denied") }),
    /denied: The intentions of "web"/,
  );
});

test("a source is denied if its rules cannot be enforced or its entry cannot be read", () => {
  const allowAll = { Action: "allow", HTTP: { PathPrefix: "/" } };
  assertClosed(build({}, [from({ Permissions: [allowAll] })]), /denied: .*Permissions need an HTTP protocol/);
  assertClosed(build(HTTP, [from({ Action: "allow" }, { JWT: { Providers: [{ Name: "p" }] } })]), /denied: .*JWT/);
  const entry = (kind: string): Loose => (kind === "service-intentions" ? failed("permission-denied") : loaded(null));
  assertClosed(build({}, [ALLOWED], { entry }), /denied: .*JWT cannot be read/);
  assertClosed(build({}, [], { allowsByDefault: () => failed("refused") }), /denied: default_intention_policy/);
});

test("a condition that cannot be enforced is dropped, and its permission denies", () => {
  const onlyPut = { header: { name: ":method", string_match: { exact: "PUT" } } };
  const conditions: [object, string][] = [
    [{ Query: "a" }, "HTTP.Query"],
    [{ Header: [{ Name: "a", Exact: "b", Range: 1 }] }, "HTTP.Header[0].Range"],
    [{ Header: [{ Name: "a\nb", Present: true, Invert: true }] }, "HTTP.Header[0].Name"],
    [{ Header: [{ Name: "a", Regex: "(?=b)" }] }, "HTTP.Header[0].Regex"],
    ...["(", "\\pL{900}", "\\p{Emoji}", "\\x{100}", "a".repeat(2000)].map((PathRegex): [object, string] => [
      { PathRegex },
      "HTTP.PathRegex",
    ]),
  ];
  for (const Action of ["allow", "deny"])
    for (const [condition, field] of conditions) {
      const Permissions = [{ Action, HTTP: { Methods: ["PUT"], ...condition } }];
      const built = build(HTTP, [from({ Permissions })], { allowsByDefault: () => loaded(true) })!;
      assert.deepEqual(policiesOf(built)["from a"].permissions, [
        { and_rules: { rules: [{ not_rule: onlyPut }, { any: true }] } },
      ]);
      assert.ok(
        built.said.startsWith(`denied: service-intentions "web", source "a": Permissions[0].${field} `),
        built.said,
      );
    }
  assertClosed(build(HTTP, [from({ Permissions: [{ Action: "allow", GRPC: { Method: "a" } }] })]), /\.GRPC is unknown/);
  const lower = [{ Action: "deny", HTTP: { Methods: ["put"] } }];
  assert.match(build(HTTP, [from({ Permissions: lower })])!.said, /denied: .*Methods/);
});

test("a permission past the limit on all of a service's patterns denies", () => {
  const Permissions = Array.from({ length: 250 }, () => ({ Action: "allow", HTTP: { PathRegex: "a".repeat(100) } }));
  const Sources = ["a", "b", "c"].map((Name) => ({ Name, Permissions }));
  const built = build(HTTP, [from({}, { Sources })])!;
  assert.deepEqual(Object.keys(policiesOf(built)), ["from a", "from b"]);
  assert.match(built.said, /^denied: .*source "c": Permissions\[0\].*one too many/);
});

test("intentions wait until their entry has the same version", () => {
  const built = build({}, [{ ...ALLOWED, ModifyIndex: 7 }], {
    intentions: () => loaded([{ DestinationName: "web", SourceName: "a", Action: "allow", ModifyIndex: 8 }]),
  })!;
  assert.deepEqual([built.named("extension"), built.named("secret")], [[], ["leaf"]]);
});

test("many permissions stay within protobuf's limit on nesting", () => {
  const Permissions = Array.from({ length: 256 }, (_, at) => ({
    Action: at % 2 ? "allow" : "deny",
    HTTP: { PathExact: `/${at}` },
  }));
  const depthOf = (value: unknown): number =>
    typeof value === "object" ? Number(!Array.isArray(value)) + Math.max(0, ...Object.values(value!).map(depthOf)) : 0;
  const policies = policiesOf(build(HTTP, [from({ Permissions })]));
  assert.ok(depthOf(policies) < 45, `${depthOf(policies)} levels`);
  assert.ok(JSON.stringify(policies).length < 256 * 300);
});

test("patterns of names match exactly the names that they should", () => {
  const random = new Random(1);
  const name = (): string => Array.from({ length: 1 + random.below(3) }, () => "ab-.]"[random.below(5)]).join("");
  for (let round = 0; round < 40; round++) {
    const listed = Array.from({ length: round % 12 }, name);
    const [but, only] = [finish(allNamesBut(listed))!, finish(onlyNames(listed)).join("|")].map((pattern) =>
      RE2JS.compile(`^(?:${pattern})$`),
    );
    for (const each of [...listed, ...Array.from({ length: 30 }, name)]) {
      const isListed = listed.includes(each);
      assert.deepEqual(
        [only!.test(nameInIdentity(each)), but!.test(nameInIdentity(each))],
        [isListed, !isListed],
        `${each} in ${listed}`,
      );
    }
    assert.deepEqual([but!.test(""), but!.test("a/b")], [false, false]);
  }
  assert.equal(nameInIdentity("a b/c:d*é"), "a%20b%2Fc:d%2A%C3%A9");
});

test("a change of intentions, roots or certificate changes no listener and no cluster", () => {
  const proxy = { Upstreams: [upstream("db", 90)] };
  const renewed = {
    leaf: () => loaded({ CertPEM: "new", PrivateKeyPEM: "new" }),
    datacenters: () => loaded(["dc1", "dc3"]),
  };
  const before = build(proxy)!;
  const after = build(proxy, [ALLOWED], renewed)!;
  const changed = after.resources.filter((each, at) => JSON.stringify(each) !== JSON.stringify(before.resources[at]));
  assert.deepEqual(
    changed.map(({ name }) => name),
    ["leaf", "intentions.tcp", "intentions.http", "clients.http", "clients.tcp"],
  );
});

test("failover accepts each target's identity, with the roots of its datacenter alone", () => {
  const resolver = {
    Kind: "service-resolver",
    Name: "db",
    Failover: { "*": { Targets: [{ Service: "spare", Datacenter: "dc3" }] } },
  };
  const built = build({ Upstreams: [upstream("db", 90)] }, [resolver])!;
  const { trusted_ca, match_typed_subject_alt_names } = trustOf(built, built.named("secret").at(-1)!);
  assert.equal(trusted_ca.inline_string, "root of dc1\nroot of dc3\n");
  assert.deepEqual(
    match_typed_subject_alt_names.map(({ matcher }: Loose) => matcher.exact),
    ["spiffe://dc1.consul/ns/default/dc/dc1/svc/db", "spiffe://dc3.consul/ns/default/dc/dc3/svc/spare"],
  );
});

test("an upstream that cannot be read is left out alone, and one that is loading is waited for", () => {
  const Upstreams = [upstream("secret", 90), upstream("any", 91, { DestinationType: "prepared_query" })];
  const built = build({ Upstreams }, [], { chain: () => failed("permission-denied") })!;
  assert.deepEqual(built.named("listener"), ["public_listener:0.0.0.0:21000", "prepared_query:any:127.0.0.1:91"]);
  assert.match(built.said, /denied: Proxy.Upstreams "secret"/);
  assert.equal(build({ Upstreams }, [], { chain: () => LOADING }), null);
});

test("a datacenter that does not answer gets stand-ins, which accept nobody", () => {
  const down = failed("datacenter-unreachable");
  const roots = (name: string) => (name === "dc2" ? down : loaded({ TrustDomain: "a", Roots: [{ RootCert: "b" }] }));
  const built = build({ Upstreams: [upstream("db", 90, { Datacenter: "dc2" })] }, [], {
    roots,
    instances: () => down,
  })!;
  const standIns = built.resources.filter(({ isStandIn }) => isStandIn);
  assert.deepEqual(
    standIns.map(({ kind }) => kind),
    ["endpoints", "secret"],
  );
  assert.match(JSON.stringify(standIns), /"endpoints":\[\].*"exact":"nobody"/);
});

test("a listener that Envoy would reject is left out, and never the public one", () => {
  const Upstreams = [
    upstream("public", 21_000),
    upstream("first", 90),
    upstream("second", 90, { LocalBindAddress: "0.0.0.0" }),
    upstream("six", 90, { LocalBindAddress: "::1" }),
    upstream("high", 70_000),
    upstream("long", 0, { LocalBindSocketPath: "/a".repeat(60) }),
    upstream("mode", 0, { LocalBindSocketPath: "/a", LocalBindSocketMode: "7777" }),
  ];
  const built = build({ Upstreams })!;
  assert.deepEqual(built.named("listener"), ["public_listener:0.0.0.0:21000", "first:127.0.0.1:90", "six:[::1]:90"]);
  assert.equal(built.problems.filter(({ effect }) => effect === "denied").length, 5);
});

test("each key of a proxy's Config has its effect, in any case and as text", () => {
  const keys = {
    bind_address: "::1",
    bind_port: "7",
    max_inbound_connections: 7,
    local_connect_timeout_ms: 7,
    local_request_timeout_ms: 0,
    local_idle_timeout_ms: 7,
    max_request_headers_kb: 7,
    balance_inbound_connections: "exact_balance",
    xds_fetch_timeout_ms: 7,
  };
  const plain = JSON.stringify(build(HTTP)!.resources);
  for (const [key, value] of Object.entries(keys)) {
    const set = (to: unknown) => build({ Config: { protocol: "HTTP", [key.toUpperCase()]: to } })!;
    assert.deepEqual([set(value).said, JSON.stringify(set(value).resources) === plain], ["", false], key);
    for (const wrong of [-1, {}]) {
      assert.match(set(wrong).said, new RegExp(`^warning: Proxy.Config.${key} is ignored[^\n]*$`));
      assert.equal(JSON.stringify(set(wrong).resources), plain);
    }
  }
  const { said } = build({ Config: { envoy_stats_tags: ["a"], envoy_listener_tracing_json: "{}", envoy_odd: 1 } })!;
  assert.equal(said, "warning: Proxy.Config.envoy_odd is not supported, and has no effect");
  assert.match(
    build({ Config: { envoy_tracing_json: "{" } })!.said,
    /^warning: Proxy.Config.envoy_tracing_json keeps Envoy from starting: it must be a string with one JSON object: /,
  );
});

test("two upstreams with different limits get a cluster each", () => {
  const Config = { limits: [{ max_connections: "5" }], passive_health_check: { interval: "2s", max_failures: 3 } };
  const built = build({ Upstreams: [upstream("db", 90), upstream("db", 91, { Datacenter: "dc1", Config })] })!;
  const [, first, second] = built.named("cluster").map(built.body);
  assert.equal(first.name, "db.default.dc1.internal.dc1.consul");
  const { circuit_breakers, outlier_detection } = JSON.parse(JSON.stringify(second));
  assert.deepEqual(
    [circuit_breakers, outlier_detection],
    [{ thresholds: [{ max_connections: 5 }] }, { interval: "2s", consecutive_5xx: 3 }],
  );
});

test("a list of unknown suites does not bring back the default ones", () => {
  const built = build({}, [{ Kind: "mesh", Name: "mesh", TLS: { Incoming: { CipherSuites: ["ROT13"] } } }])!;
  assert.match(JSON.stringify(built.resources), /"tls_minimum_protocol_version":"TLSv1_3"/);
  assert.match(built.said, /warning: mesh entry: TLS.Incoming.CipherSuites has no suite.*use TLS 1.3/);
});

test("suites that cannot apply count as a denial only if TLS 1.3 cannot work either", () => {
  const said = (TLS: object): string => build({}, [{ Kind: "mesh", Name: "mesh", TLS }])!.said;
  for (const suite of ["ROT13", "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"]) {
    const Incoming = { CipherSuites: [suite] };
    assert.doesNotMatch(said({ Incoming }), /denied/);
    for (const TLS of [
      { Incoming: { ...Incoming, TLSMaxVersion: "TLSv1_2" } },
      { Incoming, Outgoing: { TLSMaxVersion: "TLSv1_2" } },
      { Incoming, Outgoing: { CipherSuites: ["TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"] } },
    ])
      assert.match(said(TLS), /denied: mesh entry: TLS.Incoming.CipherSuites/);
  }
});

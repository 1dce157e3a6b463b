// The routes, clusters and endpoints of a chain. Real clients check them in test/system/grpc.
import assert from "node:assert/strict";
import { test } from "node:test";
import { compileChain } from "../../../../../src/features/mesh/config-entry/chain-compiler.ts";
import { clusterOf, resolversOf } from "../../../../../src/features/mesh/xds/resources/clusters.ts";
import { sourceOfName } from "../../../../../src/features/mesh/xds/resources/proxyless.ts";
import { routesOf } from "../../../../../src/features/mesh/xds/resources/routes.ts";
import { finish } from "../../../../../src/util/interruptible-work.ts";
import type { Mesh, ResourceKind } from "../../../../../src/features/mesh/xds/resources/source.ts";
import { type ErrorCode, OperationalError } from "../../../../../src/types/error.ts";

// oxlint-disable-next-line typescript/no-explicit-any -- tests read arbitrary fields
type Json = any;

function chainOf(entries: Json[], service = "api") {
  const all = [{ Kind: "proxy-defaults", Name: "global", Config: { protocol: "grpc" } }, ...entries];
  const view = (kind: string, name: string) => all.find(({ Kind, Name }) => Kind === kind && Name === name) ?? null;
  return compileChain({ service, datacenter: "dc1", trustDomain: "t", overrides: {} }, view);
}

const resolver = (fields: object, Name = "api") => ({ Kind: "service-resolver", Name, ...fields });
const messages = ({ problems }: Json): string => problems.map(({ message }: Json) => message).join("\n");

function routed(flavour: "envoy" | "grpc", ...entries: Json[]): Json {
  const chain = chainOf(entries);
  return finish(routesOf(chain, (key) => chain.Nodes[key]!.Name.replace(".default.default.dc1", ""), flavour));
}

const route = (flavour: "envoy" | "grpc", HTTP: object, Destination: object = {}): Json =>
  routed(flavour, { Kind: "service-router", Name: "api", Routes: [{ Match: { HTTP }, Destination }] });

test("routes past the limit on all of a chain's patterns are left out, with a warning", () => {
  // Each costs 100 and its own 100 characters.
  const Routes = (length: number) =>
    Array.from({ length }, () => ({ Match: { HTTP: { PathRegex: "a".repeat(100) } } }));
  const [full, over] = [500, 501].map((n) =>
    routed("grpc", { Kind: "service-router", Name: "api", Routes: Routes(n) }),
  );
  assert.deepEqual([full.routes.length, full.problems, over.routes.length], [501, [], 501]);
  assert.match(messages(over), /Routes\[500\].*one too many/);
});

test("a route that no gRPC call can take is left out, with a warning that names its field", () => {
  for (const [HTTP, field] of [
    [{ Methods: ["GET"] }, "Methods"],
    [{ QueryParam: [{ Name: "a", Present: true }] }, "QueryParam"],
    [{ PathRegex: "(?=a)" }, "PathRegex"],
    [{ Header: [{ Name: "a", Regex: "a)(" }] }, "Header"],
    [{ Header: [{ Name: ":method", Exact: "POST", Invert: true }] }, "Header"],
    [{ Header: [{ Name: "Host", Present: true, Invert: true }] }, "Header"],
    [{ Header: [{ Name: "a b", Exact: "1", Invert: true }] }, "Header"],
  ] as const) {
    const built = route("grpc", HTTP);
    assert.deepEqual(built.routes, [{ match: { prefix: "/", case_sensitive: true }, route: { cluster: "api" } }]);
    assert.match(messages(built), new RegExp(`^service-router "api": Routes\\[0]\\.Match\\.HTTP\\.${field} `));
  }
});

test("conditions that every gRPC call meets are dropped, and Envoy gets them all", () => {
  const HTTP = { Methods: ["GET", "POST"], Header: [{ Name: "Content-Type", Prefix: "application/" }] };
  assert.deepEqual(route("grpc", HTTP).routes[0].match, { prefix: "/", case_sensitive: true });
  assert.deepEqual(route("envoy", HTTP).routes[0].match.headers, [
    { name: "content-type", string_match: { prefix: "application/" } },
    { name: ":method", string_match: { safe_regex: { regex: "GET|POST" } } },
  ]);
});

test("a pattern keeps its meaning between ^ and $", () => {
  const regex = (PathRegex: string) => route("grpc", { PathRegex }).routes[0].match.safe_regex.regex;
  assert.deepEqual(["/a|/b", "\\Q/a.", "\\\\Q."].map(regex), ["(?:/a|/b)", "(?:/a\\.)", "(?:\\\\Q.)"]);
  assert.equal(regex("(?<a>[(?<b>])(?P<c>d)"), "(?:(?:[(?<b>])(?:d))");
  // Envoy reads patterns as Latin-1.
  assert.equal(route("envoy", { PathRegex: "\\x{1F600}" }).routes.length, 1);
});

test("timeouts, retries and rewrites take each client's form", () => {
  const Destination = {
    PrefixRewrite: "/",
    RequestTimeout: "1500us",
    IdleTimeout: "-1s",
    NumRetries: 9,
    RetryOnConnectFailure: true,
    RetryOn: ["unavailable", "5xx"],
    RetryOnStatusCodes: [503],
  };
  assert.deepEqual(route("envoy", { PathPrefix: "/a.b" }, Destination).routes[0].route, {
    cluster: "api",
    regex_rewrite: { pattern: { regex: "^/a\\.b/?" }, substitution: "/" },
    timeout: "0.002s",
    idle_timeout: "0s",
    retry_policy: {
      retry_on: "unavailable,5xx,connect-failure,retriable-status-codes",
      num_retries: 9,
      retriable_status_codes: [503],
    },
  });
  const built = route("grpc", { PathPrefix: "/a.b" }, Destination);
  assert.deepEqual(built.routes[0].route, {
    cluster: "api",
    max_stream_duration: { max_stream_duration: "0.002s" },
    retry_policy: { retry_on: "unavailable", num_retries: 4 },
  });
  assert.deepEqual(messages(built).match(/(?<=Destination\.)\w+/g), [
    "PrefixRewrite",
    "IdleTimeout",
    "RetryOnStatusCodes",
    "RetryOn",
    "NumRetries",
  ]);
  assert.equal(routed("envoy", resolver({ RequestTimeout: "1m" })).routes[0].route.timeout, "60s");
  assert.deepEqual(routed("grpc", resolver({ RequestTimeout: "3000h" })).routes[0].route, { cluster: "api" });
});

test("a header's value keeps known variables, and any other percent sign is plain text", () => {
  const Set = { a: "100%", b: "%PROTOCOL% %%", c: "%NO_SUCH%", Host: "x", ":path": "/", d: "a\nb" };
  const built = route("envoy", {}, { RequestHeaders: { Set, Remove: ["host", "e"] } });
  const { request_headers_to_add: added, request_headers_to_remove: removed } = built.routes[0];
  assert.deepEqual(
    added.map(({ header }: Json) => header.value),
    ["100%%", "%PROTOCOL% %%", "%%NO_SUCH%%"],
  );
  assert.deepEqual(removed, ["e"]);
  assert.deepEqual(messages(built).match(/(?<=leaves |in )"[^"]+"/g), ['"Host"', '":path"', '"d"', '"host"', '"c"']);
});

test("splits have whole weights, none of 0, and each cluster once unless its headers differ", () => {
  const Splits = [{ Weight: 0.29 }, { Weight: 0, Service: "b" }, { Weight: 99.71, RequestHeaders: { Remove: ["a"] } }];
  const clusters = (flavour: "envoy" | "grpc") =>
    routed(flavour, { Kind: "service-splitter", Name: "api", Splits }).routes[0].route.weighted_clusters.clusters;
  assert.deepEqual(clusters("grpc"), [{ name: "api", weight: 10_000 }]);
  assert.deepEqual(clusters("envoy"), [
    { name: "api", weight: 29 },
    { name: "api", weight: 9971, request_headers_to_remove: ["a"] },
  ]);
});

test("gRPC gets the nearest balancer that it has, and a ring's size stays in range", () => {
  const cluster = (LoadBalancer: object): Json => {
    const chain = chainOf([resolver({ LoadBalancer })]);
    return clusterOf("c", chain, resolversOf(chain)[0]![1], "grpc");
  };
  assert.equal(cluster({ Policy: "maglev" }).cluster.lb_policy, "RING_HASH");
  const many = cluster({ Policy: "least_request", LeastRequestConfig: { ChoiceCount: 2 ** 31 } });
  assert.match(JSON.stringify(many.cluster), /"choice_count":10}.*RoundRobin/);
  assert.match(messages(cluster({ Policy: "random" })), /LoadBalancer\.Policy .* "round_robin"/);
  assert.deepEqual(
    cluster({ Policy: "ring_hash", RingHashConfig: { MinimumRingSize: 2n ** 60n } }).cluster.ring_hash_lb_config,
    { minimum_ring_size: 8_388_608, maximum_ring_size: 8_388_608 },
  );
});

const instance = (Port: number, Status = "passing", Service: object = {}, Node: object = {}) => ({
  Node: { Address: "10.0.0.1", Datacenter: "dc1", ...Node },
  Service: { ID: `i${Port}`, Address: "", Port, Weights: { Passing: 1, Warning: 1 }, ...Service },
  Checks: [{ Status: "passing" }, { Status }],
});

/** `found` has the instances or an error's code, by "service datacenter". All else is loading. */
function build(kind: ResourceKind, name: string, entries: Json[] | ErrorCode, found: Record<string, Json> = {}): Json {
  const reading = (value: Json): Json =>
    typeof value === "string"
      ? { state: "failed", error: new OperationalError(value as ErrorCode, value) }
      : { state: value === undefined ? "loading" : "loaded", value };
  const mesh: Partial<Mesh> = {
    datacenter: "dc1",
    chain: (service) => reading(typeof entries === "string" ? entries : chainOf(entries, service)),
    instances: ({ service, datacenter }) => reading(found[`${service} ${datacenter}`]),
  };
  return finish(sourceOfName(kind, name)!.build(mesh as Mesh));
}

const API = "proconsul/api/api.default.default.dc1";
/** Each endpoint as "priority address:port", undefined without a resource, or null if it cannot be built yet. */
const listed = (built: Json): string[] | undefined | null =>
  built &&
  built.resources[0]?.body.endpoints.flatMap(({ priority, lb_endpoints }: Json) =>
    lb_endpoints.map(({ endpoint }: Json) => `${priority} ${Object.values(endpoint.address.socket_address).join(":")}`),
  );

test("endpoints are the healthy instances that have an IP address and a port, each once", () => {
  const instances = [
    instance(1),
    instance(1, "passing", { Address: "::ffff:10.0.0.1" }),
    instance(2, "warning"),
    instance(3, "critical"),
    instance(4, "warning", { Weights: { Passing: 1, Warning: 0 } }),
    instance(5, "passing", { Address: "api.example" }),
    instance(0, "passing", { SocketPath: "/run/api" }),
    instance(0, "passing", { Address: "fd00:0::1", Ports: [{ Port: 7 }, { Port: 6, Default: true }] }),
  ];
  const built = build("endpoints", "api", [], { "api dc1": instances });
  assert.deepEqual(listed(built), ["0 10.0.0.1:1", "0 10.0.0.1:2", "0 fd00::1:6"]);
  assert.match(messages(built), /"i5" and 1 more, because an instance needs an IP address/);
  const strict = resolver({ DefaultSubset: "ok", Subsets: { ok: { OnlyPassing: true } } });
  const name = "proconsul/api/ok.api.default.default.dc1";
  assert.deepEqual(listed(build("endpoints", name, [strict], { "api dc1": instances.slice(0, 3) })), ["0 10.0.0.1:1"]);
});

test("a failover target that is slow or unknown neither holds up nor empties an earlier one", () => {
  const Targets = [{ Peer: "far" }, { Datacenter: "dc2" }, { Service: "b" }];
  const endpoints = (own: Json, dc2: Json, b: Json = [instance(1), instance(3)]) =>
    listed(
      build("endpoints", API, [resolver({ Failover: { "*": { Targets } } })], {
        "api dc1": own,
        "api dc2": dc2,
        "b dc1": b,
      }),
    );
  const far = [instance(2, "passing", {}, { Datacenter: "dc2", TaggedAddresses: { wan: "192.0.2.1" } })];
  assert.deepEqual(endpoints([instance(1)], far), ["0 10.0.0.1:1", "1 192.0.2.1:2", "2 10.0.0.1:3"]);
  assert.deepEqual(endpoints([instance(1)], undefined), ["0 10.0.0.1:1"]);
  assert.deepEqual(endpoints([instance(1, "critical")], "no-path-to-datacenter", [instance(3)]), ["0 10.0.0.1:3"]);
  assert.deepEqual(endpoints([], "no-path-to-datacenter", []), []);
  assert.equal(endpoints([], undefined), null);
  assert.equal(endpoints(undefined, far), null);
  assert.equal(endpoints("no-leader", far), undefined);
});

test("empty endpoints are incomplete if a failover target cannot be read", () => {
  const entries = [resolver({ Failover: { "*": { Datacenters: ["dc2"] } } })];
  const isIncomplete = (own: Json, dc2: Json) =>
    build("endpoints", API, entries, { "api dc1": own, "api dc2": dc2 }).resources[0].isIncomplete === true;
  assert.equal(isIncomplete([], "datacenter-unreachable"), true);
  assert.equal(isIncomplete([], []), false);
  assert.equal(isIncomplete([instance(1)], "datacenter-unreachable"), false);
});

test("a cluster that the routes no longer name is neither removed nor emptied", () => {
  const moved = [resolver({ Redirect: { Service: "b" } })];
  assert.equal(build("cluster", API, moved).resources[0].name, API);
  assert.deepEqual(build("endpoints", API, moved).resources, []);
});

test("a chain that the token may not read fails calls at once, and an outage builds nothing", () => {
  const denied = build("listener", "api", "permission-denied");
  const { cluster } = denied.resources[1].body.virtual_hosts[0].routes[0].route;
  assert.equal(denied.problems[0].effect, "denied");
  assert.deepEqual(listed(build("endpoints", cluster, "permission-denied")), []);
  for (const kind of ["route", "cluster", "endpoints"] as const) assert.equal(build(kind, API, "no-leader"), null);
});

test("names with odd characters stay distinct, and lead back to their instances", () => {
  const services = ["v1.api", "a/b", "a%002fb", "é\ud800", "__proto__"];
  const Splits = [{ ServiceSubset: "v1" }, ...services.map((Service) => ({ Service }))].map((to) => ({
    Weight: 1,
    ...to,
  }));
  const entries = [resolver({ Subsets: { v1: {} } }), { Kind: "service-splitter", Name: "api", Splits }];
  const found = Object.fromEntries(["api", ...services].map((name, at) => [`${name} dc1`, [instance(at + 1)]]));
  const [{ route: action }] = build("route", "api", entries).resources[1].body.virtual_hosts[0].routes;
  assert.deepEqual(
    action.weighted_clusters.clusters.flatMap(({ name }: Json) => listed(build("endpoints", name, entries, found))),
    [1, 2, 3, 4, 5, 6].map((port) => `0 10.0.0.1:${port}`),
  );
});

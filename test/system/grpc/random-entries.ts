// Random routers, splitters, resolvers and instances that an agent stores, with many values that a client might reject.
import type { Random } from "../../../src/util/random.ts";

export const PATTERNS = [
  "/a|/b",
  "/t\\.T/.*",
  "(?i)/T.*",
  "(",
  "a{2000}",
  "\\Q/t.",
  "\\pL+",
  "(?P<n>a)",
  "(?<n>a)",
  "(?=a)",
  "\\C",
];
PATTERNS.push(
  "[[:alpha:]]+",
  "\\x{1F600}",
  "é+",
  "[^/]+/\\d*",
  "(a|b|c){40}",
  "\\z",
  "\\/",
  "[\\]/]",
  "a\\\\Q",
  "\\8",
  "(?s).*",
);
const HEADERS = ["x-a", "X-Upper", ":method", ":path", ":authority", "host", "Content-Type", "a-bin", "grpc-timeout"];
HEADERS.push("a b", "é", "a\nb", ":", "x!y", "te");
const VALUES = ["1", "100%", "%", "%%", "%%%", "%NO_SUCH%", "%PROTOCOL%", "%REQ(x-a)%", "%START_TIME(%s.%3f)%", "a\nb"];
VALUES.push("%REQ(", "é", "\u0000", "POST", " ", "%UPSTREAM_REMOTE_ADDRESS%%", "%START_TIME(%n)%", "%".repeat(9000));
const DURATIONS = ["1ns", "1500us", "20s", "1h", "2562047h", "0s"];
const RETRIES = ["5xx", "unavailable", "cancelled,internal", "connect-failure", "reset", "no such", ""];
const ADDRESSES = ["127.0.0.1", "::1", "0:0:0:0:0:0:0:1", "::ffff:127.0.0.1", "localhost", "[::1]", "127.1", "::1%lo"];

/**
 * The entries of a service and of its companion `service.b`, in an order in which they can be written. All addresses
 * are loopback. `ports` are where instances may listen.
 */
export function randomService(random: Random, service: string, ports: readonly number[]) {
  const one = <T>(list: readonly T[]): T => list[random.below(list.length)]!;
  const maybe = <T>(value: T, oneIn = 2): T | undefined => (random.below(oneIn) === 0 ? value : undefined);
  const some = <T>(most: number, make: () => T): T[] => Array.from({ length: random.below(most + 1) }, make);
  const other = `${service}.b`;
  const values = () => Object.fromEntries(some(2, () => [one(HEADERS), one([...VALUES, ""])]));
  const changes = () => ({ Add: values(), Set: values(), Remove: some(2, () => one([...HEADERS, ""])) });
  const edits = () => ({ RequestHeaders: maybe(changes(), 3), ResponseHeaders: maybe(changes(), 3) });
  const place = () => ({ Service: one([service, other]), ServiceSubset: maybe(one(["v1", "v2", "broken"])) });
  const signed = () => maybe(one([...DURATIONS, "-1s"]), 3);

  const hashPolicy = () => ({
    ...one<object>([
      { SourceIP: true },
      { Field: "header", FieldValue: one(HEADERS) },
      { Field: "query_parameter", FieldValue: one(HEADERS) },
      {
        Field: "cookie",
        FieldValue: one(HEADERS),
        CookieConfig: one([{ Session: true }, { TTL: signed(), Path: "/" }]),
      },
      {},
    ]),
    Terminal: maybe(true),
  });
  const size = () => maybe(one([0, 1, 16, 4096, 2 ** 40]));
  const resolver = (Name: string, failover: object | undefined) => ({
    Kind: "service-resolver",
    Name,
    DefaultSubset: maybe("v1", 4),
    Subsets: {
      v1: { Filter: "Service.Meta.version == 1", OnlyPassing: maybe(true) },
      v2: { Filter: "Service.Meta.version == 2" },
      broken: { Filter: "No.Such.Field == 1" },
    },
    Failover: failover && { "*": failover },
    ConnectTimeout: maybe(one(DURATIONS)),
    RequestTimeout: maybe(one(DURATIONS)),
    LoadBalancer: one<object | undefined>([
      undefined,
      { Policy: one(["random", "round_robin"]) },
      { Policy: "least_request", LeastRequestConfig: maybe({ ChoiceCount: one([0, 1, 3, 2 ** 32 - 1]) }) },
      { Policy: "maglev", HashPolicies: some(3, hashPolicy) },
      {
        Policy: "ring_hash",
        RingHashConfig: maybe({ MinimumRingSize: size(), MaximumRingSize: one([1, 16, 4096]) }),
        HashPolicies: some(3, hashPolicy),
      },
    ]),
  });
  const failover = one<object | undefined>([
    undefined,
    { Service: other },
    { Datacenters: ["nowhere", "dc1", "nowhere"] },
    { Targets: [{ Peer: "far" }, { Service: other }, { ServiceSubset: "v2" }] },
  ]);

  const text = () => one<object>([{ Present: true }, { Exact: one(VALUES) }, { Regex: one(PATTERNS) }]);
  const route = () => {
    const path = one<object>([{}, { PathExact: "/t.T/M" }, { PathPrefix: one(["/", "/t.", "/a/b/c/d", "/é(", "//"]) }]);
    const hasPath = Object.keys(path).length > 0;
    const header = () => ({
      Name: one(HEADERS),
      Invert: maybe(true),
      ...one([text(), { Prefix: "a" }, { Suffix: "a" }]),
    });
    const HTTP = {
      ...(hasPath ? path : { PathRegex: maybe(one(PATTERNS)) }),
      CaseInsensitive: maybe(true),
      Header: maybe(some(2, header)),
      QueryParam: maybe([{ Name: one([...HEADERS, "q".repeat(2000)]), ...text() }], 5),
      Methods: maybe(one([["GET"], ["post", "PUT"], ["("], [""]]), 4),
    };
    const Destination = {
      ...place(),
      ...edits(),
      PrefixRewrite: hasPath ? maybe(one(["/", "/b", "b", "/\\1", "/a\nb"])) : undefined,
      RequestTimeout: signed(),
      IdleTimeout: signed(),
      NumRetries: maybe(one([0, 1, 9, 2 ** 32 - 1])),
      RetryOnConnectFailure: maybe(true),
      RetryOnStatusCodes: maybe([one([0, 503, 70_000])], 4),
      RetryOn: some(2, () => one(RETRIES)),
    };
    return one([
      { Match: { HTTP }, Destination },
      { Match: { HTTP }, Destination },
      { Match: { HTTP } },
      { Destination },
    ]);
  };
  const splitter = (Name: string, to: () => object) => ({
    Kind: "service-splitter",
    Name,
    // Splits that change headers may repeat a target.
    Splits: one([[100], [0, 100], [33.33, 33.33, 33.34], [0.01, 99.99], [150, -50], [50, 0, 50]]).map((Weight) => ({
      Weight,
      ...to(),
      ...edits(),
      RequestHeaders: changes(),
    })),
  });

  const entries = [
    ...[service, other].map((Name) => ({ Kind: "service-defaults", Name, Protocol: "grpc" })),
    resolver(other, undefined),
    resolver(service, failover),
    maybe(splitter(other, () => ({ ServiceSubset: one(["v1", "v2"]) }))),
    maybe(splitter(service, place)),
    random.below(4) === 0 ? undefined : { Kind: "service-router", Name: service, Routes: some(6, route) },
  ].filter((entry) => entry !== undefined);
  const registrations = some(8, () => 0).map((_, at) => ({
    Node: "random",
    Address: "127.0.0.1",
    Service: {
      ID: `${service}-${at}`,
      Service: one([service, other]),
      Address: maybe(one(ADDRESSES)),
      Port: one([...ports, ...ports, 0]),
      Meta: { version: one(["1", "2"]) },
      Weights: maybe({ Passing: one([1, 3, 65_535]), Warning: one([0, 1, 2]) }),
    },
    Check: {
      CheckID: `${service}-${at}`,
      ServiceID: `${service}-${at}`,
      Status: one(["passing", "passing", "warning", "critical"]),
    },
  }));
  return { entries, registrations };
}

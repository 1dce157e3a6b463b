// What routers, splitters and resolvers mean, as one table for the edge client, gRPC and Envoy. Each case calls the
// service "api". All services speak HTTP.

/** An instance. Its name is `service` or `service-version`, and several instances may share one. */
export interface CaseInstance {
  service: string;
  /** In its metadata. */
  version?: string;
  status?: "warning" | "critical";
  weights?: { Passing: number; Warning: number };
}

export interface CaseRequest {
  /** Default: POST, like every gRPC call. */
  method?: string;
  /** Default: "/shop/list". */
  path?: string;
  headers?: Record<string, string>;
  /** The name of the instances that get it, or their shares in percent. "none" means that the call fails. */
  to?: string | Record<string, number>;
  /** What the instance gets. Null is an absent header. */
  arrives?: { path?: string; headers?: Record<string, string | null> };
  /** The headers of the reply. Instances send `x-own: own`. */
  returns?: Record<string, string | null>;
  /** All calls go to one instance. Clients need not agree on which. */
  isSticky?: true;
}

export interface Case {
  name: string;
  entries: { Kind: string; Name: string; [field: string]: unknown }[];
  instances: CaseInstance[];
  requests: CaseRequest[];
  /** The rules need something that gRPC lacks. */
  isHttpOnly?: true;
}

type Entry = Case["entries"][number];

export const router = (Routes: object[], Name = "api"): Entry => ({ Kind: "service-router", Name, Routes });
export const splitter = (Splits: object[], Name = "api"): Entry => ({ Kind: "service-splitter", Name, Splits });
/** It has the subsets v1 and v2. */
export const resolver = (fields: object = {}, Name = "api"): Entry => ({
  Kind: "service-resolver",
  Name,
  DefaultSubset: "v1",
  Subsets: { v1: { Filter: "Service.Meta.version == v1" }, v2: { Filter: "Service.Meta.version == v2" } },
  ...fields,
});

const [v1, v2] = ["v1", "v2"].map((version) => ({ service: "api", version }));
const other = { service: "other" };
const spare = { service: "spare" };
const down = (instance: CaseInstance): CaseInstance => ({ ...instance, status: "critical" });
const toOther = (HTTP: object, more: object = {}): object => ({
  Match: { HTTP },
  Destination: { Service: "other", ...more },
});

/** A case with one route, to the service "other". */
const matching = (name: string, HTTP: object, hits: CaseRequest[], misses: CaseRequest[]): Case => ({
  name,
  entries: [router([toOther(HTTP)])],
  instances: [{ service: "api" }, other],
  requests: [...hits.map((hit) => ({ ...hit, to: "other" })), ...misses.map((miss) => ({ ...miss, to: "api" }))],
});
const paths = (...all: string[]): CaseRequest[] => all.map((path) => ({ path }));
/** Requests with the header x-group. Null leaves it out. */
const groups = (...all: (string | null)[]): CaseRequest[] =>
  all.map((value): CaseRequest => (value === null ? {} : { headers: { "x-group": value } }));
const group = (condition: object): object => ({ Header: [{ Name: "X-Group", ...condition }] });
const query = (condition: object): object => ({ QueryParam: [{ Name: "q", ...condition }] });
const queries = (...all: string[]): CaseRequest[] => paths(...all.map((each) => `/shop/list?${each}`));

const matches: Case[] = [
  matching(
    "an exact path ignores the query",
    { PathExact: "/shop/buy" },
    paths("/shop/buy", "/shop/buy?a=1"),
    paths("/shop/buy/", "/shop/buyer", "/Shop/buy", "/shop/%62uy"),
  ),
  matching(
    "a path prefix need not end a segment",
    { PathPrefix: "/shop/b" },
    paths("/shop/b", "/shop/buy"),
    paths("/shop/a", "/SHOP/buy", "/x/shop/b"),
  ),
  matching("a path prefix does not reach into the query", { PathPrefix: "/shop/buy?a" }, [], paths("/shop/buy?a=1")),
  matching(
    "a prefix can ignore case",
    { PathPrefix: "/Shop/B", CaseInsensitive: true },
    paths("/shop/buy", "/SHOP/BUY"),
    paths("/shop/list"),
  ),
  matching(
    "an exact path can ignore case",
    { PathExact: "/Shop/Buy", CaseInsensitive: true },
    paths("/sHOP/buy"),
    paths("/shop/buys"),
  ),
  matching(
    "a pattern matches the whole path, without the query",
    { PathRegex: "/shop/[0-9]+|/cart/x" },
    paths("/shop/12", "/cart/x", "/shop/12?a=b"),
    paths("/shop/12x", "/a/shop/12", "/a/cart/x"),
  ),
  matching(
    "CaseInsensitive does not apply to a pattern",
    { PathRegex: "/shop/b.*", CaseInsensitive: true },
    paths("/shop/buy"),
    paths("/shop/Buy"),
  ),
  matching("a route with an invalid pattern matches nothing", { PathRegex: "/shop/(?=l).*" }, [], paths("/shop/list")),
  matching(
    "a header's name ignores case, and its value does not",
    group({ Exact: "beta" }),
    groups("beta"),
    groups("Beta", "betas", null),
  ),
  matching("a header's prefix", group({ Prefix: "be" }), groups("be", "beta"), groups("abe", null)),
  matching("a header's suffix", group({ Suffix: "ta" }), groups("ta", "beta"), groups("tab", null)),
  matching("a pattern matches a whole header", group({ Regex: "a|b+" }), groups("a", "bb"), groups("ab", "ax", null)),
  matching("an empty header is present", group({ Present: true }), groups("a", ""), groups(null)),
  matching("inverted presence is absence", group({ Present: true, Invert: true }), groups(null), groups("a")),
  matching("an inverted value needs the header", group({ Exact: "a", Invert: true }), groups("b"), groups("a", null)),
  matching(
    "an inverted pattern needs the header",
    group({ Regex: "a+", Invert: true }),
    groups("ab"),
    groups("aa", null),
  ),
  matching("a list in a header is one value", group({ Exact: "a" }), groups("a"), groups("a, b", "a,a")),
  matching(
    "methods",
    { Methods: ["put", "DELETE"] },
    [{ method: "PUT" }, { method: "DELETE" }],
    [{ method: "GET" }, { method: "POST" }],
  ),
  matching("the method as a header", { Header: [{ Name: ":method", Exact: "POST" }] }, [{}], [{ method: "GET" }]),
  matching("the first value of a query parameter counts", query({ Exact: "a" }), queries("q=a", "x=1&q=a", "q=a&q=b"), [
    ...queries("q=b&q=a", "Q=a", "qq=a", "q=A"),
    {},
  ]),
  matching("a query is not decoded", query({ Exact: "a%20b" }), queries("q=a%20b"), queries("q=a+b", "q=a%2520b")),
  matching(
    "a parameter without a value is present",
    query({ Present: true }),
    queries("q", "q=", "a&q=1"),
    queries("a=q"),
  ),
  matching("a pattern matches a whole parameter", query({ Regex: "[0-9]+" }), queries("q=12"), queries("q=12a", "q")),
  matching(
    "all conditions must hold",
    { PathPrefix: "/shop/", Header: ["a", "b"].map((Name) => ({ Name, Exact: "1" })) },
    [{ headers: { a: "1", b: "1" } }],
    [{ headers: { a: "1" } }, { path: "/cart/list", headers: { a: "1", b: "1" } }],
  ),
  {
    name: "the first route that matches wins",
    entries: [router([toOther({ PathPrefix: "/shop/b" }), toOther({ PathPrefix: "/shop/" }, { Service: "spare" })])],
    instances: [v1, other, spare],
    requests: [{ path: "/shop/buy", to: "other" }, { to: "spare" }, { path: "/cart/list", to: "api-v1" }],
  },
];

const canary = (Weight: number): Entry =>
  splitter([
    { Weight: 100 - Weight, ServiceSubset: "v1" },
    { Weight, ServiceSubset: "v2" },
  ]);
const sending = (name: string, entries: Entry[], instances: CaseInstance[], to: CaseRequest["to"]): Case => ({
  name,
  entries,
  instances,
  requests: [{ to }],
});
const failover = (rule: object): Entry => resolver({ Failover: { "*": rule } });
const inTurn = failover({ Targets: [{ Service: "other" }, { Service: "spare" }] });
const warned: CaseInstance = { ...v1, status: "warning" };

const targets: Case[] = [
  sending("without entries, the healthy instances", [], [v1, down(v2)], "api-v1"),
  sending("without a healthy instance, a call fails", [], [down(v1)], "none"),
  sending("the default subset", [resolver({ DefaultSubset: "v2" })], [v1, v2], "api-v2"),
  sending("an empty subset does not borrow instances", [resolver()], [v2], "none"),
  sending("a canary", [resolver(), canary(10)], [v1, v2], { "api-v1": 90, "api-v2": 10 }),
  sending("a split of 0 gets nothing", [resolver(), canary(0)], [v1, v2], "api-v1"),
  sending("a split without instances fails its share", [resolver(), canary(50)], [v1], { "api-v1": 50, none: 50 }),
  sending(
    "nested splits multiply",
    [
      splitter([{ Weight: 50 }, { Weight: 50, Service: "spare" }], "other"),
      splitter([{ Weight: 20 }, { Weight: 80, Service: "other" }]),
    ],
    [v1, other, spare],
    { "api-v1": 20, other: 40, spare: 40 },
  ),
  {
    name: "a route to a subset goes past the splitter",
    entries: [
      resolver(),
      canary(0),
      router([{ Match: { HTTP: group({ Exact: "beta" }) }, Destination: { ServiceSubset: "v2" } }]),
    ],
    instances: [v1, v2],
    requests: [{ headers: { "x-group": "beta" }, to: "api-v2" }, { to: "api-v1" }],
  },
  sending(
    "a route does not go through its destination's router",
    [router([toOther({}, { Service: "spare" })], "other"), router([toOther({})])],
    [v1, other, spare],
    "other",
  ),
  sending(
    "a redirect",
    [{ Kind: "service-resolver", Name: "api", Redirect: { Service: "other" } }],
    [v1, other],
    "other",
  ),
  sending("no failover while one instance is healthy", [inTurn], [down(v1), down(v1), v1, other], "api-v1"),
  sending("failover to the next target", [inTurn], [down(v1), v2, other, spare], "other"),
  sending("failover past an empty target", [inTurn], [down(v1), down(other), spare], "spare"),
  sending("failover to a subset", [failover({ ServiceSubset: "v2" })], [down(v1), v2], "api-v2"),
  sending(
    "failover past a datacenter that is not there",
    [failover({ Targets: [{ Datacenter: "nowhere" }, { Service: "other" }] })],
    [other],
    "other",
  ),
  sending(
    "a failover target's own failover is not followed",
    [resolver({ Failover: { "*": { Service: "spare" } } }, "other"), failover({ Service: "other" })],
    [spare],
    "none",
  ),
  sending("an instance with a warning serves", [inTurn], [warned, other], "api-v1"),
  sending(
    "a weight of 0 does not serve",
    [inTurn],
    [{ ...warned, weights: { Passing: 1, Warning: 0 } }, other],
    "other",
  ),
  sending(
    "OnlyPassing leaves out an instance with a warning",
    [resolver({ Subsets: { v1: { OnlyPassing: true } } })],
    [warned, v2],
    "api-v2",
  ),
  sending(
    "round robin obeys the instances' weights",
    [resolver({ DefaultSubset: "", LoadBalancer: { Policy: "round_robin" } })],
    [{ ...v1, weights: { Passing: 4, Warning: 1 } }, v2],
    { "api-v1": 80, "api-v2": 20 },
  ),
];

const sticky = (Policy: string, Field: string, request: CaseRequest): Case => ({
  name: `${Policy} keeps a ${Field} on one instance`,
  entries: [resolver({ DefaultSubset: "", LoadBalancer: { Policy, HashPolicies: [{ Field, FieldValue: "user" }] } })],
  instances: [v1, v2, { ...v1, version: "v3" }],
  requests: [{ ...request, isSticky: true }],
  ...(Field !== "header" && { isHttpOnly: true }),
});
const rewriting = (HTTP: object, PrefixRewrite: string, pairs: Record<string, string>): Case => ({
  name: `${JSON.stringify(HTTP)} is rewritten to ${PrefixRewrite}`,
  entries: [router([toOther(HTTP, { PrefixRewrite })])],
  instances: [other],
  requests: Object.entries(pairs).map(([path, sent]) => ({ path, to: "other", arrives: { path: sent } })),
  isHttpOnly: true,
});

const edits: Case[] = [
  sticky("ring_hash", "header", { headers: { user: "ann" } }),
  sticky("maglev", "cookie", { headers: { cookie: "a=b; user=ann" } }),
  sticky("ring_hash", "query_parameter", { path: "/shop/list?user=ann" }),
  rewriting({ PathPrefix: "/old" }, "/new/v2", { "/old/a?b=/old": "/new/v2/a?b=/old", "/older": "/new/v2er" }),
  rewriting({ PathPrefix: "/old" }, "/", { "/old/a": "/a", "/old": "/", "/older?a": "/er?a" }),
  rewriting({ PathPrefix: "/old/", CaseInsensitive: true }, "/new/", { "/OLD/A": "/new/A" }),
  rewriting({ PathExact: "/old" }, "/new", { "/old?a=1": "/new?a=1" }),
  {
    name: "a route edits headers after its split",
    entries: [
      splitter([
        {
          Weight: 100,
          RequestHeaders: { Set: { both: "split", split: "1" } },
          ResponseHeaders: { Set: { both: "split" } },
        },
      ]),
      router([
        {
          Destination: {
            RequestHeaders: {
              Add: { added: "2", twice: "add" },
              Set: { both: "route", set: "100%%", twice: "set", again: "new" },
              Remove: ["gone", "again"],
            },
            ResponseHeaders: { Add: { both: "route" }, Remove: ["x-own"] },
          },
        },
      ]),
    ],
    instances: [v1],
    requests: [
      {
        headers: { added: "1", set: "1", gone: "1", again: "old", kept: "1" },
        to: "api-v1",
        arrives: {
          headers: {
            added: "1, 2",
            set: "100%",
            gone: null,
            again: "new",
            kept: "1",
            both: "route",
            split: "1",
            twice: "set, add",
          },
        },
        returns: { both: "split, route", "x-own": null },
      },
    ],
    isHttpOnly: true,
  },
];

export const cases: Case[] = [...matches, ...targets, ...edits];

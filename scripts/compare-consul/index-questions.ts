// The reads whose indexes are compared. They come from the table of routes, so a new blocking route is included by
// itself, or fails here until it has an argument. `{name}` stands for an ID that each agent has made up.
import type { RouteRow } from "../../src/http/route-table.ts";
import { routes } from "../whole-api.ts";

/** A read, and the route that it belongs to. */
export interface Question {
  readonly route: string;
  readonly method: string;
  readonly target: string;
}

const SERVICES = ["web", "db", "never"];
const NODES = ["alpha", "beta", "n1", "never"];
const GATEWAYS = ["exit", "entry"];
const slots = (name: string): string[] => [`{${name}0}`, `{${name}1}`];

/** What follows a route's path, by that path or else by the name of its argument. */
const ARGUMENTS: Record<string, readonly string[]> = {
  "/v1/kv/*": ["", "a/", "a/1", "b/1", "never/"].flatMap((key) => [
    ...(key === "" ? [] : [key]),
    `${key}?recurse`,
    `${key}?keys&separator=/`,
  ]),
  "/v1/catalog/service/*": [...SERVICES, "exit"],
  "/v1/agent/service/*": ["web-local", "web-local-sidecar-proxy"],
  "/v1/agent/connect/ca/leaf/*": ["web"],
  "/v1/query/*": [...slots("query"), "query0/explain", "query0/execute", "query1/execute"],
  "/v1/config/*": [
    ...["service-defaults", "service-resolver", "service-intentions"].flatMap((kind) => [kind, `${kind}/web`]),
    "service-router",
    "proxy-defaults/global",
    "terminating-gateway/exit",
  ],
  "/v1/acl/token/*": [...slots("token"), "{token0}?expanded"],
  "/v1/acl/policy/*": slots("policy"),
  "/v1/acl/policy/name/*": ["policy0"],
  "/v1/acl/role/*": slots("role"),
  "/v1/acl/role/name/*": ["role0"],
  "/v1/acl/binding-rule/*": slots("rule"),
  "/v1/acl/auth-method/*": ["method0", "method1"],
  "/v1/connect/intentions/match": ["?by=source&name=web", "?by=destination&name=db"],
  "/v1/connect/intentions/exact": ["?source=web&destination=db"],
  "/v1/connect/intentions/*": slots("intention"),
  "/v1/internal/ui/service-topology/*": ["web?kind=", "db?kind="],
  service: SERVICES,
  node: NODES,
  gateway: GATEWAYS,
  session: slots("session"),
  state: ["any", "passing", "critical"],
  datacenter: ["dc1"],
};

const FILTERS: readonly (readonly [RegExp, string])[] = [
  [/catalog\/nodes|ui\/nodes/, "Meta.rack == r0"],
  [/catalog\/node/, "Port == 80"],
  [/catalog\//, "ServicePort == 80"],
  [/health\/(?:node|checks|state)/, "Status == passing"],
  [/health\/|ui\/services/, "Service.Port == 80"],
  [/intentions/, "SourceName == web"],
];

/** Each is tried alone, on the routes that take it. */
const PARAMETERS = [
  "node-meta=rack:r0",
  "tag=t0",
  "passing",
  "near=alpha",
  "merge-central-config",
  "cached",
  "name=event0",
  "policy={policy0}",
  "role={role0}",
  "authmethod=method0",
  "servicename=web",
];

/** True for a route that can wait for an index or a hash. */
export const isBlocking = ({ params }: RouteRow): boolean =>
  params.includes("wait") && (params.includes("index") || params.includes("hash"));

/** Adds a parameter to a path that may have some. */
export const withParameter = (target: string, parameter: string): string =>
  `${target}${target.includes("?") ? "&" : "?"}${parameter}`;

function targetsOf({ path, tail, params }: RouteRow): string[] {
  const rests = ARGUMENTS[path] ?? (path.endsWith("*") ? ARGUMENTS[tail ?? ""] : [""]);
  if (rests === undefined) throw new Error(`Give ${path} its arguments in index-questions.ts.`);
  const plain = rests.map((rest) => path.replace("*", "") + rest);
  const filter = params.includes("filter") ? FILTERS.find(([pattern]) => pattern.test(path))?.[1] : undefined;
  const more = [
    ...PARAMETERS.filter((each) => params.includes(each.split("=")[0]!) && !plain[0]!.includes("name=")),
    ...(filter === undefined ? [] : [`filter=${encodeURIComponent(filter)}`]),
  ];
  // Consul ignores `cached` elsewhere.
  const tried = more.filter((each) => each !== "cached" || /^\/v1\/(?:catalog|health)\/(?:service|connect)/.test(path));
  return [...plain, ...tried.map((each) => withParameter(plain[0]!, each))];
}

/** Several reads of every blocking route. @throws Error if a route's argument is unknown. */
export const questions = (): Question[] =>
  routes
    .filter(isBlocking)
    .flatMap((row) => targetsOf(row).map((target) => ({ route: row.path, method: row.method, target })));

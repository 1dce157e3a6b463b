// Turns a discovery chain into a list of routes, once for each version of the chain. Where Consul's manual leaves the
// meaning open, it is that of Envoy under Consul.
import type {
  ChainLoadBalancer,
  ChainNode,
  ChainTarget,
  DiscoveryChain,
  HeaderChanges,
  HeaderEdits,
  ResolverNode,
  RouteDestination,
  RouteMatch,
  ServiceRoute,
} from "../../types/discovery-chain.ts";
import { durationMs, nsPerMs, TIMER_MS_MAX } from "../../util/duration.ts";
import type { ChainReply } from "./chain-transport.ts";
import type { Matcher } from "./matching.ts";
import { matcherOf, patternsOf } from "./matching.ts";
import type { RetryRule } from "./retry-rule.ts";
import { retryRuleOf } from "./retry-rule.ts";

/** A chain keeps at most this many warnings. */
const WARNINGS_MAX = 100;
const NEEDS_MESH = "cannot work without connect.enabled";

/** Changes headers in place. */
export type Edit = (headers: Headers) => void;

/** One share of a route's requests. */
export interface PlannedSplit {
  readonly weight: number;
  /** The first that has a healthy instance gets the request. */
  readonly targets: readonly ChainTarget[];
  readonly policy: string | undefined;
  readonly requestEdits: readonly Edit[];
  readonly responseEdits: readonly Edit[];
}

/** What happens to the requests that match. */
export interface PlannedRoute {
  readonly matches: Matcher;
  /** The splits that can get requests. Those with a weight of 0 are left out, unless all have that weight. */
  readonly splits: readonly PlannedSplit[];
  readonly hashPolicies: NonNullable<ChainLoadBalancer["HashPolicies"]>;
  readonly rewrite: ((path: string) => string) | undefined;
  /** Infinity if the route turns the timeout off. */
  readonly requestMs: number | undefined;
  readonly idleMs: number | undefined;
  readonly retry: RetryRule;
}

/** All that a chain says. */
export interface RoutingPlan {
  readonly datacenter: string;
  readonly routes: readonly PlannedRoute[];
  /** The first route without conditions. */
  readonly fallback: PlannedRoute;
  readonly hasPatterns: boolean;
  /** What is not obeyed as written. */
  readonly warnings: ReadonlySet<string>;
}

type Warn = (message: string) => void;

/** @param onWarning gets each warning once. @throws Error if this is no chain. */
export function planOf({ Chain: chain, Ignored }: ChainReply, onWarning: Warn): RoutingPlan {
  const warnings = new Set<string>();
  const warn: Warn = (message) => {
    if (warnings.has(message) || warnings.size >= WARNINGS_MAX) return;
    warnings.add(message);
    onWarning(message);
  };
  const start = chain?.Nodes?.[chain.StartNode];
  if (!start) throw new Error("the agent's answer is not a discovery chain");
  if (Ignored?.length) warn(`calling the plain service, because its ${Ignored.join(" and ")} ${NEEDS_MESH}`);
  const given =
    start.Type === "router" ? start.Routes : [{ Definition: {} as ServiceRoute, NextNode: chain.StartNode }];
  const routes = given.map(({ Definition, NextNode }, at) =>
    routeOf(chain, Definition, chain.Nodes[NextNode] as ChainNode, warn, (message) => warn(`route ${at} ${message}`)),
  );
  const matches = given.map(({ Definition }) => Definition.Match?.HTTP ?? {});
  return {
    datacenter: chain.Datacenter,
    routes,
    fallback: routes[matches.findIndex(matchesAll)] as PlannedRoute,
    hasPatterns: matches.some((match) => patternsOf(match).length),
    warnings,
  };
}

const matchesAll = ({ PathPrefix = "/", PathExact, PathRegex, Header, QueryParam, Methods }: RouteMatch): boolean =>
  PathPrefix === "/" && !(PathExact || PathRegex || Header?.length || QueryParam?.length || Methods?.length);

function routeOf(
  chain: DiscoveryChain,
  route: ServiceRoute,
  next: ChainNode,
  warn: Warn,
  warnOfRoute: Warn,
): PlannedRoute {
  const match = route.Match?.HTTP ?? {};
  const destination = route.Destination ?? {};
  const splitOf = (weight: number, node: ResolverNode, own: HeaderEdits = {}): PlannedSplit => {
    // The route's edits come last, so they win.
    const edits = (field: keyof HeaderEdits): Edit[] =>
      [own[field], destination[field]].flatMap((changes) => editsOf(changes ?? {}, warnOfRoute));
    return {
      weight,
      targets: targetsOf(chain, node, warn),
      policy: node.LoadBalancer?.Policy,
      requestEdits: edits("RequestHeaders"),
      responseEdits: edits("ResponseHeaders"),
    };
  };
  const all =
    next.Type === "splitter"
      ? next.Splits.map(({ Weight, NextNode, Definition }) =>
          splitOf(Weight, chain.Nodes[NextNode] as ResolverNode, Definition),
        )
      : [splitOf(1, next as ResolverNode)];
  const weighty = all.filter(({ weight }) => weight > 0);
  const hashPolicies = (next as ResolverNode).LoadBalancer?.HashPolicies ?? [];
  if (hashPolicies.some(({ SourceIP }) => SourceIP))
    warn("the hash policy SourceIP is ignored: hash a header that holds the visitor's address instead");
  // A resolver's timeout counts only if the service has no router and no splitter.
  const start = chain.Nodes[chain.StartNode] as ChainNode;
  return {
    matches: matcherOf(match, warnOfRoute),
    // Nested splits may all be rounded to 0.
    splits: weighty.length ? weighty : all.map((split) => ({ ...split, weight: 1 })),
    hashPolicies,
    rewrite: rewriteOf(match, destination),
    requestMs: timeoutMs(start.Type === "resolver" ? start.Resolver.RequestTimeout : destination.RequestTimeout),
    idleMs: timeoutMs(destination.IdleTimeout),
    retry: retryRuleOf(destination, warnOfRoute),
  };
}

function targetsOf(chain: DiscoveryChain, { Resolver }: ResolverNode, warn: Warn): ChainTarget[] {
  const { Target, Failover } = Resolver;
  if (Failover?.Policy?.Mode === "order-by-locality") warn(`${Target} fails over in the listed order, not by locality`);
  return [Target, ...(Failover?.Targets ?? [])].map((id) => {
    const target = chain.Targets[id] as ChainTarget;
    if (target.Peer) warn(`${id} gets no requests, because it is at a peer`);
    else if (target.Datacenter !== chain.Datacenter && /local|remote/.test(target.MeshGateway?.Mode ?? ""))
      warn(`${id} is called directly, not through a mesh gateway`);
    if (target.PrioritizeByLocality?.Mode === "failover")
      warn(`PrioritizeByLocality of ${id} is ignored: use the option zone`);
    return target;
  });
}

/** Takes text, or nanoseconds. A negative timeout means none. */
function timeoutMs(given: string | number | undefined): number | undefined {
  const ms = typeof given === "string" ? durationMs(given) : (Number(given) || 0) / nsPerMs;
  return ms < 0 || ms > TIMER_MS_MAX ? Infinity : ms || undefined;
}

function rewriteOf(
  { PathExact, PathPrefix }: RouteMatch,
  { PrefixRewrite }: RouteDestination,
): PlannedRoute["rewrite"] {
  if (!PrefixRewrite) return undefined;
  const { length } = PathExact || PathPrefix || "/";
  // A rewrite to the root does not double the slash.
  return (path) => PrefixRewrite + path.slice(length + +(PrefixRewrite === "/" && path[length] === "/"));
}

function editsOf({ Remove = [], Set = {}, Add = {} }: HeaderChanges, warn: Warn): Edit[] {
  const checked = (name: string, edit: Edit): Edit[] => {
    try {
      edit(new Headers());
      // `fetch` takes the host from the URL.
      if (!/^host$/i.test(name)) return [edit];
    } catch {
      // The name or the value is not valid.
    }
    warn(`does not change the header ${name}, because fetch refuses that name or its value`);
    return [];
  };
  const removal = (name: string): Edit[] => checked(name, (headers) => headers.delete(name));
  const written = (values: Record<string, string>, verb: "set" | "append"): Edit[] =>
    Object.entries(values).flatMap(([name, value]) => {
      if (!/%[A-Z_]{3}[A-Z_\d]*[(%]/.test(value.replaceAll("%%", "")))
        return checked(name, (headers) => headers[verb](name, value.replaceAll("%%", "%")));
      warn(`gives the header ${name} no value, because only Envoy knows its variable`);
      // A service may trust this header, so a visitor's value must not stay.
      return verb === "set" ? removal(name) : [];
    });
  return [...Remove.flatMap(removal), ...written(Set, "set"), ...written(Add, "append")];
}

// A discovery chain as the routes of one virtual host:
// https://www.envoyproxy.io/docs/envoy/latest/api-v3/config/route/v3/route_components.proto
// gRPC's part of them is in its proposals A28 (routes), A31 (timeouts), A42 (hashes) and A44 (retries).
import type {
  ChainLoadBalancer,
  DiscoveryChain,
  RouteDestination,
  RouteMatch,
  SplitterNode,
} from "../../../../types/discovery-chain.ts";
import { TIMER_MS_MAX } from "../../../../util/duration.ts";
import type { Work } from "../../../../util/interruptible-work.ts";
import { quote } from "../../../../util/quote.ts";
import { textSize } from "../../config-entry/text-size.ts";
import { patternCheck } from "./envoy-patterns.ts";
import { envoyDuration, type Flavour, isHeaderName, literal, type Warn } from "./envoy-values.ts";
import { headerEdits } from "./header-edits.ts";
import { routeMatch } from "./route-match.ts";
import type { EnvoyJson, RuleProblem } from "./source.ts";

/** The conditions of a retry that are statuses of gRPC. */
const GRPC_RETRIES = ["cancelled", "deadline-exceeded", "internal", "resource-exhausted", "unavailable"];
/** gRPC calls only instances that it is connected to, and repeats by itself a call that no server has seen. */
const GRPC_OWN_RETRIES = ["connect-failure", "refused-stream"];
const GRPC_RETRIES_MAX = 4;
/** A split's weight is in hundredths of a percent. */
const WEIGHT_MAX = 10_000;
/** Building from this much of an entry takes about as long as handling a row. */
const ROW_CHARS = 64;

/** Collects warnings about one entry, each once. `where` is such as `service-router "web": Routes[0].Match.HTTP.` */
export const warnInto =
  (problems: RuleProblem[], where: string): Warn =>
  (field, what) => {
    const message = `${where}${field} ${what}`;
    if (problems.length < 100 && !problems.some((each) => each.message === message))
      problems.push({ effect: "warning", message });
  };

/** The last route matches everything. `clusterName` gets the key of a resolver in `chain.Nodes`. */
export function* routesOf(
  chain: DiscoveryChain,
  clusterName: (resolverKey: string) => string,
  flavour: Flavour,
): Work<{ routes: EnvoyJson[]; problems: RuleProblem[] }> {
  const problems: RuleProblem[] = [];
  const isUsable = patternCheck();
  const start = chain.Nodes[chain.StartNode]!;
  const steps = start.Type === "router" ? start.Routes : [{ Definition: {}, NextNode: chain.StartNode }];
  const ofChain = (kind: string): Warn => warnInto(problems, `${kind} in the chain of ${quote(chain.ServiceName)}: `);
  /** By node of the chain: the fields that send a request to it. They are built once, as many routes may lead there. */
  const ways = new Map<string, EnvoyJson>();
  const routes: EnvoyJson[] = [];
  for (const [at, { Definition, NextNode }] of steps.entries()) {
    const { Match, Destination = {} } = Definition;
    const { PathRegex, Header = [], QueryParam = [] } = Match?.HTTP ?? {};
    yield* isUsable.prepare([PathRegex, ...[...Header, ...QueryParam].map(({ Regex }) => Regex)]);
    yield Math.ceil(textSize(Definition) / ROW_CHARS);
    const where = `service-router ${quote(chain.ServiceName)}: Routes[${at}].`;
    const match = routeMatch(Match?.HTTP ?? {}, flavour, isUsable, warnInto(problems, `${where}Match.HTTP.`));
    if (match === null) continue;
    const warn = warnInto(problems, `${where}Destination.`);
    const next = chain.Nodes[NextNode]!;
    if (!ways.has(NextNode))
      ways.set(NextNode, {
        ...(next.Type === "splitter"
          ? yield* weighted(next, clusterName, flavour, ofChain("service-splitter"))
          : { cluster: clusterName(NextNode) }),
        ...(next.Type !== "router" && hashPolicies(next.LoadBalancer, flavour, ofChain("service-resolver"))),
      });
    // As in Consul, a resolver's timeout applies only if no router or splitter comes before it.
    const timeout = start.Type === "resolver" ? start.Resolver.RequestTimeout : Destination.RequestTimeout;
    const route = {
      ...ways.get(NextNode),
      ...(flavour === "grpc"
        ? grpcAction(Destination, timeout, warn)
        : envoyAction(Destination, timeout, Match?.HTTP ?? {}, warn)),
    };
    routes.push({ match, route, ...headerEdits(Destination, flavour, warn) });
  }
  return { routes, problems };
}

function* weighted(
  node: SplitterNode,
  clusterName: (key: string) => string,
  flavour: Flavour,
  warn: Warn,
): Work<EnvoyJson> {
  const weights = node.Splits.map(({ Weight }) => Math.min(Math.round(Weight * 100), WEIGHT_MAX));
  if (weights.some((weight) => weight < 0)) warn("Splits.Weight", "is negative, and counts as 0");
  // Nested splits may all be rounded to 0.
  if (!weights.some((weight) => weight > 0)) weights.fill(1);
  const clusters = new Map<string, { weight: number }>();
  for (const [at, { Definition, NextNode }] of node.Splits.entries()) {
    if (weights[at]! <= 0) continue;
    yield Math.ceil(textSize(Definition) / ROW_CHARS);
    const edits = headerEdits(Definition, flavour, (field, what) => warn(`Splits.${field}`, what));
    const cluster = { name: clusterName(NextNode), ...edits };
    // Some gRPC libraries keep only the last weight of a repeated cluster.
    const key = JSON.stringify(cluster);
    clusters.set(key, { ...cluster, weight: weights[at]! + (clusters.get(key)?.weight ?? 0) });
  }
  return { weighted_clusters: { clusters: [...clusters.values()] } };
}

function hashPolicies(balancer: ChainLoadBalancer | undefined, flavour: Flavour, warn: Warn): EnvoyJson {
  const policies = (balancer?.HashPolicies ?? []).flatMap((policy): EnvoyJson[] => {
    const { Field, FieldValue: name = "", CookieConfig: { Session, TTL = 0, Path } = {} } = policy;
    const only = (source: EnvoyJson): EnvoyJson[] => [{ ...source, ...(policy.Terminal && { terminal: true }) }];
    if (policy.SourceIP)
      // A channel stands for the client's address, which gRPC does not know.
      return only(
        flavour === "grpc"
          ? { filter_state: { key: "io.grpc.channel_id" } }
          : { connection_properties: { source_ip: true } },
      );
    if (Field === undefined) return [];
    const isMetadata = Field === "header" && /^[\w.-]+$/.test(name) && !/-bin$/i.test(name);
    if (flavour === "grpc" ? !isMetadata : Field === "header" && !isHeaderName(name.replace(/^:/, ""))) {
      warn("LoadBalancer.HashPolicies", `names the ${Field} ${quote(name)}, which this client cannot hash`);
      return [];
    }
    if (Field === "header") return only({ header: { header_name: name.toLowerCase() } });
    if (Field === "query_parameter") return only({ query_parameter: { name } });
    // With a time to live, Envoy sets a missing cookie. 0 makes it last for the browser's session.
    const ttl = (Session || TTL > 0) && { ttl: envoyDuration(TTL) };
    return only({ cookie: { name, ...ttl, ...(Path && { path: Path }) } });
  });
  return policies.length > 0 ? { hash_policy: policies } : {};
}

type Timeout = string | number | undefined;

function envoyAction(destination: RouteDestination, timeout: Timeout, match: RouteMatch, warn: Warn): EnvoyJson {
  const { PrefixRewrite, IdleTimeout, NumRetries, RetryOnStatusCodes = [] } = destination;
  const conditions = retryConditions(destination);
  if (RetryOnStatusCodes.length > 0) conditions.add("retriable-status-codes");
  const retry_policy = {
    retry_on: [...conditions].join(),
    ...(NumRetries && { num_retries: NumRetries }),
    ...(RetryOnStatusCodes.length > 0 && { retriable_status_codes: RetryOnStatusCodes }),
  };
  return {
    ...(PrefixRewrite && rewrite(PrefixRewrite, match, warn)),
    ...(timeout && { timeout: envoyDuration(timeout) }),
    ...(IdleTimeout && { idle_timeout: envoyDuration(IdleTimeout) }),
    ...((conditions.size > 0 || NumRetries) && { retry_policy }),
  };
}

function rewrite(prefix: string, { PathPrefix, CaseInsensitive }: RouteMatch, warn: Warn): EnvoyJson {
  if (/[\0\r\n]/.test(prefix)) {
    warn("PrefixRewrite", "is ignored, because it has a line break or a null character");
    return {};
  }
  if (prefix !== "/" || PathPrefix === undefined) return { prefix_rewrite: prefix };
  // Replacing "/api" by "/" would turn "/api/users" into "//users".
  const regex = `${CaseInsensitive ? "(?i)" : ""}^${literal(PathPrefix)}/?`;
  return { regex_rewrite: { pattern: { regex }, substitution: "/" } };
}

function grpcAction(destination: RouteDestination, timeout: Timeout, warn: Warn): EnvoyJson {
  const { NumRetries = 1 } = destination;
  for (const field of ["PrefixRewrite", "IdleTimeout", "RetryOnStatusCodes"] as const)
    if (destination[field]?.length) warn(field, "is ignored, because gRPC does not have it");
  const conditions = [...retryConditions(destination)].filter((each) => !GRPC_OWN_RETRIES.includes(each));
  const statuses = conditions.filter((each) => GRPC_RETRIES.includes(each));
  for (const each of conditions)
    if (!statuses.includes(each)) warn("RetryOn", `has ${quote(each)}, which gRPC ignores; use "unavailable"`);
  if (statuses.length > 0 && NumRetries > GRPC_RETRIES_MAX)
    warn("NumRetries", `counts as ${GRPC_RETRIES_MAX}, which is gRPC's limit`);
  const retry_policy = { retry_on: statuses.join(), num_retries: Math.min(NumRetries || 1, GRPC_RETRIES_MAX) };
  const limit = envoyDuration(timeout ?? 0);
  // Over 24 days counts as none. gRPC for Java fails every call if the timeout is 116 days or more.
  const hasLimit = limit !== "0s" && Number.parseFloat(limit) * 1000 <= TIMER_MS_MAX;
  return {
    ...(hasLimit && { max_stream_duration: { max_stream_duration: limit } }),
    ...(statuses.length > 0 && { retry_policy }),
  };
}

const retryConditions = ({ RetryOn = [], RetryOnConnectFailure }: RouteDestination): Set<string> =>
  new Set([
    ...RetryOn.flatMap((each) => each.split(/[\s,]+/)).filter((each) => each !== ""),
    ...(RetryOnConnectFailure ? ["connect-failure"] : []),
  ]);

// A resolver of a discovery chain as a cluster whose endpoints come from the same stream:
// https://www.envoyproxy.io/docs/envoy/latest/api-v3/config/cluster/v3/cluster.proto
import type {
  ChainLoadBalancer,
  ChainTarget,
  DiscoveryChain,
  ResolverNode,
} from "../../../../types/discovery-chain.ts";
import type { Work } from "../../../../util/interruptible-work.ts";
import { quote } from "../../../../util/quote.ts";
import { textSize } from "../../config-entry/text-size.ts";
import { envoyDuration, type Flavour, SAME_STREAM, type Warn } from "./envoy-values.ts";
import { warnInto } from "./routes.ts";
import type { EnvoyJson, RuleProblem } from "./source.ts";

/** Entries in a hash ring, in Envoy and gRPC: the default minimum, and the default maximum, which is also the limit. */
const RING_SIZE = { least: 1024, most: 8_388_608 };
/**
 * The highest `ChoiceCount` of the policy `least_request`. gRPC has its own limit. Envoy has none, and draws that many
 * instances for every request.
 */
const CHOICES_MAX = { grpc: 10, envoy: 100 };

/** The resolvers of a chain, with their keys. Each needs a cluster. */
export const resolversOf = (chain: DiscoveryChain): [key: string, node: ResolverNode][] =>
  Object.entries(chain.Nodes).filter((entry): entry is [string, ResolverNode] => entry[1].Type === "resolver");

/** A resolver's own target, then its failover targets. */
export const targetsOf = (chain: DiscoveryChain, { Resolver }: ResolverNode): ChainTarget[] =>
  [...new Set([Resolver.Target, ...(Resolver.Failover?.Targets ?? [])])].map((id) => chain.Targets[id]!);

/** The most that the chains of one sidecar, or the chain of one name, may take once they are written out. */
export const WRITTEN_OUT_MAX: number = 16 * 2 ** 20;
/** Why a chain is not served. */
export const TOO_LARGE: string = `is over ${WRITTEN_OUT_MAX / 2 ** 20} MiB once each route has its splits and each subset its failover targets (use fewer of them)`;

const writtenOut = new WeakMap<DiscoveryChain, number>();

/** About how many characters a chain's resources take. A chain names a splitter or a target, but Envoy needs copies. */
export function* sizeWrittenOut(chain: DiscoveryChain): Work<number> {
  let size = writtenOut.get(chain);
  if (size !== undefined) return size;
  size = 0;
  for (const key of Object.keys(chain.Nodes)) {
    const node = chain.Nodes[key]!;
    if (node.Type === "router")
      for (const { Definition, NextNode } of node.Routes) {
        const next = chain.Nodes[NextNode]!;
        size += textSize(Definition) + textSize(next.Type === "resolver" ? next.LoadBalancer : next);
        yield 1;
      }
    else if (node.Type === "splitter") size += textSize(node);
    else
      for (const target of targetsOf(chain, node)) {
        size += textSize(target);
        yield 1;
      }
    if (size > WRITTEN_OUT_MAX) break;
  }
  writtenOut.set(chain, size);
  return size;
}

/** True if instances are chosen by a hash of the request. */
export const isHashed = (balancer: ChainLoadBalancer | undefined): boolean =>
  balancer?.Policy === "ring_hash" || balancer?.Policy === "maglev";

/** The fields of any cluster whose endpoints have the same name. */
export const edsCluster = (name: string): EnvoyJson => ({
  name,
  type: "EDS",
  eds_cluster_config: { eds_config: SAME_STREAM },
});

/** A cluster without TLS, protocol options or limits. A sidecar adds those. */
export function clusterOf(
  name: string,
  chain: DiscoveryChain,
  node: ResolverNode,
  flavour: Flavour,
): { cluster: EnvoyJson; problems: RuleProblem[] } {
  const problems: RuleProblem[] = [];
  const target = chain.Targets[node.Resolver.Target]!;
  const warn = warnInto(problems, `service-resolver ${quote(target.Service)}: `);
  if (node.Resolver.Failover?.Policy?.Mode === "order-by-locality")
    warn("Failover.Policy", "is ignored: targets take over in the order in which they are written");
  if (target.PrioritizeByLocality?.Mode === "failover")
    warn("PrioritizeByLocality", "is ignored: instances in all localities get traffic");
  const timeout = envoyDuration(node.Resolver.ConnectTimeout);
  const cluster = {
    ...edsCluster(name),
    connect_timeout: timeout === "0s" ? "5s" : timeout,
    // Otherwise Envoy calls ejected instances again once they are the majority.
    ...(flavour === "envoy" && { common_lb_config: { healthy_panic_threshold: { value: 0 } } }),
    ...balancing(node.LoadBalancer ?? {}, flavour, warn),
  };
  return { cluster, problems };
}

function balancing(balancer: ChainLoadBalancer, flavour: Flavour, warn: Warn): EnvoyJson {
  const { Policy = "round_robin", RingHashConfig, LeastRequestConfig: { ChoiceCount = 2 } = {} } = balancer;
  if (flavour === "grpc" && (Policy === "random" || Policy === "maglev")) {
    const instead = Policy === "random" ? "round_robin" : "ring_hash";
    warn("LoadBalancer.Policy", `is ${quote(Policy)}, which gRPC does not have; it uses ${quote(instead)}`);
    return { lb_policy: instead.toUpperCase() };
  }
  if (Policy === "least_request") {
    const config = { choice_count: Math.min(Math.max(ChoiceCount, 2), CHOICES_MAX[flavour]) };
    if (config.choice_count !== ChoiceCount)
      warn("LoadBalancer.LeastRequestConfig.ChoiceCount", `is out of range, and counts as ${config.choice_count}`);
    if (flavour === "envoy") return { lb_policy: "LEAST_REQUEST", least_request_lb_config: config };
    warn("LoadBalancer.Policy", 'is "least_request", which only gRPC for Go and Java have; others use "round_robin"');
    // A library takes the first policy that it knows.
    const endpoint_picking_policy = {
      policies: [policy("least_request", "LeastRequest", config), policy("round_robin", "RoundRobin", {})],
    };
    return {
      load_balancing_policy: { policies: [policy("wrr_locality", "WrrLocality", { endpoint_picking_policy })] },
    };
  }
  if (RingHashConfig === undefined) return { lb_policy: Policy.toUpperCase() };
  // A very large size is a bigint.
  const MinimumRingSize = Number(RingHashConfig.MinimumRingSize ?? 0);
  const MaximumRingSize = Number(RingHashConfig.MaximumRingSize ?? 0);
  const most = Math.min(MaximumRingSize || RING_SIZE.most, RING_SIZE.most);
  const least = Math.min(MinimumRingSize || RING_SIZE.least, most);
  if (MinimumRingSize > least || MaximumRingSize > most)
    warn("LoadBalancer.RingHashConfig", `is out of range, so the ring has ${least} to ${most} entries`);
  return { lb_policy: "RING_HASH", ring_hash_lb_config: { minimum_ring_size: least, maximum_ring_size: most } };
}

function policy(name: string, message: string, fields: EnvoyJson): EnvoyJson {
  const type = `type.googleapis.com/envoy.extensions.load_balancing_policies.${name}.v3.${message}`;
  return { typed_extension_config: { name, typed_config: { "@type": type, ...fields } } };
}

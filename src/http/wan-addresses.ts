// With `translate_wan_addrs`, nodes and services in other datacenters are returned with their WAN addresses and ports,
// if they have any. See
// https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/general#translate_wan_addrs
import type { NodeServices, ServiceInstance } from "../state/reads/results.ts";
import type { Node, NodeService } from "../types/records.ts";
import type { Context } from "./handler-context.ts";
import type { Encoding } from "./json-encoding.ts";

/** The WAN address tags, in order of preference. */
const TAGS = ["wan", "wan_ipv4", "wan_ipv6"] as const;

/** Wraps an encoding so that it translates addresses. Returns it unchanged if translation is off. */
export function withWanAddresses<R>(
  c: Context,
  encoding: Encoding<R>,
  seenFrom: (value: R, datacenter: string) => R,
): Encoding<R> {
  const { config, datacenter } = c.agent;
  if (!config.translateWanAddrs) return encoding;
  const { parts } = encoding;
  return {
    ...(parts && { parts: (value: R) => parts(seenFrom(value, datacenter)) }),
    form: `${encoding.form}-wan`,
    encode: (value, headers) => encoding.encode(seenFrom(value, datacenter), headers),
  };
}

/** Translates a node's address for a client in `datacenter`. */
function nodeSeenFrom(node: Node, datacenter: string): Node {
  const tag = node.Datacenter === datacenter ? undefined : TAGS.find((name) => node.TaggedAddresses?.[name]);
  return tag === undefined ? node : { ...node, Address: node.TaggedAddresses?.[tag] as string };
}

function serviceByWan(service: NodeService): NodeService {
  const tag = TAGS.find((name) => service.TaggedAddresses?.[name]?.Address);
  const at = tag === undefined ? undefined : service.TaggedAddresses?.[tag];
  return at === undefined ? service : { ...service, Address: at.Address, Port: at.Port || service.Port };
}

/** Translates node addresses for a client in `datacenter`. */
export const nodesSeenFrom = (nodes: readonly Node[], datacenter: string): readonly Node[] =>
  nodes.map((node) => nodeSeenFrom(node, datacenter));

/** Translates the addresses of service instances for a client in `datacenter`. */
export function instancesSeenFrom<T extends ServiceInstance>(
  instances: readonly T[],
  datacenter: string,
): readonly T[] {
  return instances.map((instance) =>
    instance.Node.Datacenter === datacenter
      ? instance
      : { ...instance, Node: nodeSeenFrom(instance.Node, datacenter), Service: serviceByWan(instance.Service) },
  );
}

/** Translates the addresses of a node and its services for a client in `datacenter`. */
export function nodeServicesSeenFrom(value: NodeServices | null, datacenter: string): NodeServices | null {
  if (value === null || value.Node.Datacenter === datacenter) return value;
  return { Node: nodeSeenFrom(value.Node, datacenter), Services: value.Services.map(serviceByWan) };
}

// The healthy instances of a target and of its failover targets, as the endpoints of one cluster:
// https://www.envoyproxy.io/docs/envoy/latest/api-v3/config/endpoint/v3/endpoint.proto
import { instancesSeenFrom } from "../../../../http/wan-addresses.ts";
import type { InstanceHealth } from "../../../../state/reads/results.ts";
import type { ChainTarget } from "../../../../types/discovery-chain.ts";
import type { Work } from "../../../../util/interruptible-work.ts";
import { formatIp, parseIp } from "../../../../util/ip-address.ts";
import { quote } from "../../../../util/quote.ts";
import type { Built, EnvoyJson, Mesh, RuleProblem, XdsSource } from "./source.ts";
import { mapped, shared } from "./steps.ts";

/**
 * The highest weight of an instance, as in a registration with an agent. The catalog's own API has no limit, and a sum
 * of weights must fit 32 bits.
 */
const WEIGHT_MAX = 65_535;
/** In percent. Envoy then keeps all traffic in a priority while one in a thousand of its instances works. */
const OVERPROVISIONING = 100_000;
/** Starting to read a target's instances takes about as long as handling this many rows. */
const READING_ROWS = 16;
const PROBLEMS_MAX = 100;

/** How the instances of targets are read and listed. */
export interface EndpointOptions {
  /** True for the sidecars and native instances of the services. */
  readonly connect: boolean;
  /** Makes a locality of each weight. gRPC's round robin obeys only the weights of localities. */
  readonly weighsLocalities?: boolean;
}

/** The instances of one target, of any health. */
export interface InstanceGroup {
  readonly id: string;
  readonly instances: readonly InstanceHealth[];
  readonly onlyPassing?: boolean;
  /** The name of the agent's own datacenter. It is set only if the instances are in another. */
  readonly seenFrom?: string;
}

/** What `endpointsOf` needs of a target. */
export type EndpointsTarget = Pick<ChainTarget, "ID" | "Service" | "Datacenter" | "Peer" | "MeshGateway" | "Subset">;

/** The endpoints called `name`. A later target takes over only if the earlier ones have no healthy instance. */
const endpointsSource = (name: string, targets: readonly EndpointsTarget[], options: EndpointOptions): XdsSource => ({
  key: JSON.stringify(["endpoints", name, targets, options]),
  build: (mesh) => endpointsOf(mesh, name, targets, options),
});

/** The healthy instances of a service in this datacenter, under its own name. No entry affects them. */
export const serviceSource = (service: string): XdsSource =>
  endpointsSource(service, [{ ID: service, Service: service, MeshGateway: {}, Subset: {} }], { connect: false });

/** Gives no resource, but a problem, if the first target cannot be read. A client then keeps the list that it has. */
export function* endpointsOf(
  mesh: Mesh,
  name: string,
  targets: readonly EndpointsTarget[],
  options: EndpointOptions,
): Work<Built | null> {
  const problems: RuleProblem[] = [];
  const groups: InstanceGroup[] = [];
  let isLoading = false;
  let absent = "";
  /** The positions of the targets that cannot be read. */
  const unknown: number[] = [];
  for (const [at, target] of targets.entries()) {
    const { ID: id, Service: service, Datacenter: datacenter = mesh.datacenter, Subset } = target;
    const warn = (what: string): unknown =>
      problems.length < PROBLEMS_MAX && problems.push({ effect: "warning", message: `target ${quote(id)}: ${what}` });
    yield READING_ROWS;
    if (target.Peer !== undefined) {
      warn("Peer is not supported, so the target has no instances");
      continue;
    }
    const isRemote = datacenter !== mesh.datacenter;
    if (isRemote && ["local", "remote"].includes(target.MeshGateway.Mode ?? ""))
      warn("MeshGateway.Mode is not supported, so instances are called directly (see docs/way-in.md)");
    const reading = mesh.instances({ service, datacenter, filter: Subset.Filter ?? "", connect: options.connect });
    if (reading.state === "loaded") {
      // Only the targets before the first slow one count, so that none takes over out of turn.
      const group = { id, instances: reading.value, onlyPassing: Subset.OnlyPassing === true };
      if (at === 0 && !options.connect && !Subset.Filter && reading.value.length === 0)
        absent = `No service named ${quote(service)} is registered in ${datacenter}, or the token may not see it`;
      if (!isLoading && group.instances.length > 0)
        groups.push(isRemote ? { ...group, seenFrom: mesh.datacenter } : group);
    } else if (reading.state === "loading") isLoading = true;
    else {
      warn(`its instances cannot be read: ${reading.error.message}`);
      // These come from a filter that can never match.
      if (reading.error.code === "invalid-request" || reading.error.code === "refused") continue;
      unknown.push(at);
      // The servers of this datacenter are away. That is no reason to leave it.
      if (at === 0 && !isRemote) return { resources: [], problems, parts: [] };
    }
  }
  const key = JSON.stringify([name, options, groups.map((group) => ({ ...group, instances: null }))]);
  const lists = groups.map(({ instances }) => instances);
  const built = yield* shared(mesh, key, lists, () => assignmentOf(name, groups, options));
  const isEmpty = (built.resources[0]!.body["endpoints"] as unknown[]).length === 0;
  if (isEmpty && isLoading) return null;
  if (isEmpty && absent !== "") problems.push({ effect: "warning", message: `${absent}, so calls to it fail` });
  let { resources } = built;
  if (isEmpty && unknown.length > 0) resources = unknown[0] === 0 ? [] : [{ ...resources[0]!, isIncomplete: true }];
  return { resources, problems: [...problems, ...built.problems], parts: [] };
}

/** One `endpoints` resource. Each group with a healthy instance is a priority. */
export function* assignmentOf(
  name: string,
  groups: readonly InstanceGroup[],
  { weighsLocalities = false }: Omit<EndpointOptions, "connect"> = {},
): Work<Built> {
  const problems: RuleProblem[] = [];
  const endpoints: EnvoyJson[] = [];
  // gRPC rejects an address that occurs twice, even in different priorities, and a gap between priorities.
  const seen = new Set<string>();
  let priority = 0;
  for (const group of groups) {
    const { id } = group;
    const { localities, unusable } = yield* localitiesOf(group, weighsLocalities, seen);
    for (const [weight, lb_endpoints] of localities)
      endpoints.push({
        locality: { zone: id, ...(weight > 1 && { sub_zone: `weight-${weight}` }) },
        priority,
        load_balancing_weight: weighsLocalities ? weight * lb_endpoints.length : 1,
        lb_endpoints,
      });
    if (localities.size > 0) priority++;
    if (unusable.length > 0 && problems.length < PROBLEMS_MAX) {
      const which = `${quote(unusable[0]!)}${unusable.length > 1 ? ` and ${unusable.length - 1} more` : ""}`;
      const message = `target ${quote(id)}: no traffic goes to ${which}, because an instance needs an IP address as its Address, and a Port`;
      problems.push({ effect: "warning", message });
    }
  }
  const policy = priority > 1 ? { policy: { overprovisioning_factor: OVERPROVISIONING } } : {};
  const body = { cluster_name: name, endpoints, ...policy };
  return { resources: [{ kind: "endpoints", name, body }], problems, parts: [] };
}

/**
 * A group's endpoints by the weight of their locality, and the ids of its instances that lack an address.
 * @param seen addresses to leave out. The group's own are added.
 */
function* localitiesOf(
  { instances, onlyPassing = false, seenFrom }: InstanceGroup,
  weighsLocalities: boolean,
  seen: Set<string>,
): Work<{ localities: Map<number, EnvoyJson[]>; unusable: string[] }> {
  const localities = new Map<number, EnvoyJson[]>();
  const unusable: string[] = [];
  const seenHere = (instance: InstanceHealth): InstanceHealth => instancesSeenFrom([instance], seenFrom!)[0]!;
  for (const instance of seenFrom === undefined ? instances : yield* mapped(instances, seenHere)) {
    yield 1;
    const weight = weightOf(instance, onlyPassing);
    if (weight < 1) continue;
    const socket_address = socketAddressOf(instance);
    if (socket_address === null) {
      unusable.push(instance.Service.ID);
      continue;
    }
    const key = `${socket_address.address} ${socket_address.port_value}`;
    if (seen.has(key)) continue;
    seen.add(key);
    const locality = weighsLocalities ? weight : 1;
    const endpoints = localities.get(locality) ?? [];
    endpoints.push({
      endpoint: { address: { socket_address } },
      health_status: "HEALTHY",
      load_balancing_weight: weight,
    });
    localities.set(locality, endpoints);
  }
  return { localities, unusable };
}

/** Null unless the instance has an IP address and a port. */
function socketAddressOf({ Service, Node }: InstanceHealth): { address: string; port_value: number } | null {
  const ip = parseIp(Service.Address || Node.Address);
  const port = Service.Port || (Service.Ports?.find(({ Default }) => Default)?.Port ?? 0);
  if (ip === null || port < 1 || port > 65_535) return null;
  return { address: formatIp(ip), port_value: port };
}

/** 0 if the instance must get no traffic. */
function weightOf({ Service: { Weights }, Checks }: InstanceHealth, onlyPassing: boolean): number {
  let weight = Weights.Passing;
  for (const { Status } of Checks) {
    if (Status === "passing") continue;
    if (Status === "critical" || onlyPassing) return 0;
    weight = Weights.Warning;
  }
  return Math.min(Number(weight), WEIGHT_MAX);
}

// The catalog: https://developer.hashicorp.com/consul/api-docs/catalog.
import { type Need, type Rights, toRead } from "../acl/rights.ts";
import type { FieldSet } from "../filter/field-types.ts";
import { nodeFields, nodeServiceFields, serviceNodeFields } from "../filter/record-fields.ts";
import { compileFilter } from "../filter/filter.ts";
import type { CommandResult } from "../state/command.ts";
import {
  type CatalogDeregister,
  type CatalogRegister,
  sameCheck,
  sameNode,
  sameService,
} from "../state/commands/catalog.ts";
import { requireRoomForTags } from "../state/storage/room-for-tags.ts";
import type { NodeServices, StoreRead, ServiceInstance } from "../state/reads/results.ts";
import type { StateStore } from "../state/store.ts";
import { isHeartbeat } from "../state/tables/checks.ts";
import { NODES_TOPIC } from "../state/tables/nodes.ts";
import { INSTANCES_TOPIC } from "../state/tables/services.ts";
import { refused } from "../types/error.ts";
import type { Node, NodeService } from "../types/records.ts";
import { isUuid } from "../util/bytes.ts";
import { userMap } from "../util/user-map.ts";
import { filtered, sorted, type Work } from "../util/interruptible-work.ts";
import { deregisterNeeds, nodeNeeds, refuseDeregister, registerNeeds } from "./catalog-permissions.ts";
import {
  anyToken,
  type CommandEndpoint,
  keyOf,
  type PrepareContext,
  type Prepared,
  type QueryEndpoint,
} from "./endpoint.ts";
import { hasMeta, isNarrowed, narrowed, type Narrowing, narrowingKey, shownAndNarrowed } from "./filter-and-sort.ts";
import { nodeServiceShape, serviceNodeShape } from "./api-format.ts";
import { seesInstance, seesNode, seesService, visibleAmong, withFields } from "./acl-filter.ts";
import { itself } from "./gateway-checks.ts";
import { type Shown, wideQuery, type WideRead } from "./wide-reads.ts";

/** Registers a node with a service and checks. */
export const catalogRegister: CommandEndpoint<CatalogRegister, true> = {
  kind: "command",
  name: "catalog.register",
  gateway: { route: "/v1/catalog/register", isWrite: true, values: null },
  isSheddable: (request) => !hasHeartbeat(request),
  isBatchable: true,
  replay: written,
  // As in Consul, anybody may resend an unchanged node. But only a token that may write the node gets its request into
  // the log: for any other, `denied` reports success and writes nothing.
  needs(request, state) {
    const needs = registerNeeds(request, state);
    return needs.length > 0 ? needs : nodeNeeds(state, request.node);
  },
  denied(rights, request, state) {
    const missing = registerNeeds(request, state).find((need) => !rights.meets(need));
    if (missing !== undefined) throw rights.refusal(missing);
    checkRegistration(request);
    return true;
  },
  prepare(context, request): Prepared<true> {
    const { node, service, checks, skipNodeUpdate } = request;
    checkRegistration(request);
    // Copy the fields one by one: a forwarded request could carry command fields that only the leader may set.
    const command: CatalogRegister = {
      type: "catalog.register",
      node: { ...node, Datacenter: context.datacenter },
      service: service === null || service.ID !== "" ? service : { ...service, ID: service.Service },
      checks,
      skipNodeUpdate,
    };
    if (hasHeartbeat(command) && onlyRenews(context, command)) return { answer: true, isRenewal: true };
    return { command, reply: written };
  },
};

/**
 * True if a check is a heartbeat: one whose TTL the leader keeps, and which each registration renews. It guards against
 * malformed input, because a forwarded request has not been validated yet.
 */
const hasHeartbeat = (request: CatalogRegister): boolean =>
  Array.isArray(request?.checks) && request.checks.some((check) => check && isHeartbeat(check));

/** Restarts the TTLs of a registration's heartbeats. True if it changes nothing else, and so needs no log entry. */
function onlyRenews(context: PrepareContext, { node, service, checks }: CatalogRegister): boolean {
  const { state } = context;
  const renewed = checks.filter((check) => isHeartbeat(check) && context.renewHeartbeat(node.Node, check.CheckID));
  if (service === null || renewed.length < checks.length) return false;
  const storedNode = state.nodeNamed(node.Node);
  const instance = state.instance(node.Node, service.ID);
  if (storedNode === null || instance?.ID !== service.ID) return false;
  const ofService = { ServiceName: service.Service, ServiceTags: service.Tags };
  return (
    sameNode(storedNode, node) &&
    sameService(instance, service) &&
    checks.every(
      (check) =>
        check.Node === node.Node && sameCheck(state.check(node.Node, check.CheckID).value!, { ...check, ...ofService }),
    )
  );
}

function checkRegistration({ node, service, skipNodeUpdate }: CatalogRegister): void {
  checkNode(node.Node, node.ID);
  if (node.Address === "" && !skipNodeUpdate) throw refused("Must provide address if SkipNodeUpdate is not set");
  if (service !== null) checkService(service.ID, service.Service, service.Address);
}

function written(result: CommandResult): true {
  if (!result.ok) throw refused(result.error.message);
  return true;
}

/** @throws OperationalError with Consul's message if the node has no name or its ID is not a UUID. */
export function checkNode(name: string, id: string): void {
  if (name === "") throw refused("Must provide node");
  if (id !== "" && !isUuid(id)) throw refused(`Bad node ID: '${id}' is not a UUID`);
}

/** @throws OperationalError with Consul's message if the service has no name or has a wildcard address. */
export function checkService(id: string, name: string, address: string): void {
  if (id === "" && name === "")
    throw refused(
      "service name (Service.Service) is required; both Service ID (Service.ID) and Service Name cannot be empty",
    );
  if (name === "") throw refused("Must provide service name (Service.Service) when service ID is provided");
  if (address === "0.0.0.0" || address === "::" || address === "[::]") throw refused("Invalid service address");
}

/** Removes a node, a service or a check. Succeeds even if it does not exist. */
export const catalogDeregister: CommandEndpoint<CatalogDeregister, true> = {
  kind: "command",
  name: "catalog.deregister",
  gateway: { route: "/v1/catalog/deregister", isWrite: true, values: null },
  isBatchable: true,
  replay: written,
  needs: deregisterNeeds,
  denied: refuseDeregister,
  prepare(_context, { node, serviceId, checkId }): Prepared<true> {
    if (node === "") throw refused("Must provide node");
    return { command: { type: "catalog.deregister", node, serviceId, checkId }, reply: written };
  },
};

export const catalogNodes: QueryEndpoint<Narrowing, readonly Node[]> = {
  kind: "query",
  name: "catalog.nodes",
  gateway: { route: "/v1/catalog/nodes" },
  needs: anyToken,
  ...wideQuery<Narrowing, readonly Node[]>({
    rows: (state) => state.catalogRows("nodes"),
    read(state, narrowing, rights) {
      const read = state.catalogSnapshot(NODES_TOPIC);
      const value = shownAndNarrowed(state, read.value.nodes(), narrowing, {
        fields: nodeFields,
        isVisible: (node) => seesNode(rights, node.Node),
        nodeOf: (node) => node,
      });
      return { ...read, value };
    },
  }),
  key: (narrowing) => prefixed("catalog.nodes", narrowingKey(narrowing)),
};

const ALL_NODES: Need = { ...toRead("node"), scope: "prefix" };

/** Service names with the union of their tags. Only instances on readable nodes count. */
export const catalogServices: QueryEndpoint<Narrowing, ReadonlyMap<string, readonly string[]>> = {
  kind: "query",
  name: "catalog.services",
  gateway: { route: "/v1/catalog/services" },
  needs: anyToken,
  sourceFor: (rights) => (rights.meets(ALL_NODES) ? catalogServices : servicesByInstance),
  visible(services, rights, narrowing, state) {
    if (needsInstances(narrowing, rights)) return servicesByInstance.visible(services, rights, narrowing, state);
    const shown = new Map([...services].filter(([name]) => seesService(rights, name)));
    return shown.size === services.size ? services : shown;
  },
  run(state, narrowing) {
    if (isNarrowed(narrowing)) return servicesByInstance.run(state, narrowing);
    requireRoomForTags(state);
    return state.services();
  },
  wide: {
    rows: (state, narrowing, _max, rights) => (needsInstances(narrowing, rights) ? state.catalogRows("services") : 0),
    read: readByInstance,
  },
  key: (narrowing) => prefixed("catalog.services", narrowingKey({ ...narrowing, near: "" })),
};

const needsInstances = (narrowing: Narrowing, rights: Rights): boolean =>
  isNarrowed(narrowing) || !rights.meets(ALL_NODES);

/** Like `catalogServices`, but also wakes when an instance moves between nodes without changing any name or tag. */
const servicesByInstance: typeof catalogServices = {
  ...catalogServices,
  ...wideQuery(catalogServices.wide!),
  key: (narrowing) => prefixed("catalog.services-by-instance", narrowingKey({ ...narrowing, near: "" })),
};

type ServiceTags = ReadonlyMap<string, readonly string[]>;

function readByInstance(
  state: StateStore,
  { nodeMeta, filter }: Narrowing,
  rights: Rights,
): StoreRead<Work<Shown<ServiceTags>>> {
  const matches = filter === "" ? null : compileFilter(filter, serviceNodeFields);
  requireRoomForTags(state);
  const read = state.catalogSnapshot(INSTANCES_TOPIC, NODES_TOPIC);
  function* work(): Work<Shown<ServiceTags>> {
    const tags = new Map<string, Set<string>>();
    let isFiltered = false;
    for (const instance of read.value.instances()) {
      const { Node: node, Service: service } = instance;
      if (!seesInstance(rights, instance)) isFiltered = true;
      else if (hasMeta(node.Meta, nodeMeta) && matches?.(serviceNodeShape(instance)) !== false) {
        const known = tags.get(service.Service) ?? new Set();
        for (const tag of service.Tags) known.add(tag);
        tags.set(service.Service, known);
      }
      yield 1;
    }
    const names = yield* sorted([...tags.keys()], (a, b) => (a < b ? -1 : 1));
    return { value: new Map(names.map((name) => [name, [...tags.get(name)!].sort()])), isFiltered };
  }
  return { ...read, value: work() };
}

export interface ServiceArgs extends Narrowing {
  service: string;
  tags: readonly string[];
  connect: boolean;
  /** Apply central defaults to proxies and gateways. */
  isMerged?: boolean;
}

export const serviceKey = (name: string, args: ServiceArgs, ...more: readonly (string | boolean)[]): string | null => {
  const narrowing = narrowingKey(args);
  return narrowing === null
    ? null
    : keyOf(name, args.service, args.connect, Boolean(args.isMerged), ...more, narrowing, ...args.tags);
};

/** Implements `visible` for the endpoints that list one service's instances. */
export function visibleOfService<T extends ServiceInstance>(
  rows: readonly T[],
  rights: Rights,
  args: ServiceArgs & { passing?: boolean },
  state: StateStore,
): readonly T[] {
  const isPart = isNarrowed(args) || args.tags.length > 0 || args.passing;
  const whole = isPart ? state.serviceNodes(args.service, { connect: args.connect }).value : null;
  return visibleAmong(rows, whole, (row: ServiceInstance) => seesInstance(rights, row));
}

/**
 * Builds the `wide` (the read in steps, see wide-reads.ts) of the endpoints that list one service's instances. Only a
 * filter expression makes them slow. Without one, the tokens that may see the whole answer share it.
 */
export function filteredInSteps<A extends ServiceArgs, T extends ServiceInstance>(
  run: (state: StateStore, args: A) => StoreRead<readonly T[]>,
  fields: FieldSet,
  shape: (row: T) => object,
): WideRead<A, readonly T[]> {
  return {
    rows: (state, { filter, service, connect }) => (filter === "" ? 0 : state.countInstances(service, connect)),
    read(state, args, rights) {
      const matches = compileFilter(args.filter, fields);
      const unfiltered = { ...args, filter: "" };
      const read = run(state, unfiltered);
      const visible = visibleOfService(read.value, rights, unfiltered, state);
      function* work(): Work<Shown<T[]>> {
        return { value: yield* filtered(visible, (row) => matches(shape(row))), isFiltered: visible !== read.value };
      }
      return { ...read, value: work() };
    },
  };
}

/** Proxies have names of their own, so listing them also needs access to the service behind them. */
export const connectNeeds = ({ service, connect }: ServiceArgs): Need[] =>
  connect ? [toRead("service", service)] : [];

/** Applies central defaults to the proxies and gateways in a read that `isMerged`. */
export type Merge = <T extends Pick<ServiceInstance, "Service">>(
  state: StateStore,
  read: StoreRead<readonly T[]>,
) => StoreRead<readonly T[]>;

/**
 * The `Merge` of the core, which applies no central defaults. A feature that does apply them builds these endpoints
 * again with its own `Merge`, under the same names.
 */
export const unmerged: Merge = (_state, read) => read;

/** Builds `catalogServiceNodes`. */
export function serviceNodesWith(merge: Merge): QueryEndpoint<ServiceArgs, readonly ServiceInstance[]> {
  function run(state: StateStore, args: ServiceArgs): StoreRead<readonly ServiceInstance[]> {
    const stored = state.serviceNodes(args.service, { tags: args.tags, connect: args.connect });
    const read = args.isMerged ? merge(state, stored) : stored;
    const value = narrowed(state, read.value, args, serviceNodeFields, (row) => row.Node, serviceNodeShape);
    return { ...read, value };
  }
  return {
    kind: "query",
    name: "catalog.service",
    gateway: {
      route: ({ connect }) => (connect ? "/v1/catalog/connect/*" : "/v1/catalog/service/*"),
      subject: "service",
    },
    needs: connectNeeds,
    denied: () => [],
    visible: visibleOfService,
    run,
    wide: filteredInSteps(run, serviceNodeFields, serviceNodeShape),
    key: (args) => serviceKey("catalog.service", args),
  };
}

/** The instances of a service, in the order of `health.service`. */
export const catalogServiceNodes: QueryEndpoint<ServiceArgs, readonly ServiceInstance[]> = serviceNodesWith(unmerged);

/** One node, by name or ID, or null. */
export const catalogNode: QueryEndpoint<string, Node | null> = {
  kind: "query",
  name: "catalog.node-record",
  gateway: { route: "/v1/catalog/node/*", subject: itself },
  needs: anyToken,
  visible: (node, rights) => (node !== null && seesNode(rights, node.Node) ? node : null),
  run: (state, node) => state.node(node),
  key: (node) => keyOf("catalog.node-record", node),
};

/** The first node with this address, or null. Used for reverse lookups. */
export const catalogNodeByAddress: QueryEndpoint<string, Node | null> = {
  kind: "query",
  name: "catalog.node-by-address",
  gateway: { route: "/v1/catalog/node/*", subject: itself },
  needs: anyToken,
  visible(first, rights, address, state) {
    const isVisible = ({ Node: name }: Node): boolean => seesNode(rights, name);
    return first === null || isVisible(first) ? first : state.nodeByAddress(address, isVisible).value;
  },
  run: (state, address) => state.nodeByAddress(address),
  key: (address) => keyOf("catalog.node-by-address", address),
};

/** The first service instance whose service address matches, or null. */
export const catalogServiceByAddress: QueryEndpoint<string, NodeService | null> = {
  kind: "query",
  name: "catalog.service-by-address",
  gateway: { route: "/v1/catalog/service/*", subject: itself },
  ignoresFence: true,
  needs: anyToken,
  visible(first, rights, address, state) {
    const isVisible = (each: NodeService): boolean => seesNode(rights, each.Node) && seesService(rights, each.Service);
    return first === null || isVisible(first) ? first : state.serviceByAddress(address, isVisible).value;
  },
  run: (state, address) => state.serviceByAddress(address),
  key: (address) => keyOf("catalog.service-by-address", address),
};

export interface NodeServicesArgs {
  node: string;
  filter: string;
  /** Apply service rules to IDs instead of names, as Consul does for /v1/catalog/node. */
  byId?: boolean;
  /** Apply central defaults to proxies and gateways. */
  isMerged?: boolean;
}

function mergedNodeServices(state: StateStore, node: string, merge: Merge): StoreRead<NodeServices | null> {
  const read = state.nodeServices(node);
  const merged = merge(state, { ...read, value: (read.value?.Services ?? []).map((Service) => ({ Service })) });
  return { ...merged, value: read.value && { ...read.value, Services: merged.value.map(({ Service }) => Service) } };
}

/** Builds `catalogNodeServices`. */
export const nodeServicesWith = (merge: Merge): QueryEndpoint<NodeServicesArgs, NodeServices | null> => ({
  kind: "query",
  name: "catalog.node",
  gateway: { route: "/v1/catalog/node/*", subject: "node" },
  needs: anyToken,
  visible(found, rights, { node, filter, byId }, state) {
    if (found === null || !seesNode(rights, found.Node.Node)) return null;
    const whole = filter === "" ? null : (state.nodeServices(node).value?.Services ?? []);
    const isVisible = ({ ID, Service }: NodeService): boolean => seesService(rights, byId ? ID : Service);
    return withFields(found, { Services: visibleAmong(found.Services, whole, isVisible) });
  },
  run(state, { node, filter, isMerged }) {
    const read = isMerged ? mergedNodeServices(state, node, merge) : state.nodeServices(node);
    if (read.value === null || filter === "") return read;
    const matches = compileFilter(filter, nodeServiceFields);
    const Services = read.value.Services.filter((service) => matches(nodeServiceShape(service)));
    return { ...read, value: { Node: read.value.Node, Services } };
  },
  key: ({ node, filter, byId, isMerged }) => keyOf("catalog.node", node, filter, Boolean(byId), Boolean(isMerged)),
});

/** A node with its services, or null. */
export const catalogNodeServices: QueryEndpoint<NodeServicesArgs, NodeServices | null> = nodeServicesWith(unmerged);

const prefixed = (name: string, narrowing: string | null): string | null =>
  narrowing === null ? null : `${name}:${narrowing}`;

/** Converts tags by service name to the API's format, a `UserMap`. */
export function tagsByService(services: ReadonlyMap<string, readonly string[]>): Record<string, readonly string[]> {
  const map = userMap<readonly string[]>();
  for (const [name, tags] of services) map[name] = tags;
  return map;
}

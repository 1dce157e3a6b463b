// The store's reads of nodes, services and checks.

import type { HealthCheck, Node, NodeService } from "../../types/records.ts";
import { assert } from "../../util/assert.ts";
import { CatalogSnapshot } from "./catalog-snapshot.ts";
import { fold } from "../row-key.ts";
import type { InstanceHealth, NodeServices, StoreRead, ServiceInstance, ServiceOptions } from "./results.ts";
import type { Tables } from "../tables.ts";
import { CHECKS_TOPIC, checkStateTopic, nodeChecksTopic } from "../tables/checks.ts";
import { configTermTopic, linkedServices, linkTerm } from "../tables/config.ts";
import { mayBeIdPrefix, nodeAddressTopic, nodeIdTopic, NODES_TOPIC } from "../tables/nodes.ts";
import {
  downstreamsTopic,
  INSTANCES_TOPIC,
  serviceAddressTopic,
  serviceNameTopic,
  SERVICES_TOPIC,
  TYPICAL_NAMES_TOPIC,
} from "../tables/services.ts";
import type { UrlCheck } from "../tables/url-checks.ts";
import { connectTopic, nodeTopic, serviceTopic } from "../topic.ts";
import { KVReads } from "./kv.ts";

/** The catalog reads of `StateStore`. */
export class CatalogReads extends KVReads {
  /** The catalog as it is now. It has the tables whose topics are given. */
  catalogSnapshot(...topics: string[]): StoreRead<CatalogSnapshot> {
    return this.read(new CatalogSnapshot(this.tables, topics), ...topics);
  }
  /** The checks that the servers run. They hold secrets, so no answer may have one. */
  urlChecks(): UrlCheck[] {
    return this.tables.urlChecks.all();
  }
  /** One of those, or null. */
  urlCheck(checkId: string): UrlCheck | null {
    return this.tables.urlChecks.records.get(fold(checkId)) ?? null;
  }
  /** The checks of one instance. */
  instanceChecks(node: string, id: string): HealthCheck[] {
    return this.tables.checks.ofInstance(node, id).slice();
  }
  /** How many rows these tables have together. */
  catalogRows(...names: ("nodes" | "services" | "checks")[]): number {
    return names.reduce((sum, name) => sum + this.tables[name].records.size, 0);
  }
  /** All nodes, by name. */
  nodes(): StoreRead<readonly Node[]> {
    return this.read(this.tables.nodes.all(), NODES_TOPIC);
  }
  /** Finds a node by name, then by ID or by a unique ID prefix of at least two characters. */
  node(nameOrId: string): StoreRead<Node | null> {
    const { node, topics } = findNode(this.tables, nameOrId);
    return this.read(node, ...topics);
  }
  /** The node with this name. Unlike `node`, it does not take a name such as "db" for the start of an ID. */
  nodeNamed(name: string): Node | null {
    return this.tables.node(name) ?? null;
  }
  /** The node with exactly this ID, even if another node has the ID as its name. */
  nodeById(id: string): Node | null {
    return this.tables.nodes.byId(id) ?? null;
  }
  /** The instance with this ID on the node with this name. */
  instance(node: string, id: string): NodeService | null {
    return this.tables.service(node, id) ?? null;
  }
  /** The node that `node` finds, with its services. */
  nodeServices(nameOrId: string): StoreRead<NodeServices | null> {
    const { node, topics } = findNode(this.tables, nameOrId);
    const value = node === null ? null : { Node: node, Services: this.tables.servicesOn(node.Node).slice() };
    return this.read(value, ...topics);
  }
  /** Service names in order, each with its sorted tags. */
  services(): StoreRead<ReadonlyMap<string, readonly string[]>> {
    const value = new Map<string, readonly string[]>();
    this.tables.services.names.visit(null, null, ({ Name, Tags }) => {
      value.set(Name, Tags);
    });
    return this.read(value, SERVICES_TOPIC);
  }
  /** Every instance of every service, by service, node and service ID. */
  serviceInstances(): StoreRead<readonly ServiceInstance[]> {
    const value = serviceInstances(this.tables, this.tables.services.allByName());
    return this.read(value, INSTANCES_TOPIC, NODES_TOPIC);
  }
  /** Whether a service has an instance. */
  hasService(name: string): StoreRead<boolean> {
    return this.read(this.tables.servicesNamed(name).length > 0, serviceNameTopic(name));
  }
  /** The names of the instances that are neither proxies nor gateways, in order and in every spelling. */
  typicalNames(): StoreRead<string[]> {
    const names = new Set<string>();
    for (const { Kind, Service } of this.tables.services.allByName()) if (Kind === "") names.add(Service);
    return this.read([...names], TYPICAL_NAMES_TOPIC);
  }
  /** The proxies that have a service as an upstream. */
  downstreamProxies(service: string): StoreRead<readonly NodeService[]> {
    return this.read(this.tables.services.withUpstream(service).slice(), downstreamsTopic(service));
  }
  /** The instances of a service, sorted by node and service ID. */
  serviceNodes(name: string, options: ServiceOptions = {}): StoreRead<readonly ServiceInstance[]> {
    if (options.connect !== true)
      return this.read(
        serviceInstances(this.tables, this.tables.servicesNamed(name), options.tags),
        serviceTopic(name),
      );
    const { found, topics } = meshInstances(this.tables, name);
    return this.read(serviceInstances(this.tables, found, options.tags), ...topics);
  }
  /** How many instances a service has, or with `connect` how many proxies and native instances. */
  countInstances(name: string, connect: boolean): number {
    return (connect ? this.tables.services.targeting(name) : this.tables.servicesNamed(name)).length;
  }
  /** Like `serviceNodes`, with the checks of each instance. */
  healthService(name: string, options: ServiceOptions = {}): StoreRead<readonly InstanceHealth[]> {
    const { value, index, topics } = this.serviceNodes(name, options);
    return { value: instanceHealth(this.tables, value), index, topics };
  }
  /** The first node, by name, that has the address and passes the test. */
  nodeByAddress(address: string, passes: (node: Node) => boolean = () => true): StoreRead<Node | null> {
    return this.read(this.tables.nodes.withAddress(address).find(passes) ?? null, nodeAddressTopic(address));
  }
  /** The first service instance, by node and service ID, that has the address as its own and passes the test. */
  serviceByAddress(
    address: string,
    passes: (service: NodeService) => boolean = () => true,
  ): StoreRead<NodeService | null> {
    return this.read(this.tables.services.withAddress(address).find(passes) ?? null, serviceAddressTopic(address));
  }

  // Checks.

  /** All checks on a node, including service checks, sorted by check ID. */
  nodeChecks(node: string): StoreRead<readonly HealthCheck[]> {
    return this.read(this.tables.checksOn(node).slice(), nodeChecksTopic(node));
  }
  /** The checks of a service's instances, sorted by node and check ID. Excludes node checks. */
  serviceChecks(name: string): StoreRead<readonly HealthCheck[]> {
    return this.read(this.tables.checks.ofService(name).slice(), serviceTopic(name));
  }
  /** The checks with a status, or all checks for "any". Sorted by node and check ID. */
  checksInState(state: string): StoreRead<readonly HealthCheck[]> {
    if (state !== "any") return this.read(this.tables.checks.inStatus(state), checkStateTopic(state));
    return this.read(this.tables.checks.all(), CHECKS_TOPIC);
  }
  /** Like `checksInState`, but one at a time and unaffected by later writes. */
  checksSnapshot(state: string): Iterable<HealthCheck> {
    return this.tables.checks.snapshotInState(state);
  }
  /** Counts the checks of `checksInState`, up to `max`. */
  countChecksInState(state: string, max: number): number {
    return this.tables.checks.countInState(state, max);
  }
  check(node: string, checkId: string): StoreRead<HealthCheck | null> {
    return this.read(this.tables.check(node, checkId) ?? null, nodeChecksTopic(node));
  }
}

/** Finds a node by name, ID or ID prefix. Also returns the topics that the answer depends on. */
function findNode(tables: Tables, nameOrId: string): { node: Node | null; topics: string[] } {
  const named = tables.node(nameOrId);
  if (named !== undefined || !mayBeIdPrefix(nameOrId)) {
    return { node: named ?? null, topics: [nodeTopic(nameOrId)] };
  }
  // A node could later take this name, or an ID with this prefix.
  const topics = [nodeTopic(nameOrId), nodeIdTopic(nameOrId)];
  const byId = tables.nodes.byIdPrefix(nameOrId);
  return byId === undefined ? { node: null, topics } : { node: byId, topics: [...topics, nodeTopic(byId.Node)] };
}

/** What each terminating gateway lists, in lower case. One read may ask for many services. */
const linkedNames = new WeakMap<object, ReadonlySet<string>>();

/** A service's proxies and native instances, then its terminating gateways, with the topics that they depend on. */
function meshInstances(tables: Tables, name: string): { found: readonly NodeService[]; topics: Set<string> } {
  const own = tables.services.targeting(name);
  const terms = [linkTerm(name), linkTerm("*")];
  const topics = new Set([connectTopic(name), ...terms.map((term) => configTermTopic("terminating-gateway", term))]);
  let found = own;
  for (const entry of tables.config.withAny("terminating-gateway", terms)) {
    const linked = linkedNames.get(entry) ?? new Set(linkedServices(entry).map(fold));
    linkedNames.set(entry, linked);
    const hasWildcard = linked.has("*") && fold(name) !== "consul";
    if (hasWildcard) topics.add(serviceTopic(name));
    // "*" covers the services that are not in the mesh themselves.
    const isCovered = hasWildcard && own.length === 0 && tables.servicesNamed(name).some(({ Kind }) => Kind === "");
    if (!isCovered && !linked.has(fold(name))) continue;
    topics.add(serviceTopic(entry.Name));
    found = found.concat(tables.servicesNamed(entry.Name).filter(({ Kind }) => Kind === entry.Kind));
  }
  return { found, topics };
}

/** Joins services with their nodes, keeping only the services that have all of `tags`. */
function serviceInstances(
  tables: Tables,
  services: readonly NodeService[],
  tags: readonly string[] = [],
): ServiceInstance[] {
  const wanted = tags.map(fold);
  const instances: ServiceInstance[] = [];
  for (const service of services) {
    if (wanted.length > 0 && !hasTags(service, wanted)) continue;
    const node = tables.node(service.Node);
    assert(node !== undefined, "a service's node is in the catalog");
    instances.push({ Node: node, Service: service });
  }
  return instances;
}

function hasTags(service: NodeService, folded: readonly string[]): boolean {
  return folded.every((tag) => service.Tags.some((own) => fold(own) === tag));
}

/** Adds to each instance the checks of its node and then its own, each by check ID. */
function instanceHealth(tables: Tables, instances: readonly ServiceInstance[]): InstanceHealth[] {
  const health: InstanceHealth[] = [];
  let lastNode: string | null = null;
  let nodeChecks: readonly HealthCheck[] = [];
  for (const { Node, Service } of instances) {
    if (Service.Node !== lastNode) {
      lastNode = Service.Node;
      nodeChecks = tables.checksOf(lastNode, "").slice();
    }
    const own = tables.checksOf(Service.Node, Service.ID);
    health.push({ Node, Service, Checks: own.length === 0 ? nodeChecks : nodeChecks.concat(own) });
  }
  return health;
}

// The table of service instances, indexed by node, name, Connect target, upstream and address. It also maintains the
// usage counts and the derived table `service-names`, which holds each name with the union of its tags.

import type { NodeService, Unindexed } from "../../types/records.ts";
import { SERVICE_FIELDS } from "../../util/catalog-fields.ts";
import { string } from "../../util/decode-json.ts";
import type { Validator } from "../../util/shape-check.ts";
import { formOf } from "../form-from-fields.ts";
import { GroupIndex } from "../storage/group-index.ts";
import { fold, keyOf } from "../row-key.ts";
import { createOrderedMap, type OrderedMap, type OrderedMapView } from "../storage/ordered-map.ts";
import { RowTable } from "../storage/row-table.ts";
import { type TableDescriptor, withIndexes } from "../table-descriptor.ts";
import { connectTarget, instanceTopics, nodeTopic, partOf } from "../topic.ts";

/** Only the names and tags of services. */
export const SERVICES_TOPIC = "services";

/** All service instances, with every field. */
export const INSTANCES_TOPIC = "instances";

/** Whether a service has any instance, and which tags. */
export const serviceNameTopic = (service: string): string => partOf(SERVICES_TOPIC, fold(service));

/** The names of the instances that are neither proxies nor gateways. */
export const TYPICAL_NAMES_TOPIC: string = partOf(INSTANCES_TOPIC, "typical");

/** The instances that have an address as their own. */
export const serviceAddressTopic = (address: string): string => partOf(INSTANCES_TOPIC, "address:" + fold(address));

/** The proxies that have a service as an upstream. */
export const downstreamsTopic = (service: string): string => partOf(INSTANCES_TOPIC, "upstream:" + fold(service));

/** The services that a proxy's registration lists as upstreams. The store does not check that field. */
export function upstreamNames({ Proxy: proxy }: NodeService): string[] {
  const list: unknown = proxy["Upstreams"];
  if (!Array.isArray(list)) return [];
  const names = list.map((each: { DestinationName?: unknown } | null) => each?.DestinationName);
  return names.filter((name): name is string => typeof name === "string" && name !== "");
}

/** The form of a service instance in a command. */
export const serviceForm: Validator<Unindexed<NodeService>> = formOf({
  Node: string,
  ...SERVICE_FIELDS,
  PeerName: string,
});

/** A service name and the sorted union of its instances' tags. */
export interface ServiceName {
  Name: string;
  Tags: readonly string[];
}

/** A service with more tags lists them only when they are read, because each instance may have one of its own. */
const LISTED_TAGS_MAX = 32;

/** Instances, keyed by node and service ID. Later writes change the returned lists, so copy a list to keep it. */
export class ServiceTable extends RowTable<NodeService> {
  /** The derived table `service-names`, by folded name. */
  readonly names: OrderedMap<ServiceName> = createOrderedMap<ServiceName>();
  readonly #byNode: GroupIndex<NodeService> = new GroupIndex();
  readonly #byName: GroupIndex<NodeService> = new GroupIndex();
  readonly #byTarget: GroupIndex<NodeService> = new GroupIndex();
  /** Only instances that have their own address. */
  readonly #byAddress: GroupIndex<NodeService> = new GroupIndex();
  readonly #byUpstream: GroupIndex<NodeService> = new GroupIndex();
  /** By folded name, how many instances have each tag. */
  readonly #tags: Map<string, OrderedMap<number>> = new Map();
  readonly #kinds: Map<string, number> = new Map();
  #billable = 0;
  /** If false, the tags of a name are collected each time that they are read. */
  keepsTags = true;

  holdsStandIns(): void {
    this.keepsTags = false;
  }

  override write(key: string, before: NodeService | null, after: NodeService | null): void {
    if (before !== null) this.#unindex(key, before, after);
    if (after === null) this.records.delete(key);
    else {
      this.records.set(key, after);
      this.#index(key, after);
    }
  }

  #index(key: string, service: NodeService): void {
    this.#byNode.set(fold(service.Node), key, service);
    this.#byName.set(fold(service.Service), key, service);
    const target = connectTarget(service);
    if (target !== null) this.#byTarget.set(fold(target), key, service);
    if (service.Address !== "") this.#byAddress.set(fold(service.Address), key, service);
    for (const name of upstreamNames(service)) this.#byUpstream.set(fold(name), key, service);
    this.#count(service, 1);
  }

  /** Removes the index entries that `after` will not overwrite. */
  #unindex(key: string, service: NodeService, after: NodeService | null): void {
    if (after === null) this.#byNode.delete(fold(service.Node), key);
    if (after === null || after.Service !== service.Service) this.#byName.delete(fold(service.Service), key);
    const target = connectTarget(service);
    if (target !== null) this.#byTarget.delete(fold(target), key);
    if (service.Address !== "") this.#byAddress.delete(fold(service.Address), key);
    for (const name of upstreamNames(service)) this.#byUpstream.delete(fold(name), key);
    this.#count(service, -1);
  }

  #count(service: NodeService, by: 1 | -1): void {
    if (service.Kind !== "") add(this.#kinds, service.Kind, by);
    if (service.Connect["Native"] === true) add(this.#kinds, "connect-native", by);
    if (isBillable(service)) this.#billable += by;
    if (!this.keepsTags || service.Tags.length === 0) return;
    const name = fold(service.Service);
    let tags = this.#tags.get(name);
    if (tags === undefined) this.#tags.set(name, (tags = createOrderedMap()));
    for (const tag of service.Tags) add(tags, tag, by);
    if (tags.size === 0) this.#tags.delete(name);
  }

  /** False if each tag of this instance is known to be among those of its service. */
  lacksTagOf(service: NodeService): boolean {
    if (!this.keepsTags) return true;
    const tags = this.#tags.get(fold(service.Service));
    return service.Tags.some((tag) => tags?.has(tag) !== true);
  }

  /**
   * Computes the `service-names` row for a folded name. Returns null if the service has no instances.
   * @param hasOtherTags if false, the present row is returned unless its name is outdated.
   */
  deriveName(name: string, hasOtherTags = true): ServiceName | null {
    // Lists use the spelling of the first instance.
    const Name = this.#byName.list(name)[0]?.Service;
    if (Name === undefined) return null;
    if (!this.keepsTags) return withUnreadTags(Name, () => this.#byName.list(name));
    const present = this.names.get(name);
    if (!hasOtherTags && present?.Name === Name) return present;
    const tags = this.#tags.get(name);
    if (tags === undefined) return { Name, Tags: [] };
    return tags.size > LISTED_TAGS_MAX ? withUnlistedTags(Name, tags.snapshot()) : { Name, Tags: listed(tags) };
  }

  /** Builds `service-names` from the loaded instances. */
  loaded(): void {
    for (const name of this.#byName.groups()) if (!this.names.has(name)) this.writeName(name, this.deriveName(name));
  }

  writeName(name: string, after: ServiceName | null): void {
    if (after === null) this.names.delete(name);
    else this.names.set(name, after);
  }

  get(node: string, id: string): NodeService | undefined {
    return this.records.get(keyOf(node, id));
  }

  /** The instances on a node, by ID. */
  onNode(node: string): readonly NodeService[] {
    return this.#byNode.list(fold(node));
  }

  /** The instances of a service, by node and ID. */
  named(name: string): readonly NodeService[] {
    return this.#byName.list(fold(name));
  }

  /** The instances that accept Connect traffic for a service, sorted by node and ID. */
  targeting(name: string): readonly NodeService[] {
    return this.#byTarget.list(fold(name));
  }

  /** All instances, by name, node and ID. */
  allByName(): NodeService[] {
    const all: NodeService[] = [];
    this.names.visit(null, null, (_, name) => {
      for (const service of this.#byName.list(name)) all.push(service);
    });
    return all;
  }

  /** The instances that have the address, by node and ID. */
  withAddress(address: string): readonly NodeService[] {
    return this.#byAddress.list(fold(address));
  }

  /** The proxies that have the upstream, by node and ID. */
  withUpstream(service: string): readonly NodeService[] {
    return this.#byUpstream.list(fold(service));
  }

  /** Instance counts by kind, plus `connect-native`. */
  get kinds(): ReadonlyMap<string, number> {
    return this.#kinds;
  }

  /** The number of instances of the typical kind, excluding the `consul` service. */
  get billable(): number {
    return this.#billable;
  }
}

function listed(tags: OrderedMapView<number>): string[] {
  const list: string[] = [];
  tags.visitKeys(null, null, (tag) => void list.push(tag));
  return list;
}

function withUnlistedTags(Name: string, tags: OrderedMapView<number>): ServiceName {
  let list: string[] | undefined;
  return {
    Name,
    get Tags() {
      return (list ??= listed(tags));
    },
  };
}

function withUnreadTags(Name: string, instances: () => readonly NodeService[]): ServiceName {
  return {
    Name,
    get Tags() {
      return [...new Set(instances().flatMap(({ Tags }) => Tags))].sort(byCodeUnit);
    },
  };
}

const typicalName = (service: NodeService | null): string | null => (service?.Kind === "" ? service.Service : null);

function isBillable(service: NodeService): boolean {
  return service.Kind === "" && service.Service !== "consul";
}

/** Adjusts a counter, and removes it at zero. */
function add(counts: Map<string, number> | OrderedMap<number>, name: string, by: 1 | -1): void {
  const count = (counts.get(name) ?? 0) + by;
  if (count === 0) counts.delete(name);
  else counts.set(name, count);
}

function byCodeUnit(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

/** The descriptor of the `services` table. */
export const services: TableDescriptor<NodeService, ServiceTable> = {
  formatVersion: 1,
  position: 2,
  label: "Service",
  form: withIndexes(serviceForm),
  key: (service) => keyOf(service.Node, service.ID),
  create: () => new ServiceTable(),
  topics({ before, after }) {
    const topics = [INSTANCES_TOPIC];
    for (const service of [before, after]) {
      if (service === null) continue;
      topics.push(nodeTopic(service.Node), ...instanceTopics(service));
      if (service.Address !== "") topics.push(serviceAddressTopic(service.Address));
      for (const name of upstreamNames(service)) topics.push(downstreamsTopic(name));
    }
    if (typicalName(before) !== typicalName(after)) topics.push(TYPICAL_NAMES_TOPIC);
    return topics;
  },
  topicExists: {
    service: (table, name) => table.named(name).length > 0,
    connect: (table, name) => table.targeting(name).length > 0,
  },
  lookupName: (service) => fold(service.Service),
};

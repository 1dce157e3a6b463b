// Gives each service in the mesh a virtual IP, and takes it back when the service leaves the mesh. Nothing happens
// before `virtual-ip.start`, which needs format 2, so the state at format 1 is unaffected.
// https://developer.hashicorp.com/consul/docs/discover/service/static#service-virtual-ip-lookups

import type { ConfigEntry, NodeService, Unindexed } from "../../types/records.ts";
import { formatIp, type IpNetwork, networkContains, parseCidr, parseIp } from "../../util/ip-address.ts";
import { list, text } from "../../util/shape-check.ts";
import { toUserMap } from "../../util/user-map.ts";
import type { CommandDescriptor } from "./descriptor.ts";
import { sameData } from "../deep-equal.ts";
import { fold, isKeyPart, keyOf } from "../row-key.ts";
import type { Tables } from "../tables.ts";
import { configEntryTopic, configTermTopic, linkedServices, linkTerm } from "../tables/config.ts";
import { cidrForm } from "../tables/virtual-ip-range.ts";
import type { VirtualIp } from "../tables/virtual-ips.ts";
import { connectTarget, connectTopic } from "../topic.ts";
import type { Transaction } from "./in-progress.ts";

/** An entry of one of these kinds puts the service of the same name in the mesh. */
const SERVICE_KINDS = [
  "service-defaults",
  "service-intentions",
  "service-resolver",
  "service-router",
  "service-splitter",
];

const isStarted = (tables: Tables): boolean => tables.formatVersion >= 2 && tables.virtualIpRange.record !== null;

/** The services that an entry puts in the mesh. */
function servicesOf(entry: ConfigEntry): string[] {
  const names = SERVICE_KINDS.includes(entry.Kind) ? [entry.Name] : linkedServices(entry);
  return names.filter((name) => name !== "*" && isKeyPart(name));
}

/** Each entry is searched once, because writing a gateway asks about every service that it lists. */
const foldedServices = new WeakMap<ConfigEntry, ReadonlySet<string>>();

function putsInMesh(entry: ConfigEntry, service: string): boolean {
  if (!foldedServices.has(entry)) foldedServices.set(entry, new Set(servicesOf(entry).map(fold)));
  return foldedServices.get(entry)!.has(fold(service));
}

/** True if the service has a proxy or a native instance, or if a config entry names it. */
export function isInMesh({ services, config }: Tables, service: string): boolean {
  if (services.targeting(service).length > 0) return true;
  if (SERVICE_KINDS.flatMap((kind) => config.get(kind, service) ?? []).flatMap(servicesOf).length > 0) return true;
  return config.withAny("terminating-gateway", [linkTerm(service)]).some((entry) => putsInMesh(entry, service));
}

/** The topics that `isInMesh` depends on. */
export const inMeshTopics = (service: string): string[] => [
  connectTopic(service),
  ...SERVICE_KINDS.map((kind) => configEntryTopic(kind, service)),
  configTermTopic("terminating-gateway", linkTerm(service)),
];

/** Sets the range, and assigns addresses to the services that are already in the mesh. False if it was set before. */
export const virtualIpStartCommand: CommandDescriptor<{ type: "virtual-ip.start"; cidr: string }, boolean> = {
  type: "virtual-ip.start",
  formatVersion: 2,
  metric: ["virtual_ip", "start"],
  fields: { cidr: cidrForm },
  apply(tx, { cidr: Cidr }) {
    if (isStarted(tx.tables)) return false;
    const after = { Cidr, Last: 0, CreateIndex: tx.index, ModifyIndex: tx.index };
    tx.write({ table: "virtualIpRange", key: "", before: null, after });
    assignVirtualIps(tx);
    return true;
  },
};

/** Gives an address to each service in the mesh that lacks one. Does nothing before the range is set. */
export function assignVirtualIps(tx: Transaction): void {
  if (!isStarted(tx.tables)) return;
  for (const instance of tx.tables.services.all()) adoptAddress(tx, instance);
  for (const before of tx.tables.services.all()) {
    const tagged = withVirtualIp(tx, before);
    if (!sameData(tagged.TaggedAddresses, before.TaggedAddresses))
      tx.writeService(keyOf(before.Node, before.ID), before, { ...tagged, ModifyIndex: tx.index });
  }
  for (const service of tx.tables.config.all().flatMap(servicesOf)) ensureAddress(tx, service);
}

/** An instance that came from Consul has its address in a tag. Clients may still use it, so the service keeps it. */
function adoptAddress(tx: Transaction, instance: NodeService): void {
  const { virtualIps, virtualIpRange } = tx.tables;
  const service = connectTarget(instance);
  if (service === null || virtualIps.records.has(fold(service))) return;
  const ip = parseIp(instance.TaggedAddresses?.["consul-virtual"]?.Address ?? "");
  if (ip === null || !networkContains(parseCidr(virtualIpRange.record!.Cidr)!, ip)) return;
  if (virtualIps.holder(formatIp(ip)) === undefined) writeAddress(tx, service, formatIp(ip));
}

function writeAddress(tx: Transaction, Service: string, Address: string): void {
  const after = { Service, Address, Manual: [], CreateIndex: tx.index, ModifyIndex: tx.index };
  tx.write({ table: "virtualIps", key: fold(Service), before: null, after });
}

/** Adds the tagged address `consul-virtual` to a proxy or a native instance. Returns other instances unchanged. */
export function withVirtualIp<S extends Unindexed<NodeService>>(tx: Transaction, instance: S): S {
  const service = connectTarget(instance);
  const Address = service !== null && isStarted(tx.tables) ? ensureAddress(tx, service) : null;
  if (Address === null) return instance;
  const own = Object.entries(instance.TaggedAddresses ?? {});
  return { ...instance, TaggedAddresses: toUserMap([...own, ["consul-virtual", { Address, Port: instance.Port }]]) };
}

/** Assigns and releases addresses after the changes of a command. */
export function settleVirtualIps(tx: Transaction): void {
  let touched: Set<string> | undefined;
  for (const change of tx.changes) {
    if (change.table === "config") {
      for (const entry of [change.before, change.after])
        if (entry !== null) for (const service of servicesOf(entry)) (touched ??= new Set()).add(service);
    } else if (change.table === "services" && change.before !== null) {
      const service = connectTarget(change.before);
      if (service !== null) (touched ??= new Set()).add(service);
    }
  }
  if (touched === undefined || !isStarted(tx.tables)) return;
  for (const service of touched) {
    const before = tx.tables.virtualIps.records.get(fold(service));
    if (isInMesh(tx.tables, service)) ensureAddress(tx, service);
    else if (before !== undefined) tx.write({ table: "virtualIps", key: fold(service), before, after: null });
  }
}

/** Replaces the manual virtual IPs of a service. */
export interface VirtualIpAssign {
  type: "virtual-ip.assign";
  service: string;
  addresses: string[];
}

/** The outcome of `VirtualIpAssign`. */
export interface ManualVirtualIps {
  /** False if the service is not in the mesh. Nothing has changed then. */
  isFound: boolean;
  /** The services that lost an address. */
  takenFrom: string[];
}

/** Replaces a service's manual addresses, and takes them away from other services. */
export const virtualIpAssignCommand: CommandDescriptor<VirtualIpAssign, ManualVirtualIps> = {
  type: "virtual-ip.assign",
  formatVersion: 2,
  metric: ["virtual_ip", "assign"],
  fields: { service: text, addresses: list(text) },
  apply(tx, { service, addresses }) {
    const table = tx.tables.virtualIps;
    const own = table.records.get(fold(service));
    if (own === undefined) return { isFound: false, takenFrom: [] };
    const wanted = new Set(addresses);
    const others = new Set(addresses.flatMap((address) => table.holder(address) ?? []));
    others.delete(own);
    const set = (before: VirtualIp, Manual: string[]): void =>
      tx.write({
        table: "virtualIps",
        key: fold(before.Service),
        before,
        after: { ...before, Manual, ModifyIndex: tx.index },
      });
    for (const other of others)
      set(
        other,
        other.Manual.filter((address) => !wanted.has(address)),
      );
    const sorted = [...wanted].sort();
    if (sorted.join() !== own.Manual.join()) set(own, sorted);
    return { isFound: true, takenFrom: Array.from(others, ({ Service }) => Service).sort() };
  },
};

/** Returns the service's address, or null if the range is full. */
function ensureAddress(tx: Transaction, Service: string): string | null {
  const table = tx.tables.virtualIps;
  const known = table.records.get(fold(Service));
  if (known !== undefined) return known.Address;
  const before = tx.tables.virtualIpRange.record!;
  const range = parseCidr(before.Cidr)!;
  // The first and last address of a network are not for hosts.
  const size = 2 ** Math.min(32, range.network.bytes.length * 8 - range.prefixBits) - 2;
  // Go on from the last address, so that a freed one is reused as late as possible. DNS caches may still hold it.
  for (let step = 0; step < size; step++) {
    const Last = ((before.Last + step) % size) + 1;
    const Address = addressAt(range, Last);
    if (table.holder(Address) !== undefined) continue;
    writeAddress(tx, Service, Address);
    tx.write({ table: "virtualIpRange", key: "", before, after: { ...before, Last, ModifyIndex: tx.index } });
    return Address;
  }
  return null;
}

function addressAt({ network }: IpNetwork, offset: number): string {
  const bytes = Uint8Array.from(network.bytes);
  const tail = new DataView(bytes.buffer, bytes.length - 4);
  tail.setUint32(0, tail.getUint32(0) + offset);
  return formatIp({ ...network, bytes });
}

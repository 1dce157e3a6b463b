// Compares the local state with the catalog and builds the requests that bring the catalog up to date. Pure.
// The agent is authoritative for its services, checks and node information. The servers own the exceptions: the
// `consul` service, the `serfHealth` check, and the tags of a service with EnableTagOverride.
// https://developer.hashicorp.com/consul/docs/concept/consistency (anti-entropy)
import type { CatalogDeregister, CatalogRegister } from "../../state/commands/catalog.ts";
import { sameData } from "../../state/deep-equal.ts";
import { nodeMaintenanceId } from "../../types/maintenance.ts";
import type { HealthCheck, Node, NodeService, ServiceAddress } from "../../types/records.ts";
import { unreachable } from "../../util/assert.ts";
import { SERVICE_FIELDS, type ServiceContent } from "../../util/catalog-fields.ts";
import { isObject } from "../../util/is-object.ts";
import { toUserMap } from "../../util/user-map.ts";
import { spareHolders } from "./instance-health.ts";
import type { LocalCheck, LocalService, LocalState } from "./local-state.ts";
import type { Removal, RemovalToken } from "./pending-removals.ts";

const serverServiceId = "consul";
const serfHealthId = "serfHealth";
/** Tagged addresses with this prefix are assigned by servers. */
const reservedPrefix = "consul-";

/** A node and its services in the catalog. */
export interface SyncedNode {
  node: Node;
  services: NodeService[];
}

/** The node information that the agent registers. */
export type NodeIdentity = Omit<Node, "CreateIndex" | "ModifyIndex">;

/** Identifies one item to sync. */
export type SyncKey = { kind: "node" } | { kind: "service"; id: string } | { kind: "check"; id: string };

/** A catalog request and the records that it syncs. */
export interface SyncRequest {
  request: CatalogRegister | CatalogDeregister;
  token: string;
  /** Tried in turn while ACLs refuse the request. */
  spareTokens: string[];
  /** Versions of the records in the request, by id. */
  services: Map<string, number>;
  checks: Map<string, number>;
}

/** Fallback tokens for records that have none. Read on each use. */
export interface SyncTokens {
  /** For the node itself, and the first choice for removals. */
  readonly agent: string;
  /** For services and checks. */
  readonly default: string;
  /** For services and checks from config files. Takes precedence over `default` unless it is "". */
  readonly configFile: string;
}

/** The result of `compare`. */
export interface Comparison {
  nodeInSync: boolean;
  /** Ids of the records that match the catalog. */
  services: Set<string>;
  checks: Set<string>;
  /** Ids that exist only in the catalog. */
  extraServices: string[];
  extraChecks: string[];
  /** Fields to copy from the catalog into the local state, by service id. */
  adopted: Map<string, Partial<Pick<NodeService, "Tags" | "TaggedAddresses">>>;
}

/** What a sync reads of the local state. */
export type LocalView = Pick<
  LocalState,
  "nodeName" | "services" | "checks" | "checksOf" | "removedServices" | "removedChecks"
>;

/** Compares the local state with the catalog. */
export function compare(
  local: LocalView,
  identity: NodeIdentity,
  catalog: SyncedNode | null,
  catalogChecks: readonly HealthCheck[],
): Comparison {
  const found: Comparison = {
    nodeInSync: catalog !== null && isSameNode(identity, catalog.node),
    services: new Set(),
    checks: new Set(),
    extraServices: [],
    extraChecks: [],
    adopted: new Map(),
  };
  for (const remote of catalog?.services ?? []) {
    const record = local.services.get(remote.ID);
    if (record === undefined) {
      if (remote.ID !== serverServiceId || local.removedServices.has(remote.ID)) found.extraServices.push(remote.ID);
      continue;
    }
    const adopted = adoption(record.service, remote);
    if (adopted !== null) found.adopted.set(remote.ID, adopted);
    if (isSameService({ ...record.service, ...adopted }, remote)) found.services.add(remote.ID);
  }
  const extra = new Set(found.extraServices);
  for (const remote of catalogChecks) {
    const record = local.checks.get(remote.CheckID);
    if (record === undefined) {
      // Deregistering a service also removes its checks.
      if (remote.CheckID !== serfHealthId && !extra.has(remote.ServiceID)) found.extraChecks.push(remote.CheckID);
      continue;
    }
    const overridden = local.services.get(remote.ServiceID)?.service.EnableTagOverride === true;
    if (isSameCheck(record, remote, overridden)) found.checks.add(remote.CheckID);
  }
  return found;
}

/** True if a full sync would have nothing to send. */
export function isInSync(...compared: Parameters<typeof compare>): boolean {
  const [local] = compared;
  const { nodeInSync, services, checks, extraServices, extraChecks } = compare(...compared);
  const hasAll = services.size === local.services.size && checks.size === local.checks.size;
  return nodeInSync && hasAll && extraServices.length + extraChecks.length === 0;
}

/** Returns the fields to adopt from the catalog's copy of a service, or null if there are none. */
function adoption(
  service: NodeService,
  remote: NodeService,
): Partial<Pick<NodeService, "Tags" | "TaggedAddresses">> | null {
  const adopted: Partial<Pick<NodeService, "Tags" | "TaggedAddresses">> = {};
  let any = false;
  if (service.EnableTagOverride && !sameData(service.Tags, remote.Tags)) {
    adopted.Tags = [...remote.Tags];
    any = true;
  }
  const own = service.TaggedAddresses;
  const made = Object.entries(remote.TaggedAddresses ?? {}).filter(([name]) => name.startsWith(reservedPrefix));
  if (made.some(([name, address]) => !sameData(own?.[name], address))) {
    adopted.TaggedAddresses = toUserMap<ServiceAddress>([...Object.entries(own ?? {}), ...made]);
    any = true;
  }
  return any ? adopted : null;
}

function isSameNode(identity: NodeIdentity, node: Node): boolean {
  return (
    identity.ID === node.ID &&
    identity.Address === node.Address &&
    isSameMap(identity.TaggedAddresses, node.TaggedAddresses) &&
    isSameMap(identity.Meta, node.Meta)
  );
}

/** These are structs in Consul, where a zero field equals an absent one. */
const STRUCTS: ReadonlySet<string> = new Set(["Ports", "Locality", "Proxy", "Connect"]);

function isSameService(a: NodeService, b: NodeService): boolean {
  const names = Object.keys(SERVICE_FIELDS) as (keyof ServiceContent)[];
  return names.every((name) => (STRUCTS.has(name) ? isSameValue : isSameMap)(a[name], b[name]));
}

/**
 * Ignores type, interval and timeout, as Consul does. They change only with a new registration, which is always sent.
 * @param tagsOverridden the catalog owns the service's tags, including the copies in its checks.
 */
function isSameCheck(record: LocalCheck, remote: HealthCheck, tagsOverridden: boolean): boolean {
  const { check } = record;
  return (
    check.Name === remote.Name &&
    check.Status === remote.Status &&
    check.Notes === remote.Notes &&
    check.ExposedPort === remote.ExposedPort &&
    // A deferred output change does not trigger a sync.
    (record.deferred || check.Output === remote.Output) &&
    check.ServiceID === remote.ServiceID &&
    check.ServiceName === remote.ServiceName &&
    (tagsOverridden || sameData(check.ServiceTags, remote.ServiceTags)) &&
    isSameValue(check.Definition, remote.Definition)
  );
}

/**
 * Deep equality with Go's zero values: an absent field equals an empty one, and maps are unordered. The contents of
 * `Config` are user-defined and compared exactly.
 */
function isSameValue(a: unknown, b: unknown): boolean {
  if (a === b || (isZero(a) && isZero(b))) return true;
  if (Array.isArray(a) && Array.isArray(b))
    return a.length === b.length && a.every((item, at) => isSameValue(item, b[at]));
  if (!isObject(a) || !isObject(b)) return false;
  for (const key of new Set([...Object.keys(a), ...Object.keys(b)])) {
    const isSame = key === "Config" ? isSameMap : isSameValue;
    if (!isSame(a[key], b[key])) return false;
  }
  return true;
}

/** Compares exactly, except that a missing map equals an empty one. */
function isSameMap(a: unknown, b: unknown): boolean {
  return sameData(a ?? {}, b ?? {});
}

function isZero(value: unknown): boolean {
  if (value === undefined || value === null || value === "" || value === 0 || value === false) return true;
  if (Array.isArray(value)) return value.length === 0;
  if (!isObject(value)) return false;
  return Object.entries(value).every(([key, field]) => (key === "Config" ? isSameMap(field, null) : isZero(field)));
}

/** Returns the keys of all out-of-sync items, in sending order. */
export function pendingKeys(local: LocalView, nodeInSync: boolean): SyncKey[] {
  // Sorted, because the order in which records were added is lost when they are loaded from storage.
  const keys = (kind: "service" | "check", ids: Iterable<string>): SyncKey[] =>
    [...ids].sort().map((id) => ({ kind, id }));
  return [
    ...(nodeInSync ? [] : [{ kind: "node" } as const]),
    ...keys("service", local.removedServices.keys()),
    ...keys("service", outOfSync(local.services)),
    ...keys("check", local.removedChecks.keys()),
    ...keys("check", outOfSync(local.checks)),
  ];
}

function* outOfSync(records: ReadonlyMap<string, { readonly inSync: boolean }>): Generator<string> {
  for (const [id, { inSync }] of records) if (!inSync) yield id;
}

/** Returns the request that syncs one item, or null if it is already in sync (for example, sent with another item). */
export function requestFor(
  key: SyncKey,
  local: LocalView,
  identity: NodeIdentity,
  nodeInSync: boolean,
  tokens: SyncTokens,
): SyncRequest | null {
  switch (key.kind) {
    case "node":
      return nodeInSync ? null : registration(identity, false, null, [], tokens.agent);
    case "service": {
      const removed = local.removedServices.get(key.id);
      if (removed !== undefined) return removal(local.nodeName, key.id, "", tokens, removed);
      const record = local.services.get(key.id);
      if (record === undefined || record.inSync) return null;
      const token = tokenFor(record, tokens);
      // Send checks with their service, so that it never appears without them. This requires the same token.
      const checks = local
        .checksOf(key.id)
        .filter((check) => check.isDenied === true || (!check.inSync && tokenFor(check, tokens) === token));
      const spare = spareTokens(token, spareHolders(local, record), tokens);
      return registration(identity, nodeInSync, record, checks, token, spare);
    }
    case "check": {
      const removed = local.removedChecks.get(key.id);
      if (removed !== undefined) return removal(local.nodeName, "", key.id, tokens, removed);
      const record = local.checks.get(key.id);
      if (record === undefined || record.inSync) return null;
      const { ServiceID } = record.check;
      const service = local.services.get(ServiceID) ?? null;
      // The request also registers the service, which must not appear without the checks that were refused.
      const denied = service === null ? [] : local.checksOf(ServiceID).filter((each) => each.isDenied === true);
      const token = tokenFor(record, tokens);
      const spare = spareTokens(token, spareHolders(local, record), tokens);
      // Maintenance mode that a server has passed on for a request (actions/remote-maintenance.ts) has no token.
      if (key.id === nodeMaintenanceId && record.spec === null && token !== tokens.agent) spare.push(tokens.agent);
      return registration(identity, nodeInSync, service, [...new Set([record, ...denied])], token, spare);
    }
    default:
      return unreachable(key);
  }
}

/** The token that a service or a check is synced with. */
export function tokenFor(record: { token: string; source: string }, tokens: SyncTokens): string {
  if (record.token !== "") return record.token;
  return record.source === "local" && tokens.configFile !== "" ? tokens.configFile : tokens.default;
}

function spareTokens(first: string, holders: readonly RemovalToken[], tokens: SyncTokens): string[] {
  return [...new Set(holders.map((each) => tokenFor(each, tokens)))].filter((token) => token !== first);
}

function registration(
  identity: NodeIdentity,
  skipNodeUpdate: boolean,
  service: LocalService | null,
  checks: readonly LocalCheck[],
  token: string,
  spare: string[] = [],
): SyncRequest {
  return {
    request: {
      type: "catalog.register",
      node: identity,
      service: service === null ? null : unindexed(service.service),
      // Copy the checks, since their status can change while the request is in flight.
      checks: checks.map(({ check }) => unindexed(check)),
      skipNodeUpdate,
    },
    token,
    spareTokens: spare,
    services: new Map(service === null ? [] : [[service.service.ID, service.version]]),
    checks: new Map(checks.map(({ check, version }) => [check.CheckID, version])),
  };
}

function unindexed<T extends { CreateIndex: number; ModifyIndex: number }>(
  record: T,
): Omit<T, "CreateIndex" | "ModifyIndex"> {
  const { CreateIndex: _created, ModifyIndex: _modified, ...rest } = record;
  return rest;
}

/** The request that removes a service, or else a check. */
export function removal(
  node: string,
  serviceId: string,
  checkId: string,
  tokens: SyncTokens,
  { by }: Pick<Removal, "by">,
): SyncRequest {
  return {
    request: { type: "catalog.deregister", node, serviceId, checkId },
    token: tokens.agent,
    spareTokens: spareTokens(tokens.agent, by, tokens),
    services: new Map(),
    checks: new Map(),
  };
}

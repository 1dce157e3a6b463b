// The model of the catalog from which problems are worked out, as for the web UI. It joins the rows of nodes, instances
// and checks, and gives each node, instance and service one status. A change rebuilds only its node and that node's
// services.
import { byName, compare, sortKeyOf } from "./words.ts";

/**
 * `hit` is an instance that gets no traffic only because its node is critical. `new` is one whose check has no result
 * yet. Only the web UI marks a check as `new`, because it can wait for the result.
 */
export type Status = "critical" | "warning" | "maintenance" | "new" | "hit" | "passing";
/** Worst first. */
export const STATUSES: readonly Status[] = ["critical", "warning", "maintenance", "new", "hit", "passing"];

/** The metadata of a node or an instance. */
export type Meta = Readonly<Record<string, string>> | null | undefined;
/** The fields of a node that the model reads. */
export interface NodeRow {
  Node: string;
  Address: string;
  Meta?: Meta;
}
/** The fields of an instance that the model reads. */
export interface ServiceRow {
  Node: string;
  ID: string;
  Service: string;
  Address?: string;
  Port?: number;
  Tags?: string[] | null;
  Meta?: Meta;
}
/** The fields of a check that the model reads. A node's check has an empty `ServiceID`. */
export interface CheckRow {
  Node: string;
  CheckID: string;
  Name: string;
  Status: string;
  ServiceID: string;
  Output: string;
  Notes?: string;
  /**
   * The catalog's watch sends `Type` and the two indexes only while the check has no result. `hasNoResult` reads them.
   */
  Type?: string;
  CreateIndex?: number;
  ModifyIndex?: number;
}
/** A row of the watch `internal/ui/nodes?flat`. */
export type CatalogRow = NodeRow | ServiceRow | CheckRow;

/** One instance, with the status that it has on its node. */
export interface InstanceOnNode {
  readonly key: string;
  readonly id: string;
  readonly service: string;
  readonly node: string;
  /** The host and port, or the URL. */
  readonly address: string;
  readonly tags: readonly string[];
  readonly meta: Meta;
  readonly status: Status;
  /** Sorts by status, then by name. */
  readonly order: string;
  /** Its own checks, without the node's. */
  readonly checks: readonly CheckRow[];
}

/** What a node and a service have in common. */
export interface CatalogGroup {
  readonly name: string;
  readonly status: Status;
  /** Sorts by status, then by name. */
  readonly order: string;
  readonly instances: readonly InstanceOnNode[];
  readonly counts: Counts;
  /** For a service, what its routes lack: "a route leads nowhere". Its status then includes that. */
  readonly routeNote?: string;
}
/** A node with its own checks and its instances. */
export interface NodeWithInstances extends CatalogGroup {
  readonly address: string;
  readonly meta: Meta;
  readonly checks: readonly CheckRow[];
}
/** How many instances have each status. */
export type Counts = Readonly<Record<Status, number>>;
/** All nodes and services, by name. */
export interface Catalog {
  readonly nodes: ReadonlyMap<string, NodeWithInstances>;
  readonly services: ReadonlyMap<string, CatalogGroup>;
}

/** Consul represents maintenance as a critical check with a reserved ID. */
export function statusOfCheck({ CheckID, Status }: Pick<CheckRow, "CheckID" | "Status">): Status {
  if (CheckID === "_node_maintenance" || CheckID.startsWith("_service_maintenance:")) return "maintenance";
  return Status === "passing" || Status === "warning" || Status === "new" ? Status : "critical";
}

/** Maintenance and the wait for a first result keep traffic away too, but nothing has failed. */
export const isFailure = (status: Status): boolean => status === "critical" || status === "warning" || status === "hit";

/** An agent registers a check as critical, until it has a result. */
export const hasNoResult = (check: Partial<CheckRow>): boolean =>
  check.Status === "critical" && !check.Output && !!check.Type && check.CreateIndex === check.ModifyIndex;

/** Maintenance comes first, because checks are expected to fail during it. */
const PRECEDENCE = ["maintenance", "critical", "new", "warning"] as const;
const statusOfChecks = (checks: readonly CheckRow[]): Status =>
  PRECEDENCE.find((status) => checks.some((check) => statusOfCheck(check) === status)) ?? "passing";

function statusOnNode(own: Status, node: Status): Status {
  if (own === "maintenance" || node === "maintenance") return "maintenance";
  if (node === "critical") return "hit";
  return own === "passing" ? node : own;
}

/** The number of instances. A group may count passing ones that it does not list. */
export const sizeOf = ({ counts }: CatalogGroup): number => STATUSES.reduce((sum, status) => sum + counts[status], 0);

/** The number of instances that get no traffic. DNS still returns those that warn. */
export const outOf = ({ counts }: CatalogGroup): number =>
  counts.critical + counts.hit + counts.maintenance + counts.new;

/** Sorts by status, then by name. */
export const worstFirst = <T extends CatalogGroup | InstanceOnNode>(items: Iterable<T>): T[] =>
  [...items].sort((a, b) => compare(a.order, b.order));
/** Compares checks by status, then by ID. */
export const worstCheckFirst = (a: CheckRow, b: CheckRow): number =>
  STATUSES.indexOf(statusOfCheck(a)) - STATUSES.indexOf(statusOfCheck(b)) || byName(a.CheckID, b.CheckID);
/** The `order` of a group or an instance. */
export const orderOf = (status: Status, name: string): string =>
  sortKeyOf(`${"abcdef"[STATUSES.indexOf(status)]}${name}`);

/** The tags of all instances, sorted. */
export const tagsOf = ({ instances }: CatalogGroup): string[] =>
  [...new Set(instances.flatMap(({ tags }) => tags))].sort(byName);

/** From the metadata, or else from a tag that looks like a version. */
export const versionOf = ({ meta, tags }: InstanceOnNode): string =>
  meta?.version ?? tags.find((tag) => /^v?\d+\.\d/.test(tag)) ?? "";

/** Collects changes of rows, and applies them on `read`. */
export class CatalogBuilder {
  readonly #rows = new Map<string, Set<CatalogRow>>();
  readonly #changed = new Set<string>();
  readonly #nodes = new Map<string, NodeWithInstances>();
  readonly #services = new Map<string, CatalogGroup>();

  change(before: CatalogRow | undefined, after: CatalogRow | undefined): void {
    // Node names ignore case, and a check keeps the spelling that it was registered with.
    const node = (after ?? before)?.Node.toLowerCase();
    if (node === undefined) return;
    const rows = entry(this.#rows, node, () => new Set());
    if (before) rows.delete(before);
    if (after) rows.add(after);
    if (rows.size === 0) this.#rows.delete(node);
    this.#changed.add(node);
  }

  /** `nodes` is keyed by the name in lower case. */
  read(): Catalog {
    const added = new Map<string, InstanceOnNode[]>();
    const removed = new Set<InstanceOnNode>();
    for (const name of this.#changed) {
      for (const instance of this.#nodes.get(name)?.instances ?? []) {
        removed.add(instance);
        entry(added, instance.service, () => []);
      }
      const node = nodeOf(this.#rows.get(name) ?? []);
      if (node === null) this.#nodes.delete(name);
      else this.#nodes.set(name, node);
      for (const instance of node?.instances ?? []) entry(added, instance.service, () => []).push(instance);
    }
    this.#changed.clear();
    for (const [name, fresh] of added) {
      const kept = this.#services.get(name)?.instances.filter((instance) => !removed.has(instance)) ?? [];
      const instances = worstFirst(kept.concat(fresh));
      const counts = countsOf(instances);
      const worst = STATUSES.find((status) => counts[status] > 0);
      const isDown = counts.hit > 0 && counts.passing + counts.warning === 0;
      const status = isDown ? "critical" : worst;
      if (status === undefined) this.#services.delete(name);
      else this.#services.set(name, { name, instances, counts, status, order: orderOf(status, name) });
    }
    return { nodes: this.#nodes, services: this.#services };
  }
}

function nodeOf(rows: Iterable<CatalogRow>): NodeWithInstances | null {
  let node: NodeRow | undefined;
  const services: ServiceRow[] = [];
  const checks = new Map<string, CheckRow[]>();
  for (const row of rows) {
    if ("CheckID" in row) entry(checks, row.ServiceID, () => []).push(row);
    else if ("Service" in row) services.push(row);
    else node = row;
  }
  if (node === undefined) return null;
  const { Node: name, Address: address, Meta: meta } = node;
  const status = statusOfChecks(checks.get("") ?? []);
  const instances = services.map(({ ID, Service, Address, Port, Tags, Meta }): InstanceOnNode => {
    const own = checks.get(ID) ?? [];
    const state = statusOnNode(statusOfChecks(own), status);
    return {
      key: `${name}/${ID}`,
      id: ID,
      service: Service,
      node: name,
      address: addressOf({ Address: Address || address, Port, Meta }),
      tags: Tags ?? [],
      meta: Meta,
      checks: own,
      status: state,
      order: orderOf(state, `${ID} ${name}`),
    };
  });
  return {
    name,
    address,
    meta,
    status,
    order: orderOf(status, name),
    instances,
    checks: checks.get("") ?? [],
    counts: countsOf(instances),
  };
}

/** Whether an instance's address is a web address. */
export const isUrl = (address: string): boolean => /^https?:\/\//.test(address);

/** "10.0.0.1:8080", or the URL that `registerUrl` was given. Some people also register a URL as the address. */
export function addressOf({ Address = "", Port, Meta }: Pick<ServiceRow, "Address" | "Port" | "Meta">): string {
  if (isUrl(Address)) return Address;
  const host = Address.includes(":") ? `[${Address}]` : Address;
  const scheme = Meta?.scheme;
  if (!Address || (scheme !== "http" && scheme !== "https")) return Port ? `${host}:${Port}` : Address;
  const port = !Port || Port === (scheme === "https" ? 443 : 80) ? "" : `:${Port}`;
  return `${scheme}://${host}${port}${(Meta?.base_path ?? "").replace(/^(?=[^/])/, "/")}`;
}

function countsOf(instances: readonly InstanceOnNode[]): Counts {
  const counts = { critical: 0, warning: 0, maintenance: 0, new: 0, hit: 0, passing: 0 };
  for (const { status } of instances) counts[status]++;
  return counts;
}

/** Gets a map's value, and creates it if it is missing. */
export function entry<K, V>(map: Map<K, V>, key: K, create: () => NoInfer<V>): V {
  let value = map.get(key);
  if (value === undefined) map.set(key, (value = create()));
  return value;
}

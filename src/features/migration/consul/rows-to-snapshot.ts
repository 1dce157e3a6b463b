// Converts our rows to the state of a Consul snapshot. A Consul server crashes on a snapshot that it cannot restore,
// so whatever it would refuse is left out and reported. See DESIGN.md.
import { loadPatterns } from "../../../filter/regex.ts";
import { fold } from "../../../state/row-key.ts";
import { TABLE_BY_NAME, type TableName } from "../../../state/schema.ts";
import type { SnapshotRecord } from "../../../state/snapshot.ts";
import type { KeyFields } from "../../../types/key-fields.ts";
import { URL_NODE } from "../../../types/url-node.ts";
import { parseDuration } from "../../../util/duration.ts";
import type { Pause } from "../../../util/interruptible-work.ts";
import { ACL_TO_CONSUL } from "./acl-rows.ts";
import { KIND_SINCE, packEntry } from "./config-entries.ts";
import { type Conversions, converted, isEmpty } from "./go-types.ts";
import { intentionRecords } from "./intentions.ts";
import { type LeftOut, Losses } from "./left-out.ts";
import { Packer } from "./msgpack.ts";
import { BOOTSTRAP_INDEX, type ConsulState } from "./snapshot-to-rows.ts";
import { SLICE_RECORDS, TYPE } from "./state-bin-layout.ts";
import { makeRestorable } from "./values-that-crash-consul.ts";
import { bindSessionsToNodes, dropOrphans } from "./cross-check-rows.ts";
import { RowSet } from "./row-set.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "such a key is left out, and reported as a loss" }>;

/** The rows to write, such as a `StateSnapshot`. Their order does not matter. */
export interface RowSource {
  readonly index: number;
  records(): Iterable<SnapshotRecord>;
}

/** What a conversion to Consul's format reports. */
export interface WriteReport {
  leftOut: LeftOut[];
  /** The oldest Consul that can restore the rows, such as "1.9". */
  oldestConsul: string;
}

/** The oldest supported minor version of Consul 1. */
const MINOR_MIN = 7;

const ACL_TYPES = [
  ["aclTokens", TYPE.ACLToken],
  ["aclPolicies", TYPE.ACLPolicy],
  ["aclRoles", TYPE.ACLRole],
  ["aclBindingRules", TYPE.ACLBindingRule],
  ["aclAuthMethods", TYPE.ACLAuthMethod],
] as const;

/** Our tables that Consul has too, with their names in its table of indexes. */
const CONSUL_TABLES = new Map<TableName, readonly string[]>([
  ["nodes", ["nodes", "peer.~:nodes"]],
  ["services", ["services", "peer.~:services"]],
  ["checks", ["checks", "peer.~:checks"]],
  ["sessions", ["sessions"]],
  ["queries", ["prepared-queries"]],
  ["config", ["config-entries", "connect-intentions"]],
  ["coordinates", ["coordinates"]],
  ["autopilot", []],
  ["kv", ["kvs"]],
  ["aclTokens", ["acl-tokens"]],
  ["aclPolicies", ["acl-policies"]],
  ["aclRoles", ["acl-roles"]],
  ["aclAuthMethods", ["acl-auth-methods"]],
  ["aclBindingRules", ["acl-binding-rules"]],
  ["aclBootstrap", []],
]);

/** Our tables that hold no user data, and so are dropped without a report. */
const BOOKKEEPING: ReadonlySet<string> = new Set([
  "links",
  "stamps",
  "timeline",
  "virtualIpRange",
  "migration",
  "tokenPurposes",
  "datacenterFacts",
  "retirements",
  "idempotencyKeys",
  "idempotencyFloor",
  "forgottenStarts",
  "lockDelays",
  "initialTokens",
  "ownEntries",
]);

/** Fields that an older Consul ignores, with the minor version that introduced them. */
const FIELD_SINCE = Object.entries({
  NodeIdentities: 8,
  MaxTokenTTL: 8,
  TokenLocality: 8,
  SocketPath: 10,
  Locality: 17,
  TemplatedPolicies: 17,
  BindVars: 17,
  Ports: 22,
});

const CHECK_TO_CONSUL: Conversions = {
  Definition: { Interval: parseDuration, Timeout: parseDuration, DeregisterCriticalServiceAfter: parseDuration },
};

/**
 * Returns the content of `state.bin`.
 * @param base a snapshot of the Consul that will restore it. Its records that have no rows here are copied, and its
 * version decides what can be written. Without it, the state is for the newest Consul.
 */
export async function writeConsulState(
  source: RowSource,
  base?: ConsulState,
  pause?: Pause,
): Promise<WriteReport & { state: Uint8Array }> {
  // Query templates are expanded on trial, which needs the library for regular expressions.
  await loadPatterns();
  const writer = new ConsulWriter(source.index, base);
  let count = 0;
  for (const record of source.records()) {
    writer.take(record);
    if (++count % SLICE_RECORDS === 0) await pause?.();
  }
  const output = new Packer().value({ LastIndex: source.index });
  for (const record of writer.records()) {
    if (record instanceof Uint8Array) output.append(record);
    else output.byte(record[0]).value(record[1]);
    if (++count % SLICE_RECORDS === 0) await pause?.();
  }
  return { state: output.bytes, ...writer.report() };
}

/** The minor version of the oldest server in a snapshot. Consul 2 and later count as infinitely new. */
function minorVersionOf({ rows, foreign }: ConsulState): number {
  const minors = [...rows.of("services").values()].flatMap(({ ID, Meta }) => {
    const [, major, minor] = (ID === "consul" && /^(\d+)\.(\d+)/.exec(Meta?.["version"] ?? "")) || [];
    return major === undefined ? [] : [major === "1" ? Number(minor) : Infinity];
  });
  if (minors.length > 0) return Math.min(...minors);
  return foreign.some(([type]) => type === TYPE.SystemMetadata) ? Infinity : MINOR_MIN;
}

/** Each item is a type and a value, or a record that is already encoded. */
type Records = Generator<[type: number, value: unknown] | Uint8Array, void, undefined>;

class ConsulWriter {
  readonly #rows = new RowSet();
  readonly #losses = new Losses();
  /** The IDs of the instances that the servers check. */
  readonly #urls = new Set<string>();
  readonly #index: number;
  readonly #base: ConsulState | undefined;
  readonly #minor: number;
  #minorNeeded = MINOR_MIN;

  constructor(index: number, base: ConsulState | undefined) {
    this.#index = index;
    this.#base = base;
    this.#minor = base === undefined ? Infinity : minorVersionOf(base);
  }

  take(record: SnapshotRecord): void {
    if (record.table === "tombstones") this.#rows.tombstones.set(record.key, record.index);
    if (!("record" in record) || BOOKKEEPING.has(record.table)) return;
    // Consul would keep an expiring key for ever. The report leaves out the key's name, which may be a secret.
    if (record.table === "kv" && record.record.ExpiresAtMs !== undefined) this.#losses.add("expiring keys");
    else if (record.table === "urlChecks") this.#urls.add(record.record.ServiceID);
    else if (CONSUL_TABLES.has(record.table)) this.#rows.add(record.table, record.record);
    else if (record.table !== "federation") this.#losses.add(`${TABLE_BY_NAME.get(record.table)!.label} records`);
    else {
      const { Rules, Primary } = record.record;
      for (const { Prefix } of Rules) this.#losses.add("KV replication rules", Prefix);
      if (Primary !== null) this.#losses.add("moves of the primary datacenter", Primary.Datacenter);
    }
  }

  report(): WriteReport {
    return { leftOut: this.#losses.list(), oldestConsul: `1.${this.#minorNeeded}` };
  }

  /**
   * Drops the instances whose URLs our servers check. Consul would never run those checks, so a dead instance would
   * pass for ever, even beside its new registration.
   */
  #dropUrls(): void {
    const isUrl = (node: string, id: string): boolean => node === URL_NODE && this.#urls.has(id);
    const services = this.#rows.of("services");
    const checks = this.#rows.of("checks");
    for (const [key, { Node, ID }] of services) if (isUrl(Node, ID)) services.delete(key);
    for (const [key, { Node, ServiceID }] of checks) if (isUrl(Node, ServiceID)) checks.delete(key);
    for (const id of this.#urls) this.#losses.add("URLs that the servers check, which you must register again", id);
  }

  /** The order follows Consul's own: virtual IPs come before the services that use them, and indexes come last. */
  *records(): Records {
    const rows = this.#rows;
    const foreign = this.#base?.foreign ?? [];
    const isEarly = ([type]: Uint8Array): boolean => type === TYPE.ServiceVirtualIP || type === TYPE.FreeVirtualIP;
    this.#dropUrls();
    bindSessionsToNodes(rows);
    dropOrphans(rows, this.#losses);
    makeRestorable(rows, this.#minor, this.#base?.rows, this.#losses);
    yield* foreign.filter(isEarly);
    yield* this.#catalog();
    for (const session of rows.of("sessions").values()) yield [TYPE.Session, session];
    yield* this.#acls();
    for (const entry of rows.of("kv").values())
      yield [TYPE.KVS, entry.Value.length > 0 ? entry : { ...entry, Value: null }];
    for (const [Key, ModifyIndex] of rows.tombstones) yield [TYPE.Tombstone, { Key, ModifyIndex }];
    for (const query of rows.of("queries").values()) yield [TYPE.PreparedQuery, query];
    const autopilot = rows.of("autopilot").get("") ?? this.#base?.rows.of("autopilot").get("");
    if (autopilot !== undefined) yield [TYPE.Autopilot, autopilot];
    yield* this.#entries();
    yield* foreign.filter((record) => !isEarly(record));
    for (const [Key, Value] of this.#tableIndexes()) yield [TYPE.Index, { Key, Value }];
  }

  #reportNewFields(row: object, name: string): void {
    for (const [field, since] of FIELD_SINCE)
      if (since > this.#minor && !isEmpty((row as Record<string, unknown>)[field]))
        this.#losses.add(`values of ${field}, which needs Consul 1.${since}`, name);
  }

  *#catalog(): Records {
    const rows = this.#rows;
    const nodes = new Map([...rows.of("nodes")].map(([key, { Meta, ...node }]) => [key, { ...node, NodeMeta: Meta }]));
    for (const node of nodes.values()) yield [TYPE.Register, node];
    for (const { Node, ...service } of rows.of("services").values()) {
      this.#reportNewFields(service, `${Node}/${service.ID}`);
      yield [TYPE.Register, { ...nodes.get(fold(Node)), Service: service }];
    }
    for (const check of rows.of("checks").values()) {
      const node = nodes.get(fold(check.Node))!;
      // Consul requires the same letter case in both names.
      yield [TYPE.Register, { ...node, Check: converted({ ...check, Node: node.Node }, CHECK_TO_CONSUL) }];
    }
    for (const coordinate of rows.of("coordinates").values()) yield [TYPE.CoordinateBatchUpdate, [coordinate]];
  }

  *#acls(): Records {
    for (const [table, type] of ACL_TYPES) {
      for (const [key, row] of this.#rows.of(table)) {
        this.#reportNewFields(row, key);
        yield [type, converted(row, ACL_TO_CONSUL)];
      }
    }
  }

  *#entries(): Records {
    let hasIntentions = false;
    for (const entry of this.#rows.of("config").values()) {
      const since = KIND_SINCE.get(entry.Kind) ?? MINOR_MIN;
      const isIntentions = entry.Kind === "service-intentions";
      if (since <= this.#minor) {
        this.#minorNeeded = Math.max(this.#minorNeeded, since);
        hasIntentions ||= isIntentions;
        yield [TYPE.ConfigEntry, packEntry(entry)];
      } else if (isIntentions) {
        for (const intention of intentionRecords(entry, this.#losses)) yield [TYPE.Intention, intention];
      } else this.#losses.add(`${entry.Kind} entries, which need Consul 1.${since}`, entry.Name);
    }
    // Tells Consul to look for intentions among the entries.
    const format = { Key: "intention-format", Value: "config-entry", CreateIndex: 1, ModifyIndex: 1 };
    if (hasIntentions) yield [TYPE.SystemMetadata, format];
  }

  /** Every list counts as changed, because the rows alone do not show what was deleted. */
  #tableIndexes(): Map<string, number> {
    const indexes = new Map<string, number>();
    // The CA's entries include its counter for serial numbers.
    for (const [name, value] of this.#base?.tableIndexes ?? [])
      indexes.set(name, name.startsWith("connect-ca") ? value : this.#index);
    for (const name of [...CONSUL_TABLES.values()].flat()) indexes.set(name, this.#index);
    for (const { ModifyIndex } of this.#rows.of("aclBootstrap").values()) indexes.set(BOOTSTRAP_INDEX, ModifyIndex);
    return indexes;
  }
}

// Converts the state in a Consul snapshot to our rows, with Consul's indexes. See DESIGN.md.
import { GLOBAL_MANAGEMENT_ID } from "../../../acl/builtin.ts";
import { loadPatterns } from "../../../filter/regex.ts";
import { isKeyPart } from "../../../state/row-key.ts";
import { type RowOf, TABLE_BY_NAME, type TableName } from "../../../state/schema.ts";
import { enterpriseSettings } from "../../../state/tables/autopilot.ts";
import { isConfigEntryKind } from "../../../types/config-entry-kinds.ts";
import type { Indexed } from "../../../types/records.ts";
import { isUtf8 } from "../../../util/bytes.ts";
import { decode, DecodeError, type Decoder, list, object, string } from "../../../util/decode-json.ts";
import { isObject } from "../../../util/is-object.ts";
import type { Pause } from "../../../util/interruptible-work.ts";
import { authMethodRow, bindingRuleRow, policyRow, roleRow, tokenRow } from "./acl-rows.ts";
import { entryRow, unpackEntry } from "./config-entries.ts";
import { isEmpty, lostFields, raftIndex } from "./go-types.ts";
import { IntentionEntries } from "./intentions.ts";
import { type LeftOut, Losses } from "./left-out.ts";
import { Unpacker } from "./msgpack.ts";
import { type ConsulRecord, TYPE, visitRecords } from "./state-bin-layout.ts";
import { dropOrphans, reportUnusable } from "./cross-check-rows.ts";
import { RowSet } from "./row-set.ts";
import {
  autopilotEnterprise,
  autopilotRow,
  checkRow,
  coordinateRow,
  keyRow,
  nodeRow,
  queryRow,
  serviceRow,
  sessionRow,
} from "./decode-rows.ts";

/** The content of a Consul snapshot. */
export interface ConsulState {
  /** The index of the last write. No row has a higher one. */
  readonly index: number;
  readonly rows: RowSet;
  readonly leftOut: LeftOut[];
  /** The records that have no row, each with its type byte. They can be written back unchanged. */
  readonly foreign: readonly Uint8Array[];
  /** The records in `foreign` that clients write: a description of each, and the index of its last change. */
  readonly foreignWrites: ReadonlyMap<string, number>;
  /** Consul's own table of indexes and counters. */
  readonly tableIndexes: ReadonlyMap<string, number>;
}

/** The entry in Consul's table of indexes that records the ACL bootstrap. */
export const BOOTSTRAP_INDEX = "acl-token-bootstrap";

/** Record types that map to one row each. */
const PLAIN = new Map<number, [TableName, Decoder<RowOf<TableName>>]>([
  [TYPE.Session, ["sessions", sessionRow]],
  [TYPE.PreparedQuery, ["queries", queryRow]],
  [TYPE.Autopilot, ["autopilot", autopilotRow]],
  [TYPE.ACLPolicy, ["aclPolicies", policyRow]],
  [TYPE.ACLRole, ["aclRoles", roleRow]],
  [TYPE.ACLAuthMethod, ["aclAuthMethods", authMethodRow]],
  [TYPE.ACLBindingRule, ["aclBindingRules", bindingRuleRow]],
]);

/** How to report the record types that have no rows. Null marks Consul's bookkeeping, which holds no user data. */
const FOREIGN = new Map<number, string | null>([
  [TYPE.ConnectCA, "Connect CA records"],
  [TYPE.ConnectCAProviderState, "Connect CA records"],
  [TYPE.ConnectCAConfig, "Connect CA records"],
  [TYPE.ServiceVirtualIP, "virtual IP assignments"],
  [TYPE.Peering, "peerings"],
  [TYPE.PeeringTrustBundle, "trust bundles of peers"],
  [TYPE.PeeringSecret, "secrets of peerings"],
  [TYPE.FreeVirtualIP, null],
  [TYPE.ChunkingState, null],
  [TYPE.FederationState, null],
  [TYPE.SystemMetadata, null],
]);

const KNOWN: ReadonlySet<number> = new Set(Object.values(TYPE));

/** The fields that are used in keys, and that may name a record in a report. */
const NAME_FIELDS = ["Key", "AccessorID", "Name", "CheckID", "Service", "Node", "ID", "ServiceID", "Segment"];
const TENANCY_FIELDS = ["Namespace", "Partition", "SourceNS", "DestinationNS"];

type Fields = Record<string, unknown>;

const namesOf = (fields: Fields): string[] =>
  NAME_FIELDS.map((field) => fields[field]).filter((name): name is string => typeof name === "string" && name !== "");

/** Describes a record of a foreign type if a client wrote it. */
function clientWrite({ type, value }: ConsulRecord): [what: string, index: unknown] | null {
  if (!isObject(value)) return null;
  if (type === TYPE.ConnectCAConfig) return ["CA configuration", value["ModifyIndex"]];
  if (type === TYPE.ServiceVirtualIP && !isEmpty(value["ManualIPs"]))
    return ["manual virtual IPs", value["ModifyIndex"]];
  return null;
}

const tableIndex = object({ Key: string, Value: raftIndex });

function fieldsOf(value: unknown): Fields {
  if (!isObject(value)) throw new DecodeError("it is not a map");
  return value;
}

/** Says why a record has no place in our tables, or returns null. */
function whyForeign(fields: Fields): string | null {
  if (fields["PeerName"]) return "catalog records imported from peers";
  for (const name of TENANCY_FIELDS)
    if (fields[name] && fields[name] !== "default" && fields[name] !== "*")
      return "records in other namespaces or partitions";
  return "Key" in fields || namesOf(fields).every(isKeyPart) ? null : "records with a NUL character in a name";
}

/**
 * Converts `state.bin`.
 * @throws OperationalError `invalid-request` if it is malformed.
 */
export async function readConsulState(state: Uint8Array, pause?: Pause): Promise<ConsulState> {
  // Query templates are expanded on trial, which needs the library for regular expressions.
  await loadPatterns();
  const reader = new ConsulReader();
  return reader.finish(await visitRecords(state, (record) => reader.take(record), pause));
}

class ConsulReader {
  readonly #rows = new RowSet();
  readonly #losses = new Losses();
  readonly #intentions = new IntentionEntries();
  readonly #foreign: Uint8Array[] = [];
  readonly #foreignWrites = new Map<string, number>();
  readonly #tableIndexes = new Map<string, number>();
  #index = 0;

  take(record: ConsulRecord): void {
    const { type, value } = record;
    const what = FOREIGN.get(type);
    if (what !== undefined) {
      const write = clientWrite(record);
      if (write !== null) this.#noteWrite(...write);
      return this.#setAside(record, what);
    }
    if (!KNOWN.has(type)) return this.#setAside(record, `records of the unknown type ${type}`);
    if (type === TYPE.ConfigEntry) return this.#entry(record);
    if (type === TYPE.CoordinateBatchUpdate) return this.#coordinates(decode(list(fieldsOf), value));
    const fields = fieldsOf(value);
    if (!this.#admits(record, fields)) return;
    if (type === TYPE.KVS || type === TYPE.Tombstone) return this.#key(record, fields);
    if (type === TYPE.Register) return this.#registration(record, fields);
    if (type === TYPE.ACLToken) return this.#token(record, fields);
    if (type === TYPE.Intention) return this.#intentions.add(fields);
    if (type === TYPE.Index) return this.#tableIndex(fields);
    const [table, row] = PLAIN.get(type)!;
    const more = type === TYPE.Autopilot ? enterpriseSettings(decode(autopilotEnterprise, fields)) : null;
    this.#add(table, Object.assign(decode(row, fields), more), fields);
  }

  finish(lastIndex: number): ConsulState {
    const rows = this.#rows;
    for (const entry of this.#intentions.entries()) {
      if (isKeyPart(entry.Name) && rows.add("config", entry)) this.#saw(entry);
      else this.#losses.add("intentions in the old format", entry.Name);
    }
    const index = Math.max(lastIndex, this.#index);
    // Old versions store no indexes for nodes. Consul itself then uses the snapshot's.
    for (const [key, node] of rows.of("nodes"))
      if (node.ModifyIndex === 0) rows.of("nodes").set(key, { ...node, CreateIndex: index, ModifyIndex: index });
    dropOrphans(rows, this.#losses);
    reportUnusable(rows, this.#losses);
    return {
      index,
      rows,
      leftOut: this.#losses.list(),
      foreign: this.#foreign,
      foreignWrites: this.#foreignWrites,
      tableIndexes: this.#tableIndexes,
    };
  }

  #saw({ CreateIndex = 0, ModifyIndex = 0 }: Partial<Indexed>): void {
    this.#index = Math.max(this.#index, CreateIndex, ModifyIndex);
  }

  /** @param given the record that the row was made from. Fields that the row lacks are reported. */
  #add<N extends TableName>(table: N, row: RowOf<N>, given?: Fields): void {
    if (!this.#rows.add(table, row)) throw new DecodeError("it appears twice");
    this.#saw(row as Partial<Indexed>);
    if (given === undefined) return;
    for (const path of lostFields(given, row))
      this.#losses.add(`values of ${TABLE_BY_NAME.get(table)!.label}.${path}`, namesOf(given)[0]);
  }

  #setAside({ bytes }: ConsulRecord, what: string | null, name?: string): void {
    this.#foreign.push(new Uint8Array(bytes));
    if (what !== null) this.#losses.add(what, name);
  }

  #noteWrite(what: string, index: unknown): void {
    if (typeof index === "number") this.#foreignWrites.set(what, Math.max(index, this.#foreignWrites.get(what) ?? 0));
  }

  #admits(record: ConsulRecord, fields: Fields): boolean {
    const why = whyForeign(fields);
    if (why !== null) this.#setAside(record, why, namesOf(fields)[0]);
    return why === null;
  }

  #key(record: ConsulRecord, fields: Fields): void {
    const entry = decode(keyRow, fields);
    const isDeleted = record.type === TYPE.Tombstone;
    if (entry.Key.includes("\ufffd")) {
      const { Key } = fieldsOf(new Unpacker(record.bytes.subarray(1)).value({ Key: {} }));
      if (!isUtf8(Key as Uint8Array)) {
        this.#noteWrite(`${isDeleted ? "deleted " : ""}key ${entry.Key}`, entry.ModifyIndex);
        return this.#setAside(record, isDeleted ? null : "keys whose names are not UTF-8", entry.Key);
      }
    }
    if (!isDeleted) return this.#add("kv", entry);
    this.#rows.tombstones.set(entry.Key, entry.ModifyIndex);
    this.#saw(entry);
  }

  /** A node comes first by itself. It is then repeated with each of its services and checks. */
  #registration(record: ConsulRecord, fields: Fields): void {
    const node = decode(nodeRow, fields);
    const { Service, Check, Locality } = fields;
    if (this.#rows.add("nodes", node) && !isEmpty(Locality)) this.#losses.add("values of Node.Locality", node.Node);
    this.#saw(node);
    if (!Service && !Check) return;
    const part = fieldsOf(Service || Check);
    if (!this.#admits(record, part)) return;
    if (Service) this.#add("services", { ...serviceRow(part, "Service"), Node: node.Node }, part);
    else this.#add("checks", { ...checkRow(part, "Check"), Node: node.Node }, part);
  }

  #coordinates(batch: readonly Fields[]): void {
    for (const fields of batch)
      if (whyForeign(fields) === null) this.#add("coordinates", decode(coordinateRow, fields));
  }

  /** Tokens from before Consul 1.4 have a type and rules of their own, in a syntax that we do not support. */
  #token(record: ConsulRecord, fields: Fields): void {
    const token = decode(tokenRow, fields);
    if (fields["Rules"] || token.AccessorID === "")
      return this.#setAside(record, "legacy ACL tokens", token.AccessorID);
    if (fields["Type"] === "management") token.Policies ??= [{ ID: GLOBAL_MANAGEMENT_ID, Name: "global-management" }];
    this.#add("aclTokens", token, fields);
  }

  #entry(record: ConsulRecord): void {
    const { kind, fields } = unpackEntry(record.value);
    if (!isConfigEntryKind(kind)) this.#noteWrite(`config entry ${kind}/${namesOf(fields)[0]}`, fields["ModifyIndex"]);
    // Consul's gateway controller derives the bound gateways, and we have no such controller.
    if (!isConfigEntryKind(kind) || kind === "bound-api-gateway")
      this.#setAside(record, `${kind} entries`, namesOf(fields)[0]);
    else if (this.#admits(record, fields)) this.#add("config", entryRow(kind, fields), fields);
  }

  #tableIndex(fields: Fields): void {
    const { Key, Value } = decode(tableIndex, fields);
    // Peerings are stored as protocol buffers, which we do not read. Their table's index also shows deletions.
    if (Key === "peering") this.#noteWrite("peerings", Value);
    if (Key === BOOTSTRAP_INDEX) this.#add("aclBootstrap", { CreateIndex: Value, ModifyIndex: Value });
    else this.#tableIndexes.set(Key, Value);
  }
}

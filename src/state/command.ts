// The commands of the store, as held by log entries of kind "command". They are plain encodable data, tagged by `type`.
// The leader puts IDs and times into the command, so apply needs no clock or randomness.
// Verbs follow https://developer.hashicorp.com/consul/api-docs (kv, txn, catalog, session, query, config, coordinate).

import type { Migration } from "../types/migration.ts";
import type {
  AutopilotConfig,
  KVRuleInput,
  NodeCoordinate,
  PreparedQuery,
  Primary,
  Session,
  Uint64,
  Unindexed,
} from "../types/records.ts";
import type { AclAction, AclReceipt } from "./acl/command.ts";
import type { CaSet } from "./ca.ts";
import type { CatalogDeregister, CatalogRegister } from "./catalog.ts";
import type { Refusal } from "./command-descriptor.ts";
import type { ConfigDelete, ConfigSet } from "./config-entry.ts";
import type { KVReplicate, KVReplicated } from "./kv-replicate.ts";
import type { LockSeen } from "./kv.ts";
import type { TxnOperation, TxnOutcome } from "./txn.ts";
import type { ManualVirtualIps, VirtualIpAssign } from "./virtual-ip.ts";

export interface KVSet {
  type: "kv.set";
  key: string;
  value: Uint8Array;
  flags: Uint64;
}
/** Sets only if the entry's ModifyIndex is `index`; 0 means only if there is no entry. */
export interface KVCas {
  type: "kv.cas";
  key: string;
  value: Uint8Array;
  flags: Uint64;
  index: Uint64;
}
export interface KVLock {
  type: "kv.lock";
  key: string;
  value: Uint8Array;
  flags: Uint64;
  session: string;
  seen?: LockSeen;
}
export interface KVUnlock {
  type: "kv.unlock";
  key: string;
  value: Uint8Array;
  flags: Uint64;
  session: string;
}
export interface KVDelete {
  type: "kv.delete";
  key: string;
}
/** Deletes only if the ModifyIndex is `index`, so 0 never deletes. The result is true if there is no entry. */
export interface KVDeleteCas {
  type: "kv.delete-cas";
  key: string;
  index: Uint64;
}
/** Deletes every key that begins with `prefix`: a plain string prefix, "" is the whole store. */
export interface KVDeleteTree {
  type: "kv.delete-tree";
  prefix: string;
  /** The maximum number of keys to delete. Large values count as several keys. */
  limit?: number;
}

export interface SessionCreate {
  type: "session.create";
  session: Unindexed<Session>;
}
export interface SessionDestroy {
  type: "session.destroy";
  id: string;
}

/** Creates the query, or replaces the one with its ID. */
export interface QuerySet {
  type: "query.set";
  query: Unindexed<PreparedQuery>;
}
export interface QueryDelete {
  type: "query.delete";
  id: string;
}

/** Updates of unknown nodes are dropped: coordinates are hints. */
export interface CoordinateUpdate {
  type: "coordinate.update";
  updates: NodeCoordinate[];
}

export interface AutopilotSet {
  type: "autopilot.set";
  config: Unindexed<AutopilotConfig>;
  cas: Uint64 | null;
}

export interface Txn {
  type: "txn";
  operations: TxnOperation[];
}

/** Removes the tombstones up to `index`. The leader proposes this when they are old enough. */
export interface TombstoneReap {
  type: "tombstone.reap";
  index: number;
  /** The maximum number of KV tombstones to remove, oldest first. */
  limit?: number;
}

/** Updates this datacenter's federation state. Omitted fields are unchanged. */
export interface FederationSet {
  type: "federation.set";
  datacenter: string;
  /** Ignored if the store already has an ID. */
  storeId?: string;
  /** Ignored unless it is newer than the stored primary. */
  primary?: Primary;
  /** Replaces all rules. Links and stamps that only the old rules needed are deleted. */
  rules?: KVRuleInput[];
}
/**
 * Applies changes from the primary atomically, provided that the primary is another datacenter and its epoch is still
 * `epoch`. If `primary` is set, this datacenter then takes over as the primary.
 */
export interface Replicate {
  type: "replicate";
  epoch: number;
  commands: (ConfigSet | ConfigDelete)[];
  primary: Primary | null;
}

/** Removes the stamps of keys that were deleted before `beforeMs`. */
export interface KVForget {
  type: "kv.forget";
  beforeMs: number;
}

/** Raises the group's level once every server supports it. Later entries may use the features of that level. */
export interface LevelSet {
  type: "level.set";
  level: number;
}

/** Replaces the state of the migration from Consul, if its epoch is still `epoch`. */
export interface MigrationSet {
  type: "migration.set";
  epoch: number;
  record: Migration;
  /** The store's index jumps to this value if it is lower. */
  minIndex: number;
  /** Every read, except that of an existing key, reports at least this command's index from now on. */
  raisesIndexes: boolean;
}
/** A row from Consul, or null to remove the row with that key. */
export type CopiedRow = readonly [table: string, key: string, row: object | null];
/** Writes rows from Consul, if the migration's epoch is still `epoch`. */
export interface MigrationCopy {
  type: "migration.copy";
  epoch: number;
  rows: CopiedRow[];
  /** See `MigrationSet`. */
  minIndex: number;
}

/** A command without the metadata that the leader adds. */
export type Action =
  | KVSet
  | KVCas
  | KVLock
  | KVUnlock
  | KVDelete
  | KVDeleteCas
  | KVDeleteTree
  | CatalogRegister
  | CatalogDeregister
  | SessionCreate
  | SessionDestroy
  | QuerySet
  | QueryDelete
  | ConfigSet
  | ConfigDelete
  | CoordinateUpdate
  | AutopilotSet
  | CaSet
  | VirtualIpStart
  | VirtualIpAssign
  | TimelineStart
  | Txn
  | TombstoneReap
  | FederationSet
  | Replicate
  | KVReplicate
  | KVForget
  | AclAction
  | MigrationSet
  | MigrationCopy
  | LevelSet;

export type Command = Action & CommandMetadata;

/** Who requested a write (unknown fields are ""), or the reason for an automatic write by the leader. */
export type Author = readonly [accessor: string, address: string, agent: string] | string;

/** One key, or with `recurse` all keys that start with it. */
export interface KeyRange {
  readonly key: string;
  readonly recurse: boolean;
}

/** The metadata that the leader adds to a command. */
interface CommandMetadata {
  /** The leader's clock at proposal, in epoch milliseconds. Version 0.1.0 sets it only if keys are stamped. */
  atMs?: number;
  /** For the journal. The store ignores it, as does version 0.1.0. */
  by?: Author;
  /** The keys whose old values the journal must forget. Ignored like `by`. */
  forget?: KeyRange;
  /** The write name of a forwarded write. Each name is applied at most once. */
  once?: WriteName;
}

/**
 * Identifies a forwarded write. `sender` is the process that first sent it, and `number` is its sequence number in that
 * process. `number - behind` is the sequence number of the sender's oldest unfinished write.
 */
export type WriteName = readonly [sender: string, number: number, behind: number];

/** The result of each command that is not refused. */
export interface CommandValues extends Record<AclAction["type"], AclReceipt> {
  "kv.set": true;
  "kv.cas": boolean;
  "kv.lock": boolean;
  "kv.unlock": boolean;
  "kv.delete": true;
  "kv.delete-cas": boolean;
  /** False if more keys may remain. */
  "kv.delete-tree": boolean;
  "catalog.register": true;
  "catalog.deregister": true;
  /** The session's ID. */
  "session.create": string;
  /** True also when there was no such session. */
  "session.destroy": true;
  /** The query's ID. */
  "query.set": string;
  "query.delete": true;
  "config.set": boolean;
  "config.delete": boolean;
  "coordinate.update": true;
  "autopilot.set": boolean;
  txn: TxnOutcome;
  /** The number of tombstones removed. */
  "tombstone.reap": number;
  /** False if nothing changed. */
  "federation.set": boolean;
  /** False if the epoch does not match. */
  replicate: boolean;
  /** False if the link changed after the command was built. */
  "kv.replicate": KVReplicated | false;
  /** The number of stamps removed. */
  "kv.forget": number;
  /** False if the group had already reached that level. */
  "level.set": boolean;
  "ca.set": boolean;
  "virtual-ip.start": boolean;
  "virtual-ip.assign": ManualVirtualIps;
  /** False if the epoch does not match. */
  "migration.set": boolean;
  "migration.copy": boolean;
  "timeline.start": boolean;
}

export type CommandValue = CommandValues[Command["type"]];

export type CommandResult<V = CommandValue> = { ok: true; value: V } | { ok: false; error: Refusal };

/** Starts assigning virtual IPs from a range. */
interface VirtualIpStart {
  type: "virtual-ip.start";
  cidr: string;
}

/** Gives the datacenter its identity in backup archives, unless it has one. */
export interface TimelineStart {
  type: "timeline.start";
  id: string;
}

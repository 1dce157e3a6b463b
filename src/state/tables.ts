// The tables of one store. Every write goes through here, which keeps the secondary indexes, the stored rows and the
// state hash consistent, also during a rollback.

import type { ConfigEntry, HealthCheck, KVEntry, Node, NodeService, Session } from "../types/records.ts";
import { assert } from "../util/assert.ts";
import type { Change } from "./change.ts";
import { HeldRows } from "./storage/held-rows.ts";
import { configKey, fold, keyOf, prefixEnd, under } from "./row-key.ts";
import { nameWeight, RowCache } from "./storage/row-cache.ts";
import { type ListedTable, type RowOf, TABLE_BY_NAME, type TableName, TABLES, type TablesByName } from "./schema.ts";
import { StandIns } from "./storage/stand-ins.ts";
import { StateHash } from "./state-hash.ts";
import type { StateStorage } from "./storage/stored-tables.ts";
import type { Table } from "./table-descriptor.ts";
import { kv } from "./tables/kv.ts";
import { Floor } from "./tombstone.ts";

/**
 * A store is overfull if its rows do not fit in memory. A table below this size is loaded even then, and this much of a
 * larger one may be read row by row.
 */
const SMALL_BYTES = 256 * 1024;
/** A restore carries the rows of these tables over, so they must not depend on the old storage. */
const LASTING: ReadonlySet<string> = new Set<TableName>(["alerts", "alertMessages", "lockDelays", "initialTokens"]);

/* oxlint-disable typescript/no-unsafe-declaration-merging */
/** Each table is a property, such as `tables.nodes`. The static block of the class defines the getters. */
export interface Tables extends TablesByName {}

/** All rows of a store, with its hash, floor and format version. */
export class Tables {
  readonly floor: Floor = new Floor();
  /** The group's format version: see `FORMAT_VERSIONS` in version.ts. */
  formatVersion = 1;
  readonly hash: StateHash = new StateHash();
  /** Set in a partial store: makes the error for a table that is not open yet, instead of treating it as empty. */
  refuseOthers: ((name: TableName) => Error) | null = null;
  /** Null unless the rows are on storage. */
  readonly held: HeldRows | null;
  readonly #storage: StateStorage | null;
  /** For the open tables whose rows stay on storage, by position. */
  readonly #standIns: (StandIns | undefined)[] = [];
  /** The tables that have been used so far, by position. */
  readonly #open: (Table<object> | undefined)[] = [];
  /** Rows that were read individually from tables that are not open yet, by position. */
  readonly #caches: (RowCache<object> | undefined)[] = [];

  static {
    for (const table of TABLES) {
      const { name, position } = table;
      Object.defineProperty(this.prototype, name, {
        get(this: Tables) {
          return this.#open[position] ?? this.#load(table);
        },
      });
    }
  }

  constructor(storage: StateStorage | null = null) {
    this.#storage = storage;
    this.held = storage && new HeldRows(storage);
  }

  /** True if the rows are on storage. */
  get isStored(): boolean {
    return this.#storage !== null;
  }

  /** Returns a table. The first use creates it and loads its rows from storage. */
  open(table: ListedTable): Table<object> {
    return this.#open[table.position] ?? this.#load(table);
  }

  #load(table: ListedTable): Table<object> {
    if (this.refuseOthers !== null) throw this.refuseOthers(table.name);
    const rows = table.create(this.floor, this.#storage);
    if (this.#storage !== null && table.ownStorage === undefined && table.formatVersion <= this.formatVersion) {
      const cache = this.#caches[table.position] ?? new RowCache(this.#storage, table.name);
      const standIns = this.#staysOnStorage(table) ? new StandIns(this.#storage, table.name) : undefined;
      this.#standIns[table.position] = standIns;
      this.#caches[table.position] = undefined;
      if (standIns !== undefined) rows.holdsStandIns?.();
      for (const [key, row] of standIns?.all() ?? cache.takeAll()) rows.write(key, null, row);
      rows.loaded?.();
    }
    this.#open[table.position] = rows;
    return rows;
  }

  /**
   * True if the table gets stand-ins, which read each row from storage when it is used. So it is in an overfull store,
   * and in one that is filled from a snapshot, which shares the memory with the one in use.
   */
  #staysOnStorage({ name }: ListedTable): boolean {
    const { memory, isLoading = false } = this.#storage!;
    if (memory === undefined || LASTING.has(name)) return false;
    return isLoading || (this.held!.isOverfull && (this.held!.counts.bytes[name] ?? 0) > SMALL_BYTES);
  }

  /** Drops the loaded rows once they are too many. Their tables get stand-ins. Do not call it during a command. */
  unloadIfOverfull(): void {
    if (this.held?.isOverfull !== true) return;
    for (const table of TABLES)
      if (this.#standIns[table.position] === undefined && this.#staysOnStorage(table))
        this.#open[table.position] = undefined;
  }

  /** Applies a change. */
  write(change: Change): void {
    if (change.table === "kv") {
      // The hot path: the same effect as `writeRow`, without its lookup and polymorphic calls.
      this.kv.write(change.key, change.before, change.after);
      if (change.before !== null) this.hash.subtract("kv", change.key, change.before, kv.hash);
      if (change.after !== null) this.hash.add("kv", change.key, change.after, kv.hash);
    } else if (change.table === "service-names") this.services.writeName(change.key, change.after);
    else this.writeRow(TABLE_BY_NAME.get(change.table)!, change.key, change.before, change.after);
  }

  /** Like `write` for the deletion of each entry, which it adds to `changes`. See `KVTable.deleteTree`. */
  deleteTree(entries: readonly KVEntry[], changes: Change[]): { keys: string[]; undo(): void } {
    const sum = this.hash.toString();
    const keys: string[] = [];
    const putBack = this.kv.deleteTree(entries, (before) => {
      const key = before.Key;
      this.hash.subtract("kv", key, before, kv.hash);
      changes.push({ table: "kv", key, before, after: null });
      keys.push(key);
    });
    const undo = (): void => {
      putBack();
      this.hash.load(sum);
    };
    return { keys, undo };
  }

  /** Undoes a change. Changes must be undone in reverse order. */
  unwrite(change: Change): void {
    this.write({ ...change, before: change.after, after: change.before } as Change);
  }

  /** Writes a row to its table, to storage and to the hash. */
  writeRow(table: ListedTable, key: string, before: object | null, after: object | null): void {
    assert(table.formatVersion <= this.formatVersion, "a table is written only after the group has reached its level");
    if (this.#storage !== null && table.ownStorage === undefined) this.#store(this.#storage, table, key, before, after);
    else this.open(table).write(key, before, after);
    if (before !== null) this.hash.subtract(table.name, key, before, table.hash);
    if (after !== null) this.hash.add(table.name, key, after, table.hash);
  }

  #store(storage: StateStorage, table: ListedTable, key: string, before: object | null, after: object | null): void {
    const open = this.open(table);
    const stored = storage.tables.table(table.name);
    const standIns = this.#standIns[table.position];
    this.held!.write(table.name, before, after);
    standIns?.release(key);
    if (after === null) {
      open.write(key, before, null);
      return stored.delete(key);
    }
    const bytes = storage.encode(after);
    stored.set(key, bytes, table.lookupName ? nameWeight(table.lookupName(after)) : 0);
    open.write(key, before, standIns?.add(key, bytes) ?? after);
  }

  /**
   * Reads single rows from storage. Null if the table is in memory, or if loading it has become the cheaper choice.
   * @param isOneRow the caller reads no range, which could be larger than the memory.
   */
  rowCache<N extends TableName>(name: N, isOneRow = false): RowCache<RowOf<N>> | null {
    if (this.#storage === null) return null;
    const { position } = TABLE_BY_NAME.get(name)!;
    if (this.#open[position] !== undefined) return null;
    const cache = (this.#caches[position] ??= new RowCache(this.#storage, name));
    if (this.held!.isOverfull && (!isOneRow || cache.bytes > SMALL_BYTES)) return null;
    return cache.isFull ? null : (cache as RowCache<RowOf<N>>);
  }

  // Lookups that avoid loading a whole table from storage.

  aclRow<N extends "aclPolicies" | "aclRoles">(name: N, id: string): RowOf<N> | null {
    const cache = this.rowCache(name, true);
    return cache === null ? (this[name].get(id) as RowOf<N> | null) : (cache.get(fold(id)) ?? null);
  }

  node(name: string): Node | undefined {
    const cache = this.rowCache("nodes", true);
    return cache === null ? this.nodes.get(name) : cache.get(fold(name));
  }

  service(node: string, id: string): NodeService | undefined {
    const cache = this.rowCache("services", true);
    return cache === null ? this.services.get(node, id) : cache.get(keyOf(node, id));
  }

  check(node: string, checkId: string): HealthCheck | undefined {
    const cache = this.rowCache("checks", true);
    return cache === null ? this.checks.get(node, checkId) : cache.get(keyOf(node, checkId));
  }

  session(id: string): Session | undefined {
    const cache = this.rowCache("sessions", true);
    return cache === null ? this.sessions.get(id) : cache.get(fold(id));
  }

  configEntry(kind: string, name: string): ConfigEntry | undefined {
    const cache = this.rowCache("config", true);
    return cache === null ? this.config.get(kind, name) : cache.get(configKey(kind, name));
  }

  /** The entries of one kind, or with null of all. */
  configOfKind(kind: string | null): readonly ConfigEntry[] {
    const first = kind === null ? null : configKey(kind, "");
    return (
      (first === null ? null : this.rowCache("config")?.range(first, prefixEnd(first))) ?? this.config.ofKind(kind)
    );
  }

  hasConfigKind(kind: string): boolean {
    if (this.#storage === null || this.#open[TABLE_BY_NAME.get("config")!.position] !== undefined)
      return this.config.kinds.has(kind);
    const first = under(kind);
    return [...this.#storage.tables.table("config").rows(first, prefixEnd(first), false, 1)].length > 0;
  }

  /** The instances on a node, by ID. */
  servicesOn(node: string): readonly NodeService[] {
    return this.rowCache("services")?.range(...onNode(node)) ?? this.services.onNode(node);
  }

  /** All checks on a node, by check ID. */
  checksOn(node: string): readonly HealthCheck[] {
    return this.rowCache("checks")?.range(...onNode(node)) ?? this.checks.onNode(node);
  }

  /** The instances of a service, by node and ID. */
  servicesNamed(name: string): readonly NodeService[] {
    const cache = this.rowCache("services");
    if (cache === null) return this.services.named(name);
    const folded = fold(name);
    return cache.named(null, null, folded).filter(({ Service }) => fold(Service) === folded);
  }

  /** The checks of one instance, sorted by check ID. A service ID of "" selects the node checks. */
  checksOf(node: string, serviceId: string): readonly HealthCheck[] {
    const cache = this.rowCache("checks");
    if (cache === null) return this.checks.ofInstance(node, serviceId);
    const folded = fold(serviceId);
    return cache.named(...onNode(node), folded).filter(({ ServiceID }) => fold(ServiceID) === folded);
  }
}

/** The range of the keys that begin with a node. */
function onNode(node: string): [string, string | null] {
  const first = under(fold(node));
  return [first, prefixEnd(first)];
}

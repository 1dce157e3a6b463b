// Converts a store to a sequence of plain records for the snapshot file, and loads it from one.

import { OperationalError } from "../types/error.ts";
import type { KeyFields } from "../types/key-fields.ts";
import type { KVEntry } from "../types/records.ts";
import { EXPIRY_FORMAT, fromNewerVersion, OUTLIVING_FORMAT, readableFormat, STRICT_TTL_FORMAT } from "../version.ts";
import type { AppliedWrites, SenderRecord } from "./applied-writes.ts";
import type { IndexTable } from "./index-table.ts";
import { type RowOf, TABLE_BY_NAME, type TableName, TABLES } from "./schema.ts";
import type { Tables } from "./tables.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "kept, and refused below its format version" }>;

/** First `header`, then the tables' records in order, then `end`. Plain encodable data. */
export type SnapshotRecord =
  /**
   * `version` is the group's format version, which determines the records that may follow. `index` is the last applied
   * index. See tombstone.ts for `floor` and applied-writes.ts for `writes`.
   */
  | { table: "header"; version: number; index: number; floor: number; writes?: readonly SenderRecord[] }
  | { [N in TableName]: { table: N; record: RowOf<N> } }[TableName]
  /** A deleted key and the index of its deletion. */
  | { table: "tombstones"; key: string; index: number }
  /** A topic and its index; topics of keys are not listed. */
  | { table: "topics"; topic: string; index: number }
  /** How many records came before, and the state's hash. */
  | { table: "end"; records: number; hash: string };

/** A view of the store that later writes do not affect. */
export interface StateSnapshot {
  /** The index of the last command in it. */
  readonly index: number;
  readonly hash: string;
  /** Yields the records lazily, while the store keeps applying commands. Can be called more than once. */
  records(): IterableIterator<SnapshotRecord>;
}

/** Keeps the roots of all tables: constant time and memory, and later writes copy what they touch. */
export function takeSnapshot(
  tables: Tables,
  topics: IndexTable,
  writes: readonly SenderRecord[],
  index: number,
): StateSnapshot {
  const floor = tables.floor.index;
  const version = tables.formatVersion;
  const hash = tables.hash.toString();
  const views = {
    topics: topics.snapshot(),
    tombstones: tables.kv.tombstones.snapshot(),
    rows: TABLES.map((table) => [table.name, tables.open(table).snapshot()] as const),
  };

  function* body(): Generator<SnapshotRecord, void, undefined> {
    yield { table: "header", version, index, floor, ...(writes.length > 0 ? { writes } : {}) };
    for (const [topic, at] of views.topics.scan()) yield { table: "topics", topic, index: at };
    for (const [key, at] of views.tombstones.scan()) yield { table: "tombstones", key, index: at };
    for (const [table, view] of views.rows) {
      for (const entry of view.scan()) yield { table, record: entry[1] } as SnapshotRecord;
    }
  }

  function* records(): Generator<SnapshotRecord, void, undefined> {
    let count = 0;
    for (const record of body()) {
      count++;
      yield record;
    }
    yield { table: "end", records: count, hash };
  }

  return { index, hash, records };
}

/** Loads a snapshot into empty tables one record at a time, so that the host can yield in between. */
export class SnapshotLoader {
  readonly #tables: Tables;
  readonly #topics: IndexTable;
  readonly #writes: AppliedWrites;
  #count = 0;
  #index: number | null = null;
  #ended = false;
  #greatestKey: string | null = null;
  readonly #tombstones: [string, number][] = [];

  constructor(tables: Tables, topics: IndexTable, writes: AppliedWrites) {
    this.#tables = tables;
    this.#topics = topics;
    this.#writes = writes;
  }

  /** @throws OperationalError `storage-failed` when the sequence is not a whole snapshot. */
  add(record: SnapshotRecord): void {
    if (this.#ended) throw damaged("a record follows the end");
    if ((this.#index === null) !== (record.table === "header")) throw damaged("the header is not the first record");
    const tables = this.#tables;
    switch (record.table) {
      case "header":
        if (!(record.version >= 1)) throw damaged(`version ${String(record.version)} is not known`);
        tables.formatVersion = readableFormat(record.version, "the snapshot");
        this.#index = record.index;
        tables.floor.raise(record.floor);
        this.#writes.load(record.writes ?? []);
        break;
      case "topics":
        this.#topics.load(record.topic, record.index);
        break;
      case "tombstones":
        // The queue in memory needs them in the order of their indexes. The one on storage sorts itself.
        if (tables.isStored) tables.kv.bury(record.key, record.index);
        else this.#tombstones.push([record.key, record.index]);
        break;
      case "end":
        this.#end(record.records, record.hash);
        return;
      default:
        if (record.table === "kv") this.#checkKey(record.record);
        if (
          record.table === "sessions" &&
          record.record.OutlivesNode === true &&
          tables.formatVersion < OUTLIVING_FORMAT
        )
          throw damaged(`no session outlives its node at level ${tables.formatVersion}`);
        if (record.table === "sessions" && record.record.StrictTTL === true && tables.formatVersion < STRICT_TTL_FORMAT)
          throw damaged(`no session has a strict TTL at level ${tables.formatVersion}`);
        this.#addRow(record.table, record.record);
        if (record.table === "kv") tables.kv.summary?.note(record.record.Key, record.record.ModifyIndex);
    }
    this.#count++;
  }

  /** A repeated key would leave a deadline in the index without its row, and the sweep would stop every server. */
  #checkKey({ Key, ExpiresAtMs }: KVEntry): void {
    const { formatVersion, kv } = this.#tables;
    if (ExpiresAtMs !== undefined && formatVersion < EXPIRY_FORMAT)
      throw damaged(`keys have no deadlines at level ${formatVersion}`);
    if (this.#greatestKey === null || Key > this.#greatestKey) this.#greatestKey = Key;
    else if (ExpiresAtMs !== undefined || kv.deadlines.count > 0) throw damaged("its keys are not in order");
  }

  #addRow(name: string, row: object): void {
    const table = TABLE_BY_NAME.get(name);
    if (table === undefined) throw fromNewerVersion("the snapshot");
    if (table.formatVersion > this.#tables.formatVersion)
      throw damaged(`table ${name} does not exist at level ${this.#tables.formatVersion}`);
    this.#tables.writeRow(table, table.key(row), null, row);
  }

  #end(records: number, hash: string): void {
    if (records !== this.#count) throw damaged(`it says ${records} records and has ${this.#count}`);
    const found = this.#tables.hash.toString();
    if (hash !== found) throw damaged(`its records hash to ${found}, and it says ${hash}`);
    this.#tombstones.sort((a, b) => a[1] - b[1]);
    for (const [key, at] of this.#tombstones) this.#tables.kv.bury(key, at);
    for (const table of TABLES) this.#tables.open(table).loaded?.();
    this.#topics.loaded();
    this.#ended = true;
  }

  /** The index of the last command in the snapshot. @throws OperationalError when the end is missing. */
  finish(): number {
    if (!this.#ended || this.#index === null) throw damaged("it ends too early");
    return this.#index;
  }
}

function damaged(why: string): OperationalError {
  return new OperationalError("storage-failed", `The snapshot is damaged: ${why}`);
}

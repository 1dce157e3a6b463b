// Rows by table, without a store's indexes. Both directions of the conversion collect their rows in one.
import { type RowOf, TABLE_BY_NAME, type TableName, TABLES } from "../../../state/schema.ts";
import type { SnapshotRecord } from "../../../state/snapshot.ts";
import { StateHash } from "../../../state/state-hash.ts";
import { ENTERPRISE_FORMAT, enterpriseSettings } from "../../../state/tables/autopilot.ts";

/** The rows and tombstones of a datacenter. */
export class RowSet {
  readonly #tables = new Map(TABLES.map(({ name }) => [name, new Map<string, object>()]));
  /** The index at which each deleted key was deleted. */
  readonly tombstones: Map<string, number> = new Map();

  /** The rows of a table, by primary key. */
  of<N extends TableName>(table: N): Map<string, RowOf<N>> {
    return this.#tables.get(table) as Map<string, RowOf<N>>;
  }

  /** Adds a row. Returns false, and changes nothing, if its key is taken. */
  add<N extends TableName>(table: N, row: RowOf<N>): boolean {
    const rows = this.of(table);
    const key = TABLE_BY_NAME.get(table)!.key(row);
    if (rows.has(key)) return false;
    rows.set(key, row);
    return true;
  }

  /**
   * The rows as the records of one of our snapshots, at the lowest format version that can hold them. It lists no
   * topics and its floor is `index`, so every list counts as changed at that index.
   */
  *records(index: number): Generator<SnapshotRecord, void, undefined> {
    const used = TABLES.filter(({ name }) => this.of(name).size > 0);
    const least = enterpriseSettings(this.of("autopilot").get("")) === null ? 1 : ENTERPRISE_FORMAT;
    yield {
      table: "header",
      version: Math.max(least, ...used.map(({ formatVersion }) => formatVersion)),
      index,
      floor: index,
    };
    for (const [key, at] of this.tombstones) yield { table: "tombstones", key, index: at };
    const hash = new StateHash();
    let records = 1 + this.tombstones.size;
    for (const table of used) {
      for (const [key, record] of this.of(table.name)) {
        hash.add<object>(table.name, key, record, table.hash);
        records++;
        yield { table: table.name, record } as SnapshotRecord;
      }
    }
    yield { table: "end", records, hash: hash.toString() };
  }
}

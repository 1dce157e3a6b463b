// The synchronous interface to tables on stable storage. The platform provides the tables (platform.ts), and the host
// provides the encoding of rows. See "On storage" in DESIGN.md.
import type { MemoryBudget } from "../../util/memory-budget.ts";

/** The rows of one table, in the order of their keys: by UTF-16 code unit, as in memory. */
export interface StoredTable {
  readonly size: number;
  /** Changes when a restore has replaced all rows. */
  readonly edition?: number;
  get(key: string): Uint8Array | undefined;
  has(key: string): boolean;
  /** @param weight what `heavier`, `maxWeight` and `weighing` compare. */
  set(key: string, value: Uint8Array, weight: number): void;
  delete(key: string): void;
  /**
   * The rows in a half-open range, in order. Null means unbounded. Do not write or await while iterating.
   * @param afterFrom excludes `from` itself.
   * @param limit the maximum number of rows.
   */
  rows(from: string | null, to: string | null, afterFrom?: boolean, limit?: number): Iterable<[string, Uint8Array]>;
  /** Like `rows`, but returns only the keys. */
  keys(from: string | null, to: string | null): Iterable<string>;
  /** The row with the greatest key. */
  last(): [string, Uint8Array] | undefined;
  /** Like `rows`, but only those with a weight above `weight`. */
  heavier(from: string | null, to: string | null, weight: number): Iterable<[string, Uint8Array]>;
  /** Like `rows`, but only those whose weight is `weight` or 0. */
  weighing(from: string | null, to: string | null, weight: number): Iterable<[string, Uint8Array]>;
  /** The greatest weight in the range, 0 when it is empty. */
  maxWeight(from: string | null, to: string | null): number;
  clear(): void;
}

/** Stored tables by name, created on first use. */
export interface TableStorage {
  table(name: string): StoredTable;
  /**
   * Runs `run` atomically. If it throws, nothing is written. While a quota is used up, a write throws in here. Outside,
   * it is kept in memory and stored later, which suits deadlines and other notes that the agent keeps for itself.
   */
  transaction<T>(run: () => T): T;
  /**
   * Call it before a change in memory that cannot be undone if its write is refused. It costs a write. Absent if the
   * storage has no quotas. @throws OperationalError if a quota is used up.
   */
  requireWritable?(): void;
  /**
   * Starts a second, empty set of tables. There is one at a time, and a restart discards it. Without this method, a
   * restore passes through memory.
   */
  stage?(): StagedTables;
}

/** Tables that are filled while those in use stay as they are. */
export interface StagedTables extends Pick<TableStorage, "table"> {
  /** Replaces the tables of these names with the staged ones, atomically. */
  commit(names: readonly string[]): void;
  /** Deletes the staged rows. It does nothing after `commit`. */
  discard(): void;
}

/** The storage of a store, with the encoding of its rows. */
export interface StateStorage {
  readonly tables: Pick<TableStorage, "table">;
  /** True while empty tables are filled from a snapshot. Nothing is then looked up or cached. */
  readonly isLoading?: boolean;
  readonly memory?: MemoryBudget | undefined;
  /** A read has added to the store's mark what took a long scan to find, so the mark is worth saving again. */
  learned?(): void;
  encode(value: unknown): Uint8Array;
  decode(bytes: Uint8Array): unknown;
}

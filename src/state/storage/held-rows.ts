// Estimates the "held" memory of a store on storage: what its tables take once they are loaded. A Durable Object has
// little memory and cannot measure its heap, so these counts decide when it refuses writes. They are part of the
// store's mark, the metadata that is saved with every write, so they cost no row and need no table.
import { HELD_WARNING } from "../../types/held-memory.ts";
import { heapBytes } from "../../util/memory-budget.ts";
import { TABLES } from "../schema.ts";
import type { StateStorage } from "./stored-tables.ts";

/** What the indexes of one row take. */
const INDEX_BYTES = 100;
/** A session also has its timers. */
const SESSION_BYTES = 650;
/** Sessions and the server's own node may fill the memory up to this multiple of the limit. */
export const RESERVE = 1.1;

/** The counts, as the mark holds them. */
export interface HeldMark {
  /** By table. */
  readonly bytes: Readonly<Record<string, number>>;
  /** How many nodes have a `serfHealth` check. */
  readonly members: number;
}

/** The memory of a loaded row, or 0 for none. */
export const rowBytes = (row: object | null | undefined): number =>
  row ? ("LockDelay" in row ? SESSION_BYTES : INDEX_BYTES) + heapBytes(row) : 0;

const isMember = (row: object | null): number =>
  Number((row as { CheckID?: string } | null)?.CheckID?.toLowerCase() === "serfhealth");

/** The counts of one store. */
export class HeldRows {
  /** What the agent holds beside the store, within the same limit. */
  besideBytes = 0;
  readonly #storage: StateStorage;
  /** Null until the rows of an earlier version have been counted. */
  #counts: { bytes: Record<string, number>; members: number } | null = { bytes: {}, members: 0 };

  constructor(storage: StateStorage) {
    this.#storage = storage;
  }

  /** @param mark absent if an earlier version wrote last. */
  load(mark: HeldMark | undefined): void {
    this.#counts = mark === undefined ? null : { bytes: { ...mark.bytes }, members: mark.members };
  }

  /** The counts, if they are known. */
  get mark(): HeldMark | null {
    return this.#counts;
  }

  /** The counts. For the data of an earlier version, the first call reads every row once. */
  get counts(): HeldMark {
    if (this.#counts !== null) return this.#counts;
    const { tables, decode } = this.#storage;
    const counts = { bytes: {} as Record<string, number>, members: 0 };
    for (const { name, ownStorage } of TABLES) {
      if (ownStorage !== undefined) continue;
      for (const [, bytes] of tables.table(name).rows(null, null)) {
        const row = decode(bytes) as object;
        counts.bytes[name] = (counts.bytes[name] ?? 0) + rowBytes(row);
        counts.members += isMember(row);
      }
    }
    this.#counts = counts;
    this.#storage.learned?.();
    return counts;
  }

  /** All that must fit in the limit. */
  get bytes(): number {
    return Object.values(this.counts.bytes).reduce((sum, bytes) => sum + bytes, this.besideBytes);
  }

  /** True if it is not safe to load the rows. */
  get isOverfull(): boolean {
    const { memory } = this.#storage;
    return memory !== undefined && this.bytes > memory.heldBytes * RESERVE;
  }

  /** True once so much of the limit is used that the rest is kept for the catalog and for sessions. */
  get isFillingUp(): boolean {
    const { memory } = this.#storage;
    return memory !== undefined && this.bytes > memory.heldBytes * HELD_WARNING;
  }

  /** What an answer may copy from rows that stay on storage. Null while the rows are loaded, and answers share them. */
  get copyBytesMax(): number | null {
    return this.isOverfull ? 2 * this.#storage.memory!.cacheBytes : null;
  }

  /** Call it before the row is stored. */
  write(table: string, before: object | null, after: object | null): void {
    const counts = this.counts as { bytes: Record<string, number>; members: number };
    counts.bytes[table] = Math.max(0, (counts.bytes[table] ?? 0) + rowBytes(after) - rowBytes(before));
    counts.members += isMember(after) - isMember(before);
  }
}

// The in-memory log after its base (thesis §3.5, §5.1). The base is the last entry removed by compaction or a snapshot.
// Only its index and term are known. To save memory, a large entry may be released once it is applied: it keeps its
// index and term here, but its data is only in the stored log.
import { assert } from "../util/assert.ts";
import type { Entry, LogEntry } from "./types.ts";

/** The length of an entry's data, whether it is in memory or not. */
const bytesOf = (entry: LogEntry): number => (entry.data === null ? entry.bytes : entry.data.length);

/** True if all of these entries have their data. */
export const areWhole = (entries: LogEntry[]): entries is Entry[] => entries.every(({ data }) => data !== null);

/** Invariants: indexes are contiguous from `baseIndex + 1`, terms never decrease, and only these methods mutate it. */
export class Log {
  #baseIndex: number;
  #baseTerm: number;
  #entries: LogEntry[];
  /** `release` has seen the entries up to here. */
  #releasedIndex = 0;

  constructor(base: { index: number; term: number }, entries: readonly Entry[]) {
    this.#baseIndex = base.index;
    this.#baseTerm = base.term;
    this.#entries = entries.slice();
  }

  get baseIndex(): number {
    return this.#baseIndex;
  }

  get lastIndex(): number {
    return this.#baseIndex + this.#entries.length;
  }

  get lastTerm(): number {
    const { length } = this.#entries;
    return length === 0 ? this.#baseTerm : this.#entries[length - 1]!.term;
  }

  /** The term at `index`, which may be the base (0 before the first entry). Null if unknown. */
  termAt(index: number): number | null {
    if (index === this.#baseIndex) return this.#baseTerm;
    return this.#entries[index - this.#baseIndex - 1]?.term ?? null;
  }

  /** The entry at `index`, which must be in the log. */
  at(index: number): LogEntry {
    const entry = this.#entries[index - this.#baseIndex - 1];
    assert(entry !== undefined, `entry ${index} is not in the log`);
    return entry;
  }

  /** True if a log with this last entry is at least as up to date as this one (thesis §3.6.1). */
  isUpToDate(lastIndex: number, lastTerm: number): boolean {
    return lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.lastIndex);
  }

  append(entry: Entry): void {
    assert(entry.index === this.lastIndex + 1, `entry ${entry.index} does not follow ${this.lastIndex}`);
    assert(entry.term >= this.lastTerm, `term ${entry.term} does not follow ${this.lastTerm}`);
    this.#entries.push(entry);
  }

  /** Removes the entries from index `from` onward. */
  truncate(from: number): void {
    assert(from > this.#baseIndex, `entry ${from} is not in the log`);
    this.#entries.length = Math.min(this.#entries.length, from - this.#baseIndex - 1);
  }

  /** Forgets the data of the entries up to `index` that have at least `bytesMin`. They must be committed. */
  release(index: number, bytesMin: number): void {
    for (let at = Math.max(this.#releasedIndex, this.#baseIndex) + 1; at <= index; at += 1) {
      const { term, kind, data } = this.at(at);
      // Effects may still refer to the entry, so it is replaced and not changed.
      if (data !== null && data.length >= bytesMin)
        this.#entries[at - this.#baseIndex - 1] = { index: at, term, kind, data: null, bytes: data.length };
      this.#releasedIndex = at;
    }
  }

  /** The entries in [from, to], of which none may be released. */
  slice(from: number, to: number): Entry[] {
    const entries = this.outline(from, to);
    assert(areWhole(entries), "released entries must be read from the stored log");
    return entries;
  }

  /** The entries in [from, to], with or without their data. */
  outline(from: number, to: number): LogEntry[] {
    assert(from > this.#baseIndex && to <= this.lastIndex, `${from}..${to} is not in the log`);
    return this.#entries.slice(from - this.#baseIndex - 1, to - this.#baseIndex);
  }

  /** The last index that fits in a message starting at `from`. The first entry always fits. */
  lastWithin(from: number, entriesMax: number, bytesMax: number): number {
    const last = Math.min(this.lastIndex, from + entriesMax - 1);
    let bytes = bytesOf(this.at(from));
    let to = from;
    while (to < last) {
      bytes += bytesOf(this.at(to + 1));
      if (bytes > bytesMax) break;
      to += 1;
    }
    return to;
  }

  /** The total data size of the entries in [from, to], in bytes. */
  bytesBetween(from: number, to: number): number {
    let bytes = 0;
    for (let index = from; index <= to; index += 1) bytes += bytesOf(this.at(index));
    return bytes;
  }

  /**
   * The last index at or below `index` whose term is at most `term`. If another log has `term` at `index`, the two logs
   * cannot match beyond the returned index (etcd's reject hint). Returns `index` itself if it is below the base.
   */
  lastNotAbove(index: number, term: number): number {
    for (let at = Math.min(index, this.lastIndex); at >= this.#baseIndex; at -= 1) {
      const termAt = this.termAt(at);
      if (termAt === null || termAt <= term) return at;
    }
    return Math.min(index, Math.max(0, this.#baseIndex - 1));
  }

  /** The index to compact to, so that the entries retained up to `index` stay within the limits. */
  trailing(index: number, entriesMax: number, bytesMax: number): number {
    let at = index;
    let bytes = 0;
    while (at > this.#baseIndex && index - at < entriesMax) {
      bytes += bytesOf(this.at(at));
      if (bytes > bytesMax) break;
      at -= 1;
    }
    return at;
  }

  /** Discards the entries up to `index`, which becomes the base. */
  compact(index: number): void {
    const term = this.termAt(index);
    assert(term !== null && index >= this.#baseIndex, `cannot compact to ${index}`);
    this.#entries = this.#entries.slice(index - this.#baseIndex);
    this.#baseIndex = index;
    this.#baseTerm = term;
  }

  /** Discards all entries, because a snapshot that ends at `index` replaces the log. */
  reset(index: number, term: number): void {
    this.#entries = [];
    this.#baseIndex = index;
    this.#baseTerm = term;
  }
}

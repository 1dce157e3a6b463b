// The journal: a ring buffer of the most recent changes, with their times and authors. Each server fills its own
// journal as it applies the log. The journal is not part of snapshots or the state hash, so it may reach further back
// on some servers than on others.
import type { HealthCheck } from "../types/records.ts";
import type { Change } from "./change.ts";
import type { Author } from "./command.ts";
import { keptChange, type KeptChange } from "./journal-records.ts";

/** The topics of a read of the journal. */
export const JOURNAL_TOPICS: readonly string[] = ["journal"];

/** From this level on, log entries have a time and an author. */
export const AUTHOR_LEVEL = 2;

const ROWS_MAX = 10_000;
const BYTES_MAX = 16 * 1024 * 1024;
/** Limits for one write, so that deleting a large folder does not push out everything else. */
const WRITE_ROWS_MAX = 1000;
const WRITE_BYTES_MAX = 2 * 1024 * 1024;
/** A page ends with the write that reaches this size. */
const PAGE_BYTES = 512 * 1024;

/** A point in the history of a store. */
export interface Moment {
  readonly index: number;
  readonly atMs: number;
}

/** One row of the journal. */
export interface JournalEntry extends Moment {
  /** Orders the rows that come from the same write. */
  readonly position: number;
  readonly by: Author | undefined;
  readonly change: KeptChange;
  isIncomplete: boolean;
}

/** The recent changes of one store. */
export class Journal {
  #ring: (JournalEntry | undefined)[] = [];
  /** Rows are numbered as they arrive. These are the numbers of the oldest row and of the next one. */
  #first = 0;
  #next = 0;
  #bytes = 0;
  #startIndex = 0;
  #startMs = 0;
  #lastIndex = 0;
  #lastMs = 0;
  /** Keyed by the store's check rows, so a time is kept as long as its check, even after the ring drops the change. */
  readonly #statusTimes = new WeakMap<HealthCheck, number>();

  /** The journal has every write after this moment. */
  get start(): Moment {
    return { index: this.#startIndex, atMs: this.#startMs };
  }

  /** The index of the newest row, or of the start if there is none. */
  get lastIndex(): number {
    return this.#lastIndex;
  }

  /** Drops all rows and starts again after `index`. */
  restart(index: number, atMs: number): void {
    this.#ring = [];
    this.#first = this.#next = this.#bytes = this.#lastMs = 0;
    this.#startIndex = this.#lastIndex = index;
    this.#startMs = atMs;
  }

  /** Records the changes of one write. The time is clamped so that it never goes backwards. */
  append(index: number, wallMs: number, by: Author | undefined, changes: readonly Change[]): void {
    const atMs = (this.#lastMs = Math.max(this.#lastMs, wallMs));
    // Entries that are replayed after a restart predate the server's start, so move the journal's start back.
    if (atMs < this.#startMs) this.#startMs = atMs;
    let position = 0;
    let bytes = 0;
    let isIncomplete = false;
    for (const each of changes) {
      if (each.table === "checks") this.#noteStatus(each.before, each.after, atMs);
      const change = isIncomplete ? null : keptChange(each);
      if (change === null) continue;
      if (position === WRITE_ROWS_MAX || bytes > WRITE_BYTES_MAX) isIncomplete = true;
      else this.#push({ index, atMs, position: position++, by, change, isIncomplete: false });
      bytes += change.bytes;
    }
    if (isIncomplete)
      for (let at = Math.max(this.#first, this.#next - position); at < this.#next; at++)
        this.#at(at).isIncomplete = true;
  }

  /**
   * The newest rows with an index above `after` and up to `until`, oldest first.
   * @returns `from`, above which the page is complete. Pass it as `until` to get the previous page.
   */
  page(after: number, until: number): { entries: JournalEntry[]; from: number } {
    const entries: JournalEntry[] = [];
    let from = Math.max(after, this.#startIndex);
    let bytes = 0;
    for (let at = this.#next - 1; at >= this.#first; at--) {
      const entry = this.#at(at);
      if (entry.index <= from) break;
      if (entry.index > until) continue;
      entries.push(entry);
      bytes += entry.change.bytes;
      if (bytes >= PAGE_BYTES) from = entry.index - 1;
    }
    return { entries: entries.reverse(), from };
  }

  /** The time at which a failing check got its current status, if this journal recorded that change. */
  statusTime(check: HealthCheck): number | undefined {
    return this.#statusTimes.get(check);
  }

  #noteStatus(before: HealthCheck | null, after: HealthCheck | null, atMs: number): void {
    if (after === null || after.Status === "passing") return;
    const sinceMs = before?.Status === after.Status ? this.#statusTimes.get(before) : atMs;
    if (sinceMs !== undefined) this.#statusTimes.set(after, sinceMs);
  }

  #push(entry: JournalEntry): void {
    if (this.#next - this.#first === ROWS_MAX) this.#drop();
    this.#ring[this.#next++ % ROWS_MAX] = entry;
    this.#bytes += entry.change.bytes;
    this.#lastIndex = entry.index;
    while (this.#bytes > BYTES_MAX) this.#drop();
  }

  #drop(): void {
    const { index, atMs, change } = this.#at(this.#first);
    this.#ring[this.#first++ % ROWS_MAX] = undefined;
    this.#bytes -= change.bytes;
    this.#startIndex = index;
    this.#startMs = atMs;
  }

  #at(number: number): JournalEntry {
    return this.#ring[number % ROWS_MAX] as JournalEntry;
  }
}

// Finds the changes between two answers of a watched list. Of the older one, only a digest of each row is kept.
import type { Work } from "../../util/interruptible-work.ts";
import { deleteRow, putRow } from "./feed.ts";
import { CHARS_A_ROW } from "./rows.ts";

/** An item of a list. */
export interface WatchRow {
  readonly key: string;
  /** The digest and the length of its JSON. */
  readonly digest: number;
  readonly chars: number;
  readonly json: () => string;
}

/** The digest of each row, by its key. */
export type Digests = ReadonlyMap<string, number>;

/** Stands for a list that nobody has seen, so that there are no changes to find. */
export const UNSEEN: Digests = new Map();
/** Changes are one message. Beyond this size, the state is sent instead, in parts. */
const CHANGES_CHARS_MAX = 8 * 1024 * 1024;

/** A row with a digest of 53 bits. It need not resist attacks: a writer could hide only a change of their own. */
export function rowOf(key: string, text: string): WatchRow {
  let high = 1;
  let low = 2;
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    high = Math.imul(high ^ (high >>> 15) ^ code, 0x9e3779b1);
    low = Math.imul(low ^ (low >>> 13) ^ code, 0x85ebca6b);
  }
  return { key, digest: (high >>> 11) * 2 ** 32 + (low >>> 0), chars: text.length, json: () => text };
}

/** The changes from one answer to the next, which may arrive in pages. */
export class AnswerDifference {
  readonly after: Map<string, number> = new Map();
  /** The rows of the message. Null if they are too many. */
  rows: string[] | null = null;
  /** Their size. */
  chars = 0;
  readonly #before: Digests;
  readonly #index: number;
  readonly #puts = new Map<string, string>();

  constructor(before: Digests, index: number) {
    this.#before = before;
    this.#index = index;
  }

  /** Takes more rows of the newer answer. */
  *add(rows: Iterable<WatchRow>): Work<void> {
    for (const { key, digest, chars, json } of rows) {
      this.after.set(key, digest);
      // Two items can have one key, and then the last one counts.
      if (this.#before.get(key) === digest) this.#puts.delete(key);
      else if (this.#before !== UNSEEN && this.chars <= CHANGES_CHARS_MAX)
        this.#puts.set(key, this.#counted(putRow(key, this.#index, json())));
      yield 1 + chars / CHARS_A_ROW;
    }
  }

  /** Takes its last rows. */
  *end(last: Iterable<WatchRow>): Work<this> {
    yield* this.add(last);
    const deletes: string[] = [];
    for (const key of this.#before.keys()) {
      if (this.chars > CHANGES_CHARS_MAX) break;
      if (!this.after.has(key)) deletes.push(this.#counted(deleteRow(key, this.#index)));
      yield 1;
    }
    if (this.chars <= CHANGES_CHARS_MAX) this.rows = [...deletes, ...this.#puts.values()];
    this.#puts.clear();
    return this;
  }

  #counted(row: string): string {
    this.chars += row.length;
    return row;
  }
}

// If large values are overwritten many times a second (a "flood"), storing every version would double what a server
// writes to its disk. So each top-level folder has an allowance for "brief" values, which were replaced within seconds.
// Beyond it, the journal skips them. See "Brief values" in DESIGN.md.
import type { RowChange } from "../../../state/table-descriptor.ts";
import type { KVEntry } from "../../../types/records.ts";
import { LARGE_BYTES } from "../../../util/pieces.ts";
import type { JournalHost } from "./host.ts";
import { topFolder } from "./large-values.ts";

/** A value that has lived this long is never brief. */
const BRIEF_SECONDS = 5;
/** A top folder may store this much of brief values at once, and regains the second amount each second. */
const BURST_BYTES = 8 * 1024 * 1024;
const BYTES_A_SECOND = 1024 * 1024;
/** A larger value counts as this much, so that 16 versions in a row stay under any `kv_max_value_size`. */
const COUNTED_BYTES_MAX = 512 * 1024;

const isLarge = (entry: KVEntry | null): entry is KVEntry => entry !== null && entry.Value.length >= LARGE_BYTES;

/** Decides which old values are skipped. It goes by the log's times, so a replay is no flood merely for its speed. */
export class BriefValues {
  readonly #log: JournalHost["log"];
  /** The first index with a large value in each of the last seconds, oldest first. */
  #seconds: { readonly second: number; readonly index: number }[] = [];
  /** How much of its allowance each top folder has used. One that has regained all is removed. */
  readonly #folders = new Map<string, { used: number; isNamed: boolean }>();

  constructor(log: JournalHost["log"]) {
    this.#log = log;
  }

  /** The store was replaced, so the indexes of its keys no longer tell their age. */
  forgetAges(): void {
    this.#seconds = [];
  }

  /** Call it for each change to a key, in order. True if the row must not store the old value. */
  skips(index: number, atMs: number, { key, before, after }: RowChange<KVEntry>): boolean {
    if (!isLarge(after)) return false;
    this.#reach(Math.floor(atMs / 1000), index);
    if (!isLarge(before) || before.ModifyIndex < this.#seconds[0]!.index) return false;
    const name = topFolder(key);
    const folder = this.#folders.getOrInsert(name, { used: 0, isNamed: false });
    folder.used += Math.min(before.Value.length, COUNTED_BYTES_MAX);
    if (folder.used <= BURST_BYTES) return false;
    folder.used = BURST_BYTES;
    if (!folder.isNamed)
      this.#log("warn", "a folder has a flood of large values, so the journal skips those that last only seconds", {
        folder: name,
      });
    folder.isNamed = true;
    return true;
  }

  #reach(second: number, index: number): void {
    const last = this.#seconds.at(-1)?.second ?? -Infinity;
    if (second === last) return;
    // A clock that was set back leaves no earlier value brief.
    this.#seconds = this.#seconds.filter((each) => second > last && each.second > second - BRIEF_SECONDS);
    this.#seconds.push({ second, index });
    for (const [name, folder] of this.#folders)
      if ((folder.used -= Math.abs(second - last) * BYTES_A_SECOND) <= 0) this.#folders.delete(name);
  }
}

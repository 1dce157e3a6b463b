// What a store on table storage knows about its keys without reading them, since each row that is read is billed: how
// many there are, which changed last, and the indexes of the busiest prefixes. It is saved in the store's mark, the
// metadata that every write stores anyway. All that it says is exact. What it does not know is read from the rows.

/** A summary as it is saved. */
export interface SavedKeySummary {
  /** Null until the keys of an earlier version's store have been counted. */
  count: number | null;
  since: number;
  recent: [key: string, index: number][];
  forgotten: number;
  prefixes: [prefix: string, index: number, uses: number][];
}

/** Each list may take this many characters, so that the mark stays a small row. */
const LIST_CHARS_MAX = 1280;
const ITEM_CHARS = 16;
const PREFIX_CHARS_MAX = 160;
/** A prefix that took a long scan counts as used this often. */
const SCAN_USES = 1024;

const charsOf = (name: string): number => name.length + ITEM_CHARS;

/** The summary of one store's keys. */
export class KeySummary {
  count: number | null;
  /** Every key that changed after `#since`, with its index. */
  readonly #recent: Map<string, number>;
  #since: number;
  #recentChars = 0;
  readonly #prefixes = new Map<string, { index: number; uses: number }>();
  #prefixChars = 0;
  /** No folder that is missing from `#prefixes` has changed after this index. */
  #forgotten: number;

  /** @param saved for a store that was saved without a summary, its index. An empty store has index 0. */
  constructor(saved: SavedKeySummary | number) {
    const { count, since, recent, forgotten, prefixes } =
      typeof saved === "number"
        ? { count: saved === 0 ? 0 : null, since: saved, recent: [], forgotten: saved, prefixes: [] }
        : saved;
    this.count = count;
    this.#since = since;
    this.#recent = new Map(recent);
    this.#forgotten = forgotten;
    for (const [key] of recent) this.#recentChars += charsOf(key);
    for (const [prefix, index, uses] of prefixes) this.#add(prefix, index, uses);
  }

  save(): SavedKeySummary {
    return {
      count: this.count,
      since: this.#since,
      recent: [...this.#recent],
      forgotten: this.#forgotten,
      prefixes: Array.from(this.#prefixes, ([prefix, { index, uses }]) => [prefix, index, uses]),
    };
  }

  /** No key has changed after this index. */
  get latest(): number {
    return Math.max(this.#since, ...this.#recent.values());
  }

  /** The index of the last write or deletion under a prefix, even if its tombstone is reaped. */
  indexOf(prefix: string): number | undefined {
    return this.#prefixes.get(prefix)?.index;
  }

  /** The keys under a prefix that changed after an index, in order. Null if that is not known. */
  changedAfter(prefix: string, index: number): string[] | null {
    if (index < this.#since) return (this.indexOf(prefix) ?? Infinity) <= index ? [] : null;
    return [...this.#recent.keys()].filter((key) => key.startsWith(prefix) && this.#recent.get(key)! > index).sort();
  }

  /** Records the write or deletion of a key. While a snapshot loads, the indexes come in any order. */
  note(key: string, index: number): void {
    if (index > this.#since) this.#noteRecent(key, index);
    for (const [prefix, known] of this.#prefixes) {
      if (!key.startsWith(prefix)) continue;
      known.index = Math.max(known.index, index);
      known.uses += 1;
    }
    let end = 0;
    do {
      const folder = key.slice(0, end);
      // Otherwise an earlier note may have had a higher index. Leaving it out keeps `#forgotten` true.
      if (index >= this.#forgotten && !this.#prefixes.has(folder)) this.#admit(folder, index, 1);
      end = key.indexOf("/", end) + 1;
    } while (end > 0 && end <= PREFIX_CHARS_MAX);
  }

  /** Keeps the result of a long scan. Returns false if the prefix is too long for that. */
  learn(prefix: string, index: number): boolean {
    if (prefix.length > PREFIX_CHARS_MAX) return false;
    this.#admit(prefix, index, SCAN_USES);
    return true;
  }

  #noteRecent(key: string, index: number): void {
    const recent = this.#recent;
    if (!recent.has(key)) this.#recentChars += charsOf(key);
    recent.set(key, index);
    while (this.#recentChars > LIST_CHARS_MAX) {
      const oldest = least(recent, (at) => at);
      this.#since = Math.max(this.#since, recent.get(oldest)!);
      this.#recentChars -= charsOf(oldest);
      recent.delete(oldest);
    }
  }

  /** A newcomer inherits the uses of the prefix that it displaces, so the busiest stay (Metwally's Space-Saving). */
  #admit(prefix: string, index: number, uses: number): void {
    let inherited = 0;
    while (this.#prefixChars + charsOf(prefix) > LIST_CHARS_MAX) {
      const rarest = least(this.#prefixes, (known) => known.uses);
      const known = this.#prefixes.get(rarest)!;
      inherited = known.uses;
      this.#forgotten = Math.max(this.#forgotten, known.index);
      this.#prefixChars -= charsOf(rarest);
      this.#prefixes.delete(rarest);
    }
    this.#add(prefix, index, inherited + uses);
  }

  #add(prefix: string, index: number, uses: number): void {
    this.#prefixes.set(prefix, { index, uses });
    this.#prefixChars += charsOf(prefix);
  }
}

/** The name of the lowest value. The map must not be empty. */
function least<V>(map: ReadonlyMap<string, V>, measure: (value: V) => number): string {
  let found = "";
  let lowest = Infinity;
  for (const [name, value] of map) {
    if (measure(value) >= lowest) continue;
    found = name;
    lowest = measure(value);
  }
  return found;
}

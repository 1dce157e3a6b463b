// The newest rows of the journal, which are in no file yet. They are usually in memory, because the log can rebuild
// them. A store on table storage replays no log, so there each write's rows go to a table in the same transaction.
import { decode, encode } from "../../../codec/value.ts";
import type { Author, KeyRange } from "../../../state/command.ts";
import type { StoredTable } from "../../../state/storage/stored-tables.ts";
import type { RowChange } from "../../../state/table-descriptor.ts";
import type { KVEntry } from "../../../types/records.ts";
import { joined } from "../../../util/pieces.ts";
import { type JournalBlock, BlockWriter } from "./block.ts";
import type { BriefValues } from "./brief-values.ts";
import { forgetEvent, keptChange, withoutValues } from "./kept-records.ts";
import { RowKeys } from "./key-filter.ts";
import { withoutEither, withoutLaterValue } from "./later-values.ts";
import type { KeptChange } from "./rows.ts";
import type { Boundary, Forgetting, SegmentContent, Skipped } from "./segment.ts";

const BLOCK_BYTES = 64 * 1024;
/** When a write has no more room for values, its keys may still take this much. */
const NAMES_BYTES_MAX = 8 * 1024 * 1024;
/** A stored tail up to this size stays in memory once it is read, because each block is a billed row. */
const REMEMBERED_BYTES_MAX = 1024 * 1024;

/** Everything about a tail except its rows. On table storage it is saved with the store's mark. */
export interface TailMark {
  from: Boundary;
  /** The size and number of the finished blocks. */
  bytes: number;
  blocks: number;
  /** The index and time of the journal's newest row. */
  lastIndex: number;
  lastMs: number;
  skipped: Skipped[];
  forgets: Forgetting[];
}

const keyOf = (index: number): string => String(index).padStart(16, "0");

/** The mark of an empty tail. */
const emptyMark = (from: Boundary): TailMark => ({
  from,
  bytes: 0,
  blocks: 0,
  lastIndex: from.index,
  lastMs: from.atMs,
  skipped: [],
  forgets: [],
});

/** The rows since one boundary. */
export class JournalTail {
  mark: TailMark = emptyMark({ index: 0, atMs: 0, hash: "" });
  readonly #exclude: readonly string[];
  readonly #storesOnce: () => boolean;
  readonly #table: StoredTable | undefined;
  readonly #writer = new BlockWriter();
  #blocks: { lastIndex: number; block: JournalBlock }[] = [];
  /** None on table storage, where the tail outlives this object. */
  #keys: RowKeys | undefined;
  /** On table storage, `#blocks` has no gap from this index to its end. */
  #loadedAfter = Infinity;

  /** @param storesOnce whether rows may leave out their large new values */
  constructor(exclude: readonly string[], storesOnce: () => boolean, table?: StoredTable) {
    this.#storesOnce = storesOnce;
    this.#exclude = exclude;
    this.#table = table;
    this.#forgetKeys();
  }

  get bytes(): number {
    return this.mark.bytes + this.#writer.bytes;
  }

  /** Drops all rows. */
  restart(from: Boundary): void {
    this.mark = emptyMark(from);
    this.#writer.take();
    this.#forgetLoaded();
    this.#forgetKeys();
    this.#table?.clear();
  }

  /**
   * Adds a change to the store, unless the journal leaves it out. Values that would exceed `bytesMax` are not kept.
   * @param brief without it, no value is skipped for its short life.
   */
  change(
    index: number,
    atMs: number,
    by: Author | undefined,
    change: KeptChange,
    bytesMax: number,
    brief?: BriefValues,
  ): void {
    let kept = keptChange(change);
    if (kept?.table === "kv") kept = this.#keptKey(index, atMs, kept, bytesMax, brief);
    if (kept !== null) this.add(index, atMs, by, kept);
  }

  #keptKey(index: number, atMs: number, change: KeptChange, bytesMax: number, brief?: BriefValues): KeptChange | null {
    const { key, before, after } = change as RowChange<KVEntry>;
    const { bytes } = this;
    if (bytes > bytesMax + NAMES_BYTES_MAX) return this.#skip("", index);
    for (const prefix of this.#exclude) {
      if (!key.startsWith(prefix)) continue;
      // Watchers of the journal still learn which keys exist and which are locked.
      return before !== null && after !== null && before.Session === after.Session
        ? this.#skip(prefix, index)
        : withoutValues(change);
    }
    const storesOnce = this.#storesOnce();
    if (storesOnce && brief?.skips(index, atMs, change as RowChange<KVEntry>) === true) return withoutEither(change);
    const kept = storesOnce ? withoutLaterValue(change) : change;
    const newBytes = kept === change ? (after?.Value.length ?? 0) : 0;
    return bytes + (before?.Value.length ?? 0) + newBytes > bytesMax ? withoutValues(change) : kept;
  }

  forget(index: number, atMs: number, by: Author | undefined, range: KeyRange): void {
    this.mark.forgets.push({ key: range.key, recurse: range.recurse, index });
    this.add(index, atMs, by, forgetEvent(range));
  }

  add(index: number, atMs: number, by: Author | undefined, row: KeptChange): void {
    const { mark } = this;
    // Replayed entries predate the server's start, and a clock can be set back.
    if (atMs < mark.from.atMs) mark.from = { ...mark.from, atMs };
    mark.lastIndex = index;
    mark.lastMs = atMs;
    this.#writer.add(index, atMs, by, row);
    this.#keys?.add(row);
    if (this.#table === undefined && this.#writer.bytes >= BLOCK_BYTES) this.#finishBlock();
  }

  /** Call this after the last row of each write. */
  endWrite(): void {
    if (this.#table !== undefined) this.#finishBlock();
  }

  /** A snapshot that has at least the rows above an index. */
  content(after: number): SegmentContent {
    this.#finishBlock();
    if (this.#table !== undefined) this.#load(this.#table, after);
    const blocks = this.#blocks
      .slice(this.#blocks.findLastIndex(({ lastIndex }) => lastIndex <= after) + 1)
      .map(({ block }) => block);
    if (this.#table !== undefined && this.mark.bytes > REMEMBERED_BYTES_MAX) this.#forgetLoaded();
    const { skipped, forgets } = this.mark;
    return {
      blocks: blocks.reverse(),
      isCompressed: false,
      skipped: skipped.map((each) => [...each]),
      forgets: [...forgets],
      keys: this.#keys,
    };
  }

  #load(table: StoredTable, after: number): void {
    if (after < this.#loadedAfter) this.#forgetLoaded(after);
    for (const [key, bytes] of table.rows(keyOf(this.#blocks.at(-1)?.lastIndex ?? this.#loadedAfter), null, true))
      this.#blocks.push({ lastIndex: Number(key), block: decode(bytes, { views: true }) as JournalBlock });
  }

  #forgetLoaded(after = Infinity): void {
    this.#blocks = [];
    this.#loadedAfter = after;
  }

  #forgetKeys(): void {
    if (this.#table === undefined) this.#keys = new RowKeys();
  }

  #skip(prefix: string, index: number): null {
    const known = this.mark.skipped.find((each) => each[0] === prefix);
    if (known === undefined) this.mark.skipped.push([prefix, index]);
    else known[1] = index;
    return null;
  }

  #finishBlock(): void {
    const { mark } = this;
    if (this.#writer.bytes === 0) return;
    mark.bytes += this.#writer.bytes;
    mark.blocks++;
    const block = this.#writer.take();
    if (this.#table === undefined) this.#blocks.push({ lastIndex: mark.lastIndex, block });
    else this.#table.set(keyOf(mark.lastIndex), encode(block.map(joined)), 0);
  }
}

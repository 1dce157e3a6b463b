// The journal's finished segments: writes them to files, finds them again, and deletes the oldest. Changes to the files
// run one at a time. A failure is logged, and never reaches the server.
import { OperationalError } from "../../../types/error.ts";
import { concat, lengthOf } from "../../../util/bytes.ts";
import { memoryShare } from "../../../util/memory-budget.ts";
import { listOf, type Pieces } from "../../../util/pieces.ts";
import { readHeads } from "./block.ts";
import { isFlood, lacksRoomToCompress, outlineOf, writePieces } from "./flood.ts";
import { JournalClock } from "./retention-clock.ts";
import { heldBytesMax, type JournalHost, pause } from "./host.ts";
import { mayHave, rowKeysOf } from "./key-filter.ts";
import { JournalRoom } from "./disk-budget.ts";
import { notKept } from "./rows.ts";
import {
  type Boundary,
  decodeSegment,
  encodeSegment,
  parseSegmentName,
  type Segment,
  SEGMENT_PREFIX,
  type SegmentContent,
  segmentName,
  segmentPieces,
} from "./segment.ts";

/** How much waits in memory while the disk fails. */
const UNSAVED_BYTES_MAX = 16 * 1024 * 1024;
/** A file takes at least one block of the disk. */
const FILE_BYTES_MIN = 4096;

const keyOf = ({ index, hash }: Boundary): string => `${index} ${hash}`;
const isUnsaved = ({ source }: Segment): boolean => typeof source !== "string";
const isDiskFull = (error: unknown): boolean => error instanceof OperationalError && error.code === "disk-full";

function ignoreDiskFull(error: unknown): void {
  if (!isDiskFull(error)) throw error;
}

/** What a segment takes of the disk. That is not known until it is compressed. */
export const bytesOf = (segment: Segment): number => (isUnsaved(segment) ? 0 : Math.max(FILE_BYTES_MIN, segment.bytes));

interface FileEvents {
  /** A segment is lost, which leaves a gap. */
  lost(): void;
  diskFull(): void;
}

/** The segments of one server. */
export class JournalFiles {
  readonly clock: JournalClock;
  readonly room: JournalRoom;
  readonly #host: JournalHost;
  readonly #events: FileEvents;
  /** By the boundary at which they end. */
  readonly #segments = new Map<string, Segment>();
  #queue: Promise<unknown> = Promise.resolve();
  #loading: Promise<void> | null = null;
  #isFailing = false;
  isStopped = false;

  constructor(host: JournalHost, events: FileEvents) {
    this.#host = host;
    this.#events = events;
    this.clock = new JournalClock(host);
    this.room = new JournalRoom(host);
  }

  /** Lists the files, once. @throws OperationalError if that fails. The next call then tries again. */
  load(): Promise<void> {
    return (this.#loading ??= this.#list().catch((error: unknown) => {
      this.#loading = null;
      throw error;
    }));
  }

  async #list(): Promise<void> {
    const { blobs } = this.#host.platform;
    for (const name of await blobs.list(SEGMENT_PREFIX)) {
      const parsed = parseSegmentName(name);
      if (parsed === null) continue;
      const { segment, hasForgets } = parsed;
      const forgets = hasForgets ? (await this.#open(name))?.forgets : [];
      const known = this.#segments.get(keyOf(segment.to));
      if (known?.source === name) continue;
      if (forgets === undefined || known !== undefined || segment.from.index >= segment.to.index)
        await blobs.delete(name);
      else this.#segments.set(keyOf(segment.to), { ...segment, forgets });
    }
  }

  /** The segments that lead up to `end` without a gap, newest first, as far back as the index `after`. */
  chain(end: Boundary, after = 0): Segment[] {
    const chain: Segment[] = [];
    for (let at = end; at.index > after;) {
      const segment = this.#segments.get(keyOf(at));
      if (segment === undefined) break;
      chain.push(segment);
      at = segment.from;
    }
    return chain;
  }

  /** Adds a segment, which `save` will write. */
  add(segment: Segment): void {
    // Replaying the log can rebuild a segment that already has a file.
    if (this.#segments.has(keyOf(segment.to))) return;
    this.#segments.set(keyOf(segment.to), segment);
    const bytesMax = this.#isFailing ? UNSAVED_BYTES_MAX : 4 * heldBytesMax(this.#host);
    let room = Math.min(bytesMax, memoryShare(this.#host.timers, "history"));
    for (const each of [...this.#segments.values()].filter(isUnsaved).reverse()) {
      if (room < 0) this.#lose(each, "dropped part of the journal, because it could not be written");
      room -= each.bytes;
    }
  }

  /** Writes the segments that are only in memory. Never rejects. */
  save(): Promise<void> {
    return this.inTurn(async () => {
      for (const segment of [...this.#segments.values()].filter(isUnsaved)) await this.#save(segment);
      this.#isFailing = false;
    }).catch((error: unknown) => {
      if (!this.#isFailing)
        this.#host.log("warn", "failed to write the journal; its newest part stays in memory", { error });
      this.#isFailing = true;
      if (isDiskFull(error)) this.#events.diskFull();
    });
  }

  async #save(segment: Segment): Promise<void> {
    const host = this.#host;
    const content = await this.#withKeyFilter(await this.read(segment));
    const isRaw = isFlood(host, segment, content) || lacksRoomToCompress(host, content);
    const file = await (isRaw ? segmentPieces(content, undefined) : encodeSegment(content, host.platform.compression));
    if (this.isStopped || !this.has(segment)) return;
    await this.write(segment, file);
    if (isRaw) segment.outline = await outlineOf(host, content);
  }

  async #withKeyFilter({ keys, ...content }: SegmentContent): Promise<SegmentContent> {
    keys ??= rowKeysOf(await readHeads(concat(content.blocks.map((block) => block[0])), () => pause(this.#host)));
    return { ...content, keyFilter: keys.filter() };
  }

  /** Writes or replaces a segment's file. Call it from `inTurn`. */
  async write(segment: Segment, file: Pieces): Promise<void> {
    const { blobs } = this.#host.platform;
    const bytes = lengthOf(listOf(file));
    const name = typeof segment.source === "string" ? segment.source : segmentName(segment, bytes);
    await (file instanceof Uint8Array ? blobs.write(name, file) : writePieces(blobs, name, file));
    segment.source = name;
    segment.bytes = bytes;
    // It may have values that were just forgotten.
    segment.outline = undefined;
    this.#segments.set(keyOf(segment.to), segment);
  }

  has(segment: Segment): boolean {
    return this.#segments.get(keyOf(segment.to)) === segment;
  }

  /** @throws OperationalError if the file cannot be read, is damaged or was deleted. */
  async read(segment: Segment): Promise<SegmentContent> {
    const { source } = segment;
    if (typeof source !== "string") return await source;
    const content = await this.#open(source);
    if (content !== null) return content;
    if (segment.replacedBy !== undefined) return await this.read(segment.replacedBy);
    if (this.has(segment)) {
      void this.inTurn(() => this.#host.platform.blobs.delete(source)).catch(() => {});
      this.#lose(segment, "a file of the journal is damaged or missing");
    }
    throw notKept(`This server no longer has the journal up to index ${segment.to.index}: try again`);
  }

  /** Like `read`, but it may leave out the rows if none is of these keys. */
  async readFor(segment: Segment, keys: readonly string[]): Promise<SegmentContent> {
    const lacksAll = ({ keyFilter }: SegmentContent): boolean =>
      keyFilter !== undefined && !keys.some((key) => mayHave(keyFilter, key));
    if (segment.header !== undefined && lacksAll(segment.header)) return segment.header;
    const content = await this.read(segment);
    if (content.keyFilter === undefined) return content;
    segment.header = { ...content, blocks: [] };
    return lacksAll(content) ? segment.header : content;
  }

  /** The newest part of a chain that is within `keep`, `max_size` and the room on the disk. */
  withinBounds(chain: readonly Segment[]): Segment[] {
    let room = this.#host.journal.keepMs === 0 ? -1 : this.room.bytesMax;
    return chain.slice(0, this.clock.countKept(chain)).filter((segment) => (room -= bytesOf(segment)) >= 0);
  }

  /** Puts one file in place of neighbouring ones, oldest first. Call it from `inTurn`. */
  async replace(old: readonly Segment[], content: SegmentContent): Promise<void> {
    const { compression } = this.#host.platform;
    const from = { ...old[0]!.from, atMs: Math.min(...old.map((each) => each.from.atMs)) };
    const source = Promise.resolve(content);
    const joined: Segment = { from, to: old.at(-1)!.to, bytes: 0, forgets: content.forgets, source };
    const file = await encodeSegment(await this.#withKeyFilter(content), compression);
    if (this.isStopped) return;
    // On a full disk, the old files must go first.
    await this.write(joined, file).catch(ignoreDiskFull);
    for (const segment of old) {
      segment.replacedBy = joined;
      segment.outline = undefined;
      this.#segments.delete(keyOf(segment.to));
    }
    this.#segments.set(keyOf(joined.to), joined);
    await this.#delete(old.filter((segment) => segment.source !== joined.source));
    if (isUnsaved(joined)) await this.write(joined, file).catch(ignoreDiskFull);
  }

  /**
   * Deletes what is beyond the bounds.
   * @param mayJoin whether to keep the segments behind a gap.
   * @param thin makes room in other ways first. No file is added between that and the deletion.
   */
  trim(
    end: () => Boundary,
    mayJoin: () => boolean,
    thin: (chain: () => Segment[], bytesMax: number) => Promise<void>,
  ): Promise<void> {
    return this.inTurn(async () => {
      if (this.#host.journal.keepMs > 0) {
        await this.clock.read(this.chain(end()));
        await this.room.measure([...this.#segments.values()].reduce((sum, each) => sum + bytesOf(each), 0));
        const young = (chain = this.chain(end())): Segment[] => chain.slice(0, this.clock.countKept(chain));
        try {
          await thin(young, this.room.bytesMax);
        } catch (error) {
          // A file that cannot be read must not let the journal grow without end.
          this.#host.log("warn", "failed to drop the changes of hot keys from the journal", { error });
        }
      }
      const chain = this.chain(end());
      const start = chain.at(-1)?.from ?? end();
      const all = [...this.#segments.values()].sort((a, b) => a.to.index - b.to.index);
      const waiting = all.filter((segment) => segment.from.index < start.index && mayJoin()).reverse();
      const kept = new Set(this.withinBounds([...chain, ...waiting]));
      const dropped = all.filter((segment) => !kept.has(segment));
      for (const { to } of dropped) this.#segments.delete(keyOf(to));
      await this.#delete(dropped);
    });
  }

  async #delete(segments: readonly Segment[]): Promise<void> {
    try {
      for (const { source } of segments) if (typeof source === "string") await this.#host.platform.blobs.delete(source);
    } catch (error) {
      // List the files again, so that the next attempt finds those that are left.
      this.#loading = null;
      throw error;
    }
  }

  /** Runs a change to the files after all earlier ones. */
  inTurn(change: () => Promise<void>): Promise<void> {
    const done = this.#queue.then(async () => {
      if (!this.isStopped) await this.load();
      if (!this.isStopped) await change();
    });
    this.#queue = done.catch(() => {});
    return done;
  }

  async #open(name: string): Promise<SegmentContent | null> {
    const { blobs, compression } = this.#host.platform;
    const file = await blobs.read(name);
    return file && decodeSegment(file, compression);
  }

  #lose({ from, to }: Segment, message: string): void {
    this.#segments.delete(keyOf(to));
    this.#host.log("warn", message, { from: from.index, to: to.index });
    this.#events.lost();
  }
}

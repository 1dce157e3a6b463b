// The journal's finished segments: writes them to files, finds them again, and deletes the oldest. Changes to the files
// run one at a time. A failure is logged, and never reaches the server.
import { notKept } from "../../state/journal.ts";
import { heldBytesMax, type JournalHost } from "./host.ts";
import {
  type Boundary,
  decodeSegment,
  encodeSegment,
  parseSegmentName,
  type Segment,
  SEGMENT_PREFIX,
  type SegmentContent,
  segmentName,
} from "./segment.ts";

/** How much waits in memory while the disk fails. */
const UNSAVED_BYTES_MAX = 16 * 1024 * 1024;
/** A file takes at least one block of the disk. */
const FILE_BYTES_MIN = 4096;

const keyOf = ({ index, hash }: Boundary): string => `${index} ${hash}`;
const isUnsaved = ({ source }: Segment): boolean => typeof source !== "string";

/** The segments of one server. */
export class JournalFiles {
  readonly #host: JournalHost;
  readonly #lost: () => void;
  /** By the boundary at which they end. */
  readonly #segments = new Map<string, Segment>();
  #queue: Promise<unknown> = Promise.resolve();
  #loading: Promise<void> | null = null;
  #isFailing = false;
  isStopped = false;

  /** @param lost called when a segment is lost, which leaves a gap. */
  constructor(host: JournalHost, lost: () => void) {
    this.#host = host;
    this.#lost = lost;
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
    let room = this.#isFailing ? UNSAVED_BYTES_MAX : 4 * heldBytesMax(this.#host);
    for (const each of [...this.#segments.values()].filter(isUnsaved).reverse()) {
      if (room < 0) this.#lose(each, "dropped part of the journal, because it could not be written");
      room -= each.bytes;
    }
  }

  /** Writes the segments that are only in memory. Never rejects. */
  save(): Promise<void> {
    return this.inTurn(async () => {
      for (const segment of [...this.#segments.values()].filter(isUnsaved)) {
        const file = await encodeSegment(await this.read(segment), this.#host.platform.compression);
        if (!this.isStopped && this.has(segment)) await this.write(segment, file);
      }
      this.#isFailing = false;
    }).catch((error: unknown) => {
      if (!this.#isFailing)
        this.#host.log("warn", "failed to write the journal; its newest part stays in memory", { error });
      this.#isFailing = true;
    });
  }

  /** Writes or replaces a segment's file. Call it from `inTurn`. */
  async write(segment: Segment, file: Uint8Array): Promise<void> {
    const name = typeof segment.source === "string" ? segment.source : segmentName(segment, file.length);
    await this.#host.platform.blobs.write(name, file);
    segment.source = name;
    segment.bytes = file.length;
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
    if (this.has(segment)) {
      void this.inTurn(() => this.#host.platform.blobs.delete(source)).catch(() => {});
      this.#lose(segment, "a file of the journal is damaged or missing");
    }
    throw notKept(`This server no longer has the journal up to index ${segment.to.index}: try again`);
  }

  /** The newest part of a chain that is within `keep` and `max_size`. */
  withinBounds(chain: readonly Segment[]): Segment[] {
    const { journal, platform } = this.#host;
    const oldestMs = platform.wall() - journal.keepMs;
    let room = journal.keepMs === 0 ? -1 : journal.bytesMax;
    const beyond = chain.findIndex((segment) => {
      // The size of a segment is not known until it is compressed.
      room -= isUnsaved(segment) ? 0 : Math.max(FILE_BYTES_MIN, segment.bytes);
      return room < 0 || segment.to.atMs < oldestMs;
    });
    return chain.slice(0, beyond < 0 ? chain.length : beyond);
  }

  /** Deletes what is beyond the bounds. @param mayJoin whether to keep the segments behind a gap. */
  trim(end: () => Boundary, mayJoin: () => boolean): Promise<void> {
    return this.inTurn(async () => {
      const chain = this.chain(end());
      const start = chain.at(-1)?.from ?? end();
      const all = [...this.#segments.values()].sort((a, b) => a.to.index - b.to.index);
      const waiting = all.filter((segment) => segment.to.index < start.index && mayJoin()).reverse();
      const kept = new Set(this.withinBounds([...chain, ...waiting]));
      const dropped = all.filter((segment) => !kept.has(segment));
      for (const { to } of dropped) this.#segments.delete(keyOf(to));
      try {
        for (const { source } of dropped)
          if (typeof source === "string") await this.#host.platform.blobs.delete(source);
      } catch (error) {
        // List the files again, so that the next attempt finds those that are left.
        this.#loading = null;
        throw error;
      }
    });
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
    this.#lost();
  }
}

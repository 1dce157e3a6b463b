// Reads a chain of segments, newest first. Every read of the journal passes here, so this is where forgotten values are
// hidden until their files are rewritten.
import { OperationalError } from "../../../types/error.ts";
import { parseMoment } from "../../../util/moment.ts";
import { readEntry, readHeads } from "./block.ts";
import type { JournalFiles } from "./segment-files.ts";
import { type JournalHost, pause, turnRows } from "./host.ts";
import { withoutValues } from "./kept-records.ts";
import { leftOutBytes } from "./later-values.ts";
import type { JournalHead, JournalPoint, JournalScan, JournalView, Thinned } from "./rows.ts";
import { expand, type Forgetting, isHidden, type Segment } from "./segment.ts";

/** A client's clock may be this far ahead of the server's. */
const SKEW_MS = 60_000;
/** The work between two pauses is counted in heads. Decoding a row counts as this many. */
const ROW_WORK = 16;
/** A large row counts for more. */
const BYTES_A_WORK = 64;

/** Everything that a chain must hide. A prefix that is excluded now also hides the values from before it was. */
export function hiddenRanges({ journal }: JournalHost, chain: readonly Pick<Segment, "forgets">[]): Forgetting[] {
  const excluded = journal.exclude.map((key) => ({ key, recurse: true, index: Infinity }));
  return [...excluded, ...chain.flatMap(({ forgets }) => forgets)];
}

const isIn = ({ table, key, first, last }: Thinned, head: JournalHead): boolean =>
  head.key === key && head.table === table && head.index >= first && head.index <= last;

/** A view of the journal. */
export class JournalReader implements JournalView {
  readonly start: JournalPoint;
  readonly index: number;
  readonly nowMs: number;
  readonly #host: JournalHost;
  readonly #files: JournalFiles;
  readonly #chain: readonly Segment[];

  /** @param chain begins with the tail, so it is never empty. */
  constructor(host: JournalHost, files: JournalFiles, chain: readonly Segment[]) {
    const { index, atMs } = chain.at(-1)!.from;
    this.start = { index, atMs };
    this.index = chain[0]!.to.index;
    this.nowMs = host.platform.wall();
    this.#host = host;
    this.#files = files;
    this.#chain = chain;
  }

  pause(): Promise<void> {
    return pause(this.#host);
  }

  async scan(scan: JournalScan): Promise<void> {
    const host = this.#host;
    const { compression } = host.platform;
    const hidden = hiddenRanges(host, this.#chain);
    const sliceWork = turnRows(host);
    let work = 0;
    for (const segment of this.#chain) {
      const until = Math.min(scan.until, segment.to.index);
      if (until <= scan.after) return;
      if (until <= segment.from.index) continue;
      const content = await (scan.keys ? this.#files.readFor(segment, scan.keys) : this.#files.read(segment));
      for (const [prefix, index] of content.skipped) if (index > scan.after) scan.skipped?.(prefix);
      const thinned = content.thinned?.filter(({ last }) => last > Math.max(scan.after, segment.from.index)) ?? [];
      for (const span of thinned) if (span.first <= until) scan.thinned?.(span, segment.to);
      for (const block of content.blocks) {
        const heads = await readHeads(await expand(content, block[0], compression), () => pause(host));
        let bodies: Uint8Array | undefined;
        for (const head of heads.reverse()) {
          // A file that was joined meanwhile also has the rows of older segments, whose turn is still to come.
          if (head.index <= segment.from.index) break;
          if (head.index <= scan.after) return;
          if (++work > sliceWork) {
            work = 0;
            await pause(host);
          }
          if (head.index > until || !scan.wants(head)) continue;
          work += ROW_WORK + head.bytes / BYTES_A_WORK;
          let entry = readEntry(head, (bodies ??= await expand(content, block[1], compression)));
          if (thinned.some((span) => isIn(span, head))) entry = { ...entry, isThinned: true };
          if (isHidden(head, hidden)) entry = withoutValues(entry);
          if (!scan.take(entry, head.bytes + leftOutBytes(entry))) return;
        }
      }
    }
  }

  async indexOf(text: string): Promise<number> {
    const nowMs = this.#host.platform.wall();
    const moment = parseMoment(text, nowMs);
    if ("index" in moment ? moment.index > this.index : moment.atMs > nowMs + SKEW_MS)
      throw new OperationalError(
        "invalid-request",
        `${text} is in the future: this server is at index ${this.index}, ${new Date(nowMs).toISOString()}`,
      );
    if ("index" in moment) return moment.index;
    // No row of a segment is older than its `from`.
    const until = this.#chain.find(({ from }) => from.atMs <= moment.atMs)?.to.index ?? 0;
    let found = this.start.atMs <= moment.atMs ? this.start.index : -1;
    await this.scan({
      after: 0,
      until,
      wants: ({ atMs }) => atMs <= moment.atMs,
      take({ index }) {
        found = index;
        return false;
      },
    });
    return found;
  }
}

// Makes room in a full journal. A "hot" record changes so often that its rows would push out the history of all others,
// and large values do the same. So this examines the oldest files, a few at a time (a "window"). It drops all but the
// first and last row of each hot record, and the large values beyond an allowance.
//
// See "Hot records" and "Large values" in DESIGN.md.
import { traitsOf } from "../../../host/traits.ts";
import { KEPT_TABLES } from "../../../state/noteworthy-changes.ts";
import type { TableName } from "../../../state/schema.ts";
import type { StateStore } from "../../../state/store.ts";
import { joined } from "../../../util/pieces.ts";
import { text, utf8 } from "../../../util/bytes.ts";
import { BlockWriter, type PlacedHead, readHeads } from "./block.ts";
import { CrowdedFolders } from "./crowded-folders.ts";
import { withoutBareRows } from "./drop-bare-rows.ts";
import { addLightened, bodyBytes, crowdingRows, isLarge } from "./large-values.ts";
import { bytesOf, type JournalFiles } from "./segment-files.ts";
import { type JournalHost, pause } from "./host.ts";
import type { Thinned } from "./rows.ts";
import { expand, type Segment, SEGMENT_PREFIX, SEGMENT_SHARE, segmentBytes, type SegmentContent } from "./segment.ts";

/** Holds the index up to which the files were examined, so that a restart does not read them all again. */
const EXAMINED = `${SEGMENT_PREFIX}examined`;
/** Hot records are found in a window of rows that would fill this many segments. */
const WINDOW_SEGMENTS = 4;
const WINDOW_FILES_MAX = 256;
/** Large values may always take this share of a segment, and of the journal if they are spread over `keep`. */
const LARGE_SHARE = 1 / 4;
/** The size of a head without its key. */
const HEAD_BYTES = 20;
const WARN_AGAIN_MS = 3_600_000;
const WARNED_MAX = 16;
/** A restart begins at one of the two newest snapshots, or at one that was received meanwhile. */
const STARTS_KEPT = 3;

/** A segment with the heads of each of its blocks, oldest first. */
interface Opened {
  readonly segment: Segment;
  /** It has no bodies if it is that of an outline. */
  readonly content: SegmentContent;
  readonly blocks: readonly PlacedHead[][];
  /** By `idOf`. */
  readonly records: ReadonlyMap<string, Share>;
  readonly bytes: number;
}

interface Share {
  readonly table: string;
  readonly key: string;
  rows: number;
  bytes: number;
}

/** What a window gives up. */
interface Losses {
  readonly hot: ReadonlyMap<string, Share>;
  /** The rows that lose their values. */
  readonly large: ReadonlySet<PlacedHead>;
}

const idOf = ({ table, key }: Pick<Share, "table" | "key">): string => `${table} ${key}`;
const sum = <T>(items: Iterable<T>, of: (item: T) => number): number =>
  [...items].reduce((total, item) => total + of(item), 0);

/** Thins the files of one journal. */
export class Thinner {
  readonly crowded: CrowdedFolders;
  /** The indexes at which a restart may begin, oldest first. A file must still end at each of them. */
  #starts: number[] = [];
  /** Where this run began. The log has rebuilt the files after it, with all their rows. */
  #firstStart: number | undefined;
  readonly #host: JournalHost;
  readonly #files: JournalFiles;
  readonly #state: () => StateStore;
  /** The oldest of the starts that were forgotten since the last run. */
  #freedStart = Infinity;
  #examined: number | null = null;
  #warned = { at: -Infinity, ids: new Set<string>() };

  constructor(host: JournalHost, files: JournalFiles, state: () => StateStore) {
    this.crowded = new CrowdedFolders(host);
    this.#state = state;
    this.#host = host;
    this.#files = files;
  }

  /** Notes that the store has a snapshot at this index, or soon will. */
  mayStartAt(index: number): void {
    this.#firstStart ??= index;
    if (this.#starts.at(-1) !== index) this.#starts.push(index);
  }

  /** The newest snapshot is durable. */
  forgetOldStarts(): void {
    this.#freedStart = Math.min(this.#freedStart, ...this.#starts.slice(0, -STARTS_KEPT));
    this.#starts = this.#starts.slice(-STARTS_KEPT);
  }

  /** Thins the oldest files until the chain fits, but spares the newest half of `bytesMax`. Call it from `inTurn`. */
  async run(chain: () => readonly Segment[], bytesMax: number): Promise<void> {
    const { blobs } = this.#host.platform;
    if (sum(chain(), bytesOf) <= bytesMax) return;
    const before = (this.#examined ??= Math.min(
      Number(text((await blobs.read(EXAMINED)) ?? utf8("0"))),
      this.#firstStart ?? Infinity,
    ));
    // The mark may be left from another history.
    if (!(before <= (chain()[0]?.to.index ?? 0))) this.#examined = 0;
    // The remains on both sides of it can now be joined. Otherwise each snapshot of a flood would leave a file.
    this.#examined = Math.min(this.#examined, this.#freedStart);
    this.#freedStart = Infinity;
    while (sum(chain(), bytesOf) > bytesMax && !this.#files.isStopped) {
      let spared = bytesMax / 2;
      const window = await this.#nextWindow(chain().filter((segment) => (spared -= bytesOf(segment)) < 0));
      if (window.length === 0) break;
      const hot = hotRecords(window, segmentBytes(this.#host));
      const allLarge = window.flatMap(({ blocks }) => blocks.flat().filter(isLarge));
      const isHot = (head: PlacedHead): boolean => hot.has(idOf(head));
      const large = this.#crowding(
        window,
        allLarge.filter((head) => !isHot(head)),
        bytesMax,
      );
      const losses = { hot, large: new Set(large) };
      // Each snapshot leaves a file, even if only expiring keys were written since the last.
      const isSparse = 2 * window.filter(({ bytes }) => bytes === 0).length > window.length;
      if (hot.size > 0 || large.length > 0 || isSparse)
        for (const group of this.#groups(window, losses)) await this.#rewrite(group, losses);
      this.#examined = window.at(-1)!.segment.to.index;
      this.#warn(hot);
      // Hot keys are thinned instead, but their large values are often the cause.
      const lost = [...large, ...allLarge.filter(isHot)];
      if (lost.length > 0) await this.crowded.note(lost);
    }
    // A restart forgets these starts, but must join the remains around them. Table storage has no snapshots.
    const mark = Math.min(this.#examined, ...(traitsOf(this.#host.platform).storesRows ? [] : this.#starts));
    if (this.#examined !== before) await blobs.write(EXAMINED, utf8(String(mark))).catch(() => {});
  }

  /** Those of the large rows that take more than the window's share of the journal. */
  #crowding(window: readonly Opened[], rows: readonly PlacedHead[], bytesMax: number): PlacedHead[] {
    const spanMs = Math.max(0, window.at(-1)!.segment.to.atMs - window[0]!.segment.from.atMs);
    const share = segmentBytes(this.#host) + bytesMax * Math.min(1, spanMs / this.#host.journal.keepMs);
    return crowdingRows(rows, share * LARGE_SHARE);
  }

  /** The next files to examine, oldest first. The last examined one comes too, so that small remains are joined. */
  async #nextWindow(newestFirst: readonly Segment[]): Promise<Opened[]> {
    const segments = newestFirst.toReversed();
    const next = segments.findIndex(({ to }) => to.index > this.#examined!);
    if (next < 0) return [];
    const window = next === 0 ? [] : [await this.#open(segments[next - 1]!)];
    let room = WINDOW_SEGMENTS * segmentBytes(this.#host);
    for (const segment of segments.slice(next, next + WINDOW_FILES_MAX)) {
      window.push(await this.#open(segment));
      if ((room -= window.at(-1)!.bytes) <= 0) break;
    }
    return window;
  }

  async #open(segment: Segment): Promise<Opened> {
    const host = this.#host;
    const content = segment.outline?.content ?? (await this.#files.read(segment));
    const blocks: PlacedHead[][] = [];
    const records = new Map<string, Share>();
    for (const block of content.blocks.toReversed()) {
      const all = await readHeads(await expand(content, block[0], host.platform.compression), () => pause(host));
      const heads = all.filter(({ index }) => index <= segment.to.index);
      blocks.push(heads);
      for (const head of heads) count(records, head, 1, HEAD_BYTES + head.key.length + head.bytes);
    }
    return { segment, content, blocks, records, bytes: sum(records.values(), ({ bytes }) => bytes) };
  }

  /** Splits a window into the runs that become one file each. */
  #groups(window: readonly Opened[], { hot, large }: Losses): Opened[][] {
    const groups: Opened[][] = [];
    let bytes = 0;
    for (const each of window) {
      const { from, to } = each.segment;
      const lost = bodyBytes(each.blocks.flat().filter((head) => large.has(head)));
      const left = each.bytes - lost - sum(hot.keys(), (id) => each.records.get(id)?.bytes ?? 0);
      const group = groups.at(-1);
      const joins =
        group !== undefined &&
        !this.#starts.includes(from.index) &&
        bytes + left <= segmentBytes(this.#host) &&
        Math.abs(to.atMs - group[0]!.segment.from.atMs) <= this.#host.journal.keepMs * SEGMENT_SHARE;
      if (joins) group.push(each);
      else groups.push([each]);
      bytes = (joins ? bytes : 0) + left;
    }
    return groups;
  }

  /** Replaces the files of a group by one without the losses. The first and the last row of a hot record stay. */
  async #rewrite(group: readonly Opened[], { hot, large }: Losses): Promise<void> {
    const spans = new Map<string, Thinned>();
    const widen = ({ table, key, first, last }: Thinned): void => {
      const id = idOf({ table, key });
      const known = spans.get(id) ?? { first, last };
      spans.set(id, { table, key, first: Math.min(first, known.first), last: Math.max(last, known.last) });
    };
    for (const { segment, content } of group)
      for (const span of content.thinned ?? [])
        if (span.first < segment.to.index) widen({ ...span, last: Math.min(span.last, segment.to.index) });
    const thinned = new Set([...hot.keys()].filter((id) => sum(group, (each) => each.records.get(id)?.rows ?? 0) > 2));
    const heads = group.flatMap(({ blocks }) => blocks.flat());
    if (thinned.size === 0 && group.length === 1 && !heads.some((head) => large.has(head))) return;
    for (const head of heads) if (thinned.has(idOf(head))) widen({ ...head, first: head.index, last: head.index });
    const stays = (head: PlacedHead): boolean => {
      const span = thinned.has(idOf(head)) ? spans.get(idOf(head))! : null;
      return span === null || head.index === span.first || head.index === span.last;
    };
    const writer = new BlockWriter();
    for (const each of group) await this.#copy(writer, each, stays, large);
    const skipped = group.flatMap(({ content }) => content.skipped).sort((a, b) => a[1] - b[1]);
    const remains = {
      blocks: [writer.take()],
      isCompressed: false,
      skipped: [...new Map(skipped)],
      forgets: group.flatMap(({ content }) => content.forgets),
      thinned: [...spans.values()],
    };
    await this.#files.replace(
      group.map(({ segment }) => segment),
      large.size === 0 ? remains : await withoutBareRows(this.#host, this.#state, remains),
    );
  }

  /** Copies what remains of a segment. If it has an outline, its file is read only for a large value that stays. */
  async #copy(
    writer: BlockWriter,
    { segment, content, blocks }: Opened,
    stays: (head: PlacedHead) => boolean,
    large: Losses["large"],
  ): Promise<void> {
    const host = this.#host;
    const { outline } = segment;
    if (outline !== undefined && !blocks[0]!.some((head) => isLarge(head) && !large.has(head) && stays(head))) {
      const [heads, bodies] = outline.light;
      for (const head of await readHeads(heads, () => pause(host))) if (stays(head)) writer.copy(head, joined(bodies));
      return;
    }
    const whole = outline === undefined ? content : await this.#files.read(segment);
    for (const [at, block] of whole.blocks.toReversed().entries()) {
      const bodies = await expand(whole, block[1], host.platform.compression);
      addLightened(writer, blocks[at]!.filter(stays), bodies, (head) => large.has(head));
      await pause(host);
    }
  }

  #warn(hot: ReadonlyMap<string, Share>): void {
    const { platform, log } = this.#host;
    if (platform.now() - this.#warned.at >= WARN_AGAIN_MS) this.#warned = { at: platform.now(), ids: new Set() };
    const { ids } = this.#warned;
    for (const [id, { table, key }] of hot) {
      if (ids.has(id) || ids.size >= WARNED_MAX) continue;
      ids.add(id);
      if (table === "kv")
        log("warn", "a key changes so often that the journal drops its older changes: see journal.exclude", { key });
      else
        log("warn", "a record changes so often that the journal drops its older changes", {
          table,
          key: key.replaceAll("\0", "/"),
        });
    }
  }
}

function count(records: Map<string, Share>, of: Pick<Share, "table" | "key">, rows: number, bytes: number): void {
  let share = records.get(idOf(of));
  if (share === undefined) records.set(idOf(of), (share = { table: of.table, key: of.key, rows: 0, bytes: 0 }));
  share.rows += rows;
  share.bytes += bytes;
}

/** The records that crowd a window, largest first. It is empty if dropping their rows would free little. */
function hotRecords(window: readonly Opened[], bytesMin: number): Map<string, Share> {
  const records = new Map<string, Share>();
  for (const each of window) for (const share of each.records.values()) count(records, share, share.rows, share.bytes);
  const total = Math.max(
    bytesMin,
    sum(window, ({ bytes }) => bytes),
  );
  const crowding = [...records.values()]
    .filter(({ rows, bytes }) => (rows >= 16 && bytes >= total / 1024) || (rows > 2 && bytes >= total / 4))
    .filter(({ table }) => KEPT_TABLES.includes(table as TableName))
    .sort((a, b) => b.bytes - a.bytes);
  // A record that is merely busy keeps its history while a far hotter one is to blame.
  const hot = crowding.filter(({ bytes }) => bytes >= crowding[0]!.bytes / 8);
  return new Map(sum(hot, ({ bytes }) => bytes) < total / 4 ? [] : hot.map((share) => [idOf(share), share]));
}

// A full journal first drops large values and keeps their rows, which are then "bare". If large values keep coming,
// even the bare rows would fill it. So this replaces many bare rows under one prefix (a "crowd") with a note that the
// prefix was skipped, like that of excluded keys.
//
// Every key under that prefix loses its past. So it must not cover a "setting": a small value without a TTL. See "Large
// values" in DESIGN.md.
import { prefixEnd } from "../../../state/row-key.ts";
import { ifLasting } from "../../../state/kv-deadlines.ts";
import type { StateStore } from "../../../state/store.ts";
import type { KVEntry } from "../../../types/records.ts";
import { joined } from "../../../util/pieces.ts";
import { BlockWriter, type PlacedHead, readEntry, readHeads } from "./block.ts";
import { type JournalHost, pause } from "./host.ts";
import { isForgotten } from "./kept-records.ts";
import { commonPrefix, groupsOf, SETTING_BYTES } from "./large-values.ts";
import { OmittedValue } from "./later-values.ts";
import { segmentBytes, type SegmentContent } from "./segment.ts";

/** A file keeps one bare row for so many bytes of a segment. They then take about a tenth of it. */
const BYTES_A_BARE_ROW = 1024;
/** Fewer rows are not worth a prefix. */
const PREFIX_ROWS_MIN = 16;
/** How many keys under a prefix are searched for a setting. On table storage, each is a billed read. */
const SEARCHED_KEYS = { memory: 65_536, stored: 64 };
const SLICE_ROWS = 4096;

/** Uncompressed content without its crowds of bare rows. The last row of each crowd stays, and marks the gap. */
export async function withoutBareRows(
  host: JournalHost,
  state: () => StateStore,
  content: SegmentContent,
): Promise<SegmentContent> {
  const blocks = content.blocks.toReversed();
  const heads = await readHeads(joined(blocks.map((block) => block[0])), () => pause(host));
  const rowsMax = segmentBytes(host) / BYTES_A_BARE_ROW;
  if (heads.length <= rowsMax) return content;
  const bodies = joined(blocks.flatMap((block) => block[1]));
  const keys = heads.filter(({ table }) => table === "kv");
  const bare = new Set<PlacedHead>();
  const settings = new Set<PlacedHead>();
  for (const [at, head] of keys.entries()) {
    const { before, after } = readEntry(head, bodies, { views: true });
    const entry = (before ?? after) as KVEntry;
    if (isForgotten(entry) || entry.Value instanceof OmittedValue) bare.add(head);
    else if (isSetting(entry)) settings.add(head);
    if ((at + 1) % SLICE_ROWS === 0) await pause(host);
  }
  if (bare.size <= rowsMax) return content;

  let notes = content;
  const dropped = new Set<PlacedHead>();
  const pending = [keys];
  for (let rows; (rows = pending.pop()) !== undefined;) {
    const crowd = rows.filter((row) => bare.has(row));
    if (crowd.length < PREFIX_ROWS_MIN) continue;
    await pause(host);
    const prefix = commonPrefix(crowd);
    const under = rows.filter(({ key }) => key.startsWith(prefix));
    const branches = groupsOf(
      under.filter(({ key }) => key !== prefix),
      ({ key }) => String(key.codePointAt(prefix.length)),
    );
    // A few outliers beside one branch must not widen its prefix.
    const isTooWide =
      prefix === "" ||
      branches.some(({ length }) => 2 * length > under.length) ||
      under.some((row) => settings.has(row)) ||
      hasSetting(state(), prefix);
    if (isTooWide) pending.push(...branches.filter(({ length }) => length < rows.length));
    else {
      for (const row of crowd.slice(0, -1)) dropped.add(row);
      notes = withGap(notes, prefix, crowd);
    }
  }
  const writer = new BlockWriter();
  for (const head of heads) if (!dropped.has(head)) writer.copy(head, bodies);
  return { ...notes, blocks: [writer.take()] };
}

const isSetting = (entry: KVEntry): boolean => entry.Value.length < SETTING_BYTES && ifLasting(entry) !== null;

function hasSetting(state: StateStore, prefix: string): boolean {
  let left = state.isStored ? SEARCHED_KEYS.stored : SEARCHED_KEYS.memory;
  let isFound = false;
  state.kvSnapshot().visit(prefix, prefixEnd(prefix), (entry) => !(isFound = isSetting(entry)) && --left > 0);
  return isFound;
}

/** Notes the gap in place of all notes below it. The prefix stops reads of the past, and the span stops streams. */
function withGap(content: SegmentContent, prefix: string, rows: readonly PlacedHead[]): SegmentContent {
  const span = { table: "kv", key: rows.at(-1)!.key, first: rows[0]!.index, last: rows.at(-1)!.index };
  const thinned = [span];
  for (const other of content.thinned ?? [])
    if (other.table === "kv" && other.key.startsWith(prefix)) {
      span.first = Math.min(span.first, other.first);
      span.last = Math.max(span.last, other.last);
    } else thinned.push(other);
  const last = content.skipped.reduce(
    (max, [key, at]) => (key.startsWith(prefix) ? Math.max(max, at) : max),
    span.last,
  );
  return {
    ...content,
    thinned,
    skipped: [...content.skipped.filter(([key]) => !key.startsWith(prefix)), [prefix, last]],
  };
}

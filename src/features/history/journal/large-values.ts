// A full journal drops old versions of large values, which then "give way". This decides which ones, and what remains
// of their rows. See "Large values" in DESIGN.md.
import type { KVEntry } from "../../../types/records.ts";
import { type BlockWriter, type PlacedHead, readEntry } from "./block.ts";
import { withoutValues } from "./kept-records.ts";

/** A shorter value counts as a "setting", and is never dropped for its size. */
export const SETTING_BYTES = 1024;

/** True for the row of a key whose old and new value are large together. */
export const isLarge = ({ table, bytes }: PlacedHead): boolean => bytes >= 2 * SETTING_BYTES && table === "kv";

/** The first folder of a key with its slash, or "". */
export const topFolder = (key: string): string => key.slice(0, key.indexOf("/") + 1);

/** The size of the rows' bodies. */
export const bodyBytes = (rows: readonly PlacedHead[]): number => rows.reduce((sum, { bytes }) => sum + bytes, 0);

/** Groups items by a name. */
export function groupsOf<T>(items: readonly T[], nameOf: (item: T) => string): T[][] {
  return [...Map.groupBy(items, nameOf).values()];
}

/** The longest prefix of all keys. It never ends inside a surrogate pair, because it could not be stored. */
export function commonPrefix(rows: readonly PlacedHead[]): string {
  let prefix = rows[0]!.key;
  for (const { key } of rows) while (!key.startsWith(prefix)) prefix = prefix.slice(0, -1);
  return prefix.replace(/\p{Surrogate}$/u, "");
}

/**
 * The large rows whose values must go so that the others fit `bytesMax`. Rows of one top folder and a similar size go
 * together, the heaviest group first. So a certificate outlasts a flood elsewhere, and one of larger values beside it.
 */
export function crowdingRows(rows: readonly PlacedHead[], bytesMax: number): PlacedHead[] {
  let room = bytesMax;
  return groupsOf(rows, ({ key, bytes }) => `${Math.clz32(bytes) >> 1} ${topFolder(key)}`)
    .map((group) => ({ group, bytes: bodyBytes(group) }))
    .sort((a, b) => a.bytes - b.bytes)
    .flatMap(({ group, bytes }) => ((room -= bytes) < 0 ? group : []));
}

/** Copies rows, some without their large values. The writer keeps no view into `bodies`. */
export function addLightened(
  writer: BlockWriter,
  rows: readonly PlacedHead[],
  bodies: Uint8Array,
  givesWay: (row: PlacedHead) => boolean,
): void {
  for (const row of rows) {
    if (!givesWay(row)) {
      writer.copy(row, bodies);
      continue;
    }
    const entry = readEntry(row, bodies, { views: true });
    const { index, atMs, by, before } = entry;
    // A setting that a large value replaced can still be brought back. The reverse must not be kept: the scrubber
    // takes a row without its old value for clean.
    const wasSetting = ((before as KVEntry | null)?.Value?.length ?? Infinity) < SETTING_BYTES;
    writer.add(index, atMs, by, wasSetting ? { ...withoutValues(entry), before } : withoutValues(entry));
  }
}

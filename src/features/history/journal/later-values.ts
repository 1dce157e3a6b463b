// Stores each large value once. A row leaves out a large new value, because the key's next row has it as its old value,
// or else the store still has it. So a file depends only on newer files, and the oldest can be deleted.
import type { OrderedMapSnapshot } from "../../../state/storage/ordered-map.ts";
import type { KVEntry } from "../../../types/records.ts";
import { isSkipped } from "./kept-records.ts";
import type { JournalEntry, JournalView, KeptChange } from "./rows.ts";

/** Up to this size, a row has its new value, except in a flood. Streams never look one up. */
export const OWN_VALUE_BYTES_MAX = 4096;

/** Stands for such a value. */
export class OmittedValue {
  readonly length: number;

  constructor(length: number) {
    this.length = length;
  }
}

/** The size of the new value that a row leaves out, or 0. */
export function leftOutBytes({ after }: KeptChange): number {
  const value = (after as { Value?: unknown } | null)?.Value;
  return value instanceof OmittedValue ? value.length : 0;
}

/** A change to a key, without its new value if that is large. */
export function withoutLaterValue(change: KeptChange): KeptChange {
  const after = change.after as KVEntry | null;
  return after === null || after.Value.length <= OWN_VALUE_BYTES_MAX ? change : { ...change, after: sizeOnly(after) };
}

/** A change that replaces a brief value. It skips that one, and leaves out the new one whatever its size. */
export function withoutEither({ table, key, before, after }: KeptChange): KeptChange {
  return { table, key, before: { ...before, Value: null }, after: sizeOnly(after as KVEntry) };
}

const sizeOnly = (entry: KVEntry): object => ({ ...entry, Value: new OmittedValue(entry.Value.length) });

/**
 * Completes rows that leave out their new value. One that the journal no longer has counts as forgotten.
 * @param rows newest first
 * @param present the keys at the journal's index
 */
export async function withLaterValues(
  journal: JournalView,
  present: OrderedMapSnapshot<KVEntry>,
  rows: readonly JournalEntry[],
): Promise<JournalEntry[]> {
  if (rows.length === 0) return [];
  const values = new Map<JournalEntry, KVEntry>();
  /** Each key's rows that the scan has not reached, oldest first. */
  const waiting = new Map(rows.map(({ key }) => [key, [] as JournalEntry[]]));
  for (const row of rows.toReversed()) waiting.get(row.key)!.push(row);
  /** What each key was after the row that comes next. */
  const later = new Map<string, KVEntry | null | undefined>();
  const keep = (key: string, entry: KVEntry | null | undefined): void =>
    void later.set(key, isAfterOf(waiting.get(key)!.at(-1), entry) ? entry : null);
  for (const key of waiting.keys()) keep(key, present.get(key));
  await journal.scan({
    after: rows.at(-1)!.index - 1,
    until: journal.index,
    keys: [...waiting.keys()],
    wants: ({ table, key }) => table === "kv" && (waiting.get(key)?.length ?? 0) > 0,
    take(entry) {
      const { key, index } = entry;
      const ofKey = waiting.get(key)!;
      // A row may have been dropped since it was read.
      while (index < (ofKey.at(-1)?.index ?? 0)) ofKey.pop();
      if (index === ofKey.at(-1)?.index && isAfterOf(ofKey.at(-1), entry.after as KVEntry | null)) {
        const row = ofKey.pop()!;
        const found = later.get(key);
        if (isAfterOf(row, found)) values.set(row, found!);
      }
      keep(key, entry.before as KVEntry | null);
      return true;
    },
  });
  return rows.map((row) => ({ ...row, after: values.get(row) ?? { ...row.after, Value: null } }));
}

/** False if rows between the two were dropped, or if the entry has lost its value. A skipped one never had it. */
function isAfterOf(row: JournalEntry | undefined, entry: KVEntry | null | undefined): boolean {
  const after = row?.after as KVEntry | undefined;
  if (after === undefined || entry?.ModifyIndex !== after.ModifyIndex) return false;
  return isSkipped(entry) || entry.Value?.length === after.Value.length;
}

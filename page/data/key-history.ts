// Reads a key's earlier values from the journal, and writes them back.
import type { ChangesRow } from "../../src/causes/changes.ts";
import type { KeyFields } from "../../src/types/key-fields.ts";
import type { History } from "../../src/types/journal.ts";
import type { KeyEntry } from "../model/keys.ts";
import { clockTime } from "../model/words.ts";
import { api, get, inTime } from "./agent.ts";
import { writeKeys } from "./key-writes.ts";
import { pathOf } from "./keys.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "an earlier value comes back as a lasting one" }>;

type OldEntry = Omit<KeyEntry, "Value"> & { Value?: string | null; Withheld?: string; Skipped?: true; Size?: number };

export interface EarlierValue {
  readonly entry: OldEntry;
  /** The write that replaced or deleted it. */
  readonly index: number;
  readonly untilMs: number;
  readonly end: "Replaced" | "Deleted" | "Given a TTL";
  readonly isThinned: boolean;
}

/** Newest first, from the last `limit` changes. Null if the agent has no such route. */
export async function readEarlierValues(
  name: string,
  limit: number,
): Promise<{ values: EarlierValue[]; beginsMs: number; hasMore: boolean } | null> {
  const page = await get<History | null>(`history/${pathOf(name)}`, { limit }, null);
  if (page === null) return null;
  const values = new Map<number, EarlierValue>();
  for (const { Before, After, Index, Time, Thinned, ExpiresAt } of page.Rows) {
    const entry = Before as OldEntry | null;
    const after = After as OldEntry | null;
    // Taking a lock, or writing the same again, leaves no earlier value.
    if (!entry || (after && !entry.Withheld && entry.Value === after.Value && entry.Flags === after.Flags)) continue;
    const end = after ? "Replaced" : ExpiresAt ? "Given a TTL" : "Deleted";
    // Of several writes in one transaction, only the first replaced a value that anyone saw.
    values.set(Index, { entry, index: Index, untilMs: Date.parse(Time), end, isThinned: !!Thinned });
  }
  return { values: [...values.values()], beginsMs: Date.parse(page.Begins.Time), hasMore: page.Next !== null };
}

/** Writes the value as it was, with its flags and without a deadline, unless the key is no longer `stored`. */
export async function restoreValue(key: string, old: EarlierValue, stored: KeyEntry | undefined): Promise<void> {
  const { entry, index, untilMs } = old;
  // A list leaves out large values.
  const { Value = null, Flags } = entry.Withheld
    ? (await api.read<KeyEntry[]>(pathOf(key), { ...inTime(), at: index - 1 })).value[0]!
    : entry;
  const done = `Restored the value that ${key} had until ${clockTime(untilMs)}`;
  await writeKeys(done, [{ key, before: stored ?? null, after: { Value, Flags, ExpiresAt: null } }]);
}

/** A page of a history, with the fields that the web UI reads. */
export type ChangesPage = Omit<History, "Rows"> & { Rows: ChangesRow[] };

// Asks the server which keys of a folder were deleted, and brings them back.
import type { KeyDeletion, KeyDeletions, UndoPreview } from "../../src/types/journal.ts";
import { commonPrefix } from "../model/keys.ts";
import { count } from "../model/words.ts";
import { agent, get } from "./agent.ts";
import { noLeaderSince } from "./connection.ts";
import { writeKeys } from "./key-writes.ts";
import { pathOf, readEntry } from "./keys.ts";

export interface FoundDeletions {
  /** Newest first. */
  readonly deletions: readonly KeyDeletion[];
  readonly unlisted: number;
  readonly reachedMs: number;
  readonly hasMore: boolean;
  readonly isThinned: boolean;
  /** The number of searches that was asked for. */
  readonly searches: number;
}

/** Each search covers a fixed amount of history. Null if the agent has no such route. */
export async function readDeletions(folder: string, searches: number): Promise<FoundDeletions | null> {
  if (agent.peek()?.isConsul) return null;
  const pages: KeyDeletions[] = [];
  while (pages.length < searches && pages.at(-1)?.Next !== null) {
    const query = { until: pages.at(-1)?.Next ?? undefined, stale: noLeaderSince.peek() !== null };
    const page = await get<KeyDeletions | null>(`history/deleted/${pathOf(folder)}`, query, null);
    if (page === null) return null;
    pages.push(page);
  }
  return {
    deletions: pages.flatMap(({ Deletions }) => Deletions),
    unlisted: pages.reduce((sum, { Unlisted }) => sum + Unlisted, 0),
    reachedMs: Date.parse(pages.at(-1)!.Reached.Time),
    hasMore: pages.at(-1)!.Next !== null,
    isThinned: pages.some(({ Thinned }) => Thinned),
    searches,
  };
}

/** The keys of a deletion that are still missing, and the old entries that the history has of them. */
async function readLost(folder: string, { FirstIndex, LastIndex }: KeyDeletion) {
  const range = { since: FirstIndex - 1, until: LastIndex, keys: true };
  const { Deletions } = await get<KeyDeletions>(`history/deleted/${pathOf(folder)}`, range);
  const keys = new Set(Deletions.flatMap(({ Keys }) => Keys));
  if (keys.size === 0) throw new Error("Nothing was written. The keys are already back.");
  const { Entries } = await get<UndoPreview>(`history/undo/${pathOf(commonPrefix([...keys]))}`, { to: range.since });
  return { missing: keys.size, entries: Entries.filter(({ Key }) => keys.has(Key)) };
}

/** A key that an app writes meanwhile keeps the app's value. */
export async function restoreDeletion(folder: string, deletion: KeyDeletion): Promise<void> {
  const { missing, entries } = await readLost(folder, deletion);
  const lacking =
    missing > entries.length ? `The history has no value for ${count(missing - entries.length, "key")}.` : "";
  if (entries.length === 0) throw new Error(`Nothing was written. ${lacking}`);
  const restored = (keys: number): string => `Restored ${count(keys, "key")}${folder && ` below ${folder}`}`;
  const edits = entries.map(({ Key, Value, Flags }) => ({ key: Key, before: null, after: { Value, Flags } }));
  await writeKeys(restored(edits.length), edits, {
    amend: async (refused, rest) => ((await readEntry(refused.key)) ? rest.filter((edit) => edit !== refused) : null),
    outcome({ length }) {
      const newer = length < edits.length ? ` Left ${count(edits.length - length, "newer key")} alone.` : "";
      return [restored(length), lacking + newer];
    },
  });
}

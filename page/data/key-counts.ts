// How many keys and locks there are. The server counts once, and the journal keeps the counts current.
// The journal knows no expiring keys, so they need another count.
import { computed, effect, signal } from "@preact/signals";
import type { KeyFields } from "../../src/types/key-fields.ts";
import type { Uint64 } from "../../src/types/records.ts";
import type { KeyEdit } from "../model/key-writes.ts";
import { agent, api, inTime } from "./agent.ts";
import { isSeen } from "./connection.ts";
import { journal } from "./store.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "such keys are counted again, because the journal lacks them" }>;

interface Counts {
  Keys: number;
  Locks: number;
  HasExpiring?: boolean;
}

/** Undefined until the server has answered. Null if it did not count, as with a Consul. */
export const counted = signal<{ value: Counts; index: Uint64 } | null | undefined>(undefined);

/** Changes whenever the journal may have missed a key. */
const gap = computed(() => {
  const { history, isLoaded, error } = journal.value;
  if (!isLoaded) return error === undefined ? undefined : null;
  return history.rows.findLast(({ Incomplete }) => Incomplete) ?? history.rows;
});

export const keyCounts = computed(() => {
  if (!counted.value || !journal.value.isLoaded) return undefined;
  const { value, index } = counted.value;
  const counts = { ...value };
  for (const { Index, Kind, Before, After, ExpiresAt } of journal.value.history.rows) {
    // A key that was given a TTL still exists.
    if (Kind !== "kv" || Index <= index || ExpiresAt) continue;
    counts.Keys += Number(!Before) - Number(!After);
    counts.Locks += Number(!Before?.Session) - Number(!After?.Session);
  }
  return counts;
});

/** Rises when expiring keys may have come or gone. Names must then be read again. */
export const namesAge = signal(0);

const RECOUNT_MS = 60_000;
let latest = 0;
let timer = 0;

/** Whether there are expiring keys, or may have been since the last count. */
function mayHaveExpiring(): boolean {
  const last = counted.peek();
  if (!last) return last === null;
  const { rows } = journal.peek().history;
  return !!last.value.HasExpiring || rows.some(({ Index, ExpiresAt }) => ExpiresAt && Index > last.index);
}

async function count(consistency: "default" | "stale", isAfterGap: boolean): Promise<void> {
  const own = ++latest;
  clearTimeout(timer);
  const read = await api.read<Counts>("internal/ui/key-counts", { ...inTime(), consistency }).catch(() => null);
  if (own !== latest) return;
  if (counted.peek() !== undefined && (mayHaveExpiring() || read?.value.HasExpiring)) namesAge.value++;
  if (read !== null || isAfterGap) counted.value = read;
  if (counted.peek()?.value.HasExpiring && !agent.peek()?.Sleeps) timer = setTimeout(recount, RECOUNT_MS);
}

/** Counts again, unless nobody looks. It asks the leader, which has seen this page's own writes. */
export function recount(): void {
  if (counted.peek() !== undefined && journal.peek().isLoaded && isSeen.peek()) void count("default", false);
}

/** The journal will not tell of edits of expiring keys. */
export function recountAfter(edits: readonly KeyEdit[]): void {
  if (edits.some(({ before, after }) => before?.ExpiresAt ?? after?.ExpiresAt ?? after?.ttlMs)) recount();
}

export function countKeys(): void {
  effect(() => {
    if (gap.value !== undefined) void count(agent.peek()?.Sleeps ? "default" : "stale", true);
  });
  isSeen.subscribe(() => void (mayHaveExpiring() && recount()));
}

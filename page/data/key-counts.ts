// How many keys and locks there are. The server counts once, and the journal keeps the counts current.
import { computed, effect, signal } from "@preact/signals";
import type { Uint64 } from "../../src/types/records.ts";
import { agent, api, inTime } from "./agent.ts";
import { journal } from "./store.ts";

interface Counts {
  Keys: number;
  Locks: number;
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
  for (const { Index, Kind, Before, After } of journal.value.history.rows) {
    if (Kind !== "kv" || Index <= index) continue;
    counts.Keys += Number(!Before) - Number(!After);
    counts.Locks += Number(!Before?.Session) - Number(!After?.Session);
  }
  return counts;
});

export function countKeys(): void {
  effect(() => {
    const before = gap.value;
    if (before === undefined) return;
    const consistency = agent.peek()?.Sleeps ? "default" : "stale";
    void api
      .read<Counts>("internal/ui/key-counts", { ...inTime(), consistency })
      .catch(() => null)
      .then((read) => {
        if (gap.peek() === before) counted.value = read;
      });
  });
}

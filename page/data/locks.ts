// The locked keys, and the time that sessions have left.
import type { KeyEntry } from "../model/keys.ts";
import { agent, get } from "./agent.ts";
import { PageFeed, type PageFeedState } from "./feed.ts";
import { useEntries, useNames } from "./keys.ts";
import { useFeed } from "./live.ts";
import { useRead } from "./reads.ts";

export type ListedLock = Pick<KeyEntry, "Key" | "Session">;

/** On a Consul, finding locks means reading values, so a larger store is searched one folder at a time. */
const SEARCHED_KEYS_MAX = 5000;
const EXPIRY_READ_MS = 2000;

const lockFeed = new PageFeed<ListedLock>({
  of: "internal/ui/locks",
  poll: { path: "internal/ui/locks", rows: (lock: ListedLock) => [[lock.Key, lock]] },
});

/** The rows include all locks below `folder`, and may include other keys. */
export function useLocks(folder: string): { entries: PageFeedState<ListedLock>; isTooLarge: boolean } {
  const isConsul = agent.value?.isConsul === true;
  const listed = useFeed(lockFeed, !isConsul);
  const mustSearch = isConsul || listed.error !== undefined;
  const names = useNames("", mustSearch, true);
  const isTooLarge = mustSearch && folder === "" && (!names.isWhole || names.rows.size > SEARCHED_KEYS_MAX);
  const searched = useEntries(folder, mustSearch && (folder !== "" || (names.isLoaded && !isTooLarge)));
  return { entries: mustSearch ? searched : listed, isTooLarge };
}

/** The milliseconds until each session expires, by ID. A Worker is not asked, because that would keep it awake. */
export function useTimesLeft(sessions: number): ReadonlyMap<string, number> | undefined {
  const read = async (): Promise<Map<string, number> | undefined> => {
    if (sessions === 0 || agent.value?.isConsul || agent.value?.Sleeps) return undefined;
    const rows = await get<{ ID: string; LeftMs: number }[]>("internal/ui/session-expiry");
    return new Map(rows.map(({ ID, LeftMs }) => [ID, LeftMs]));
  };
  // Longer lists are read less often.
  const { value, error } = useRead("expiry", read, sessions > 0, EXPIRY_READ_MS + sessions);
  return error === undefined ? value : undefined;
}

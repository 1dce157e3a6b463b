// Reads keys and their names.
import { signal } from "@preact/signals";
import { useMemo } from "preact/hooks";
import type { Uint64 } from "../../src/types/records.ts";
import type { ChangesRow } from "../../src/causes/changes.ts";
import { isFolder, type KeyEntry } from "../model/keys.ts";
import { agent, get, isRefusal } from "./agent.ts";
import { PageFeed, type PageFeedState } from "./feed.ts";
import { counted, namesAge } from "./key-counts.ts";
import { useFeed } from "./live.ts";
import { journal } from "./store.ts";

/** Slashes are encoded only where a browser or the agent would otherwise rewrite the path to another key's. */
export const pathOf = (key: string): string =>
  `kv/${/^\/|\/\/|(?:^|\/)\.\.?(?:\/|$)/.test(key) ? encodeURIComponent(key) : key.split("/").map(encodeURIComponent).join("/")}`;

/** Above this many keys, names are listed one folder at a time. */
const NAMES_MAX = 50_000;
/** On a Worker each name is a billed row, so only a search reads more. */
const BILLED_NAMES_MAX = 5000;

function namesBelow(prefix: string, separator?: string): PageFeed<unknown> {
  let readAge = 0;
  return new PageFeed({
    poll: { path: pathOf(prefix), query: { keys: true, separator }, rows: (name: string) => [[name, true]] },
    reading: () => void (readAge = namesAge.peek()),
    follow: (feed, index, stop) => followNames(prefix, index, stop, separator ? null : feed, readAge),
  });
}

/**
 * Applies the journal's created and deleted keys to `feed`, which saves a connection and a download for each write.
 * Without a feed, it resolves at the first such key. It also resolves once `namesAge` is no longer `readAge`.
 * Returns undefined if there is no journal.
 */
function followNames(
  prefix: string,
  index: Uint64,
  stop: AbortSignal,
  feed: PageFeed<unknown> | null,
  readAge: number,
): Promise<void> | undefined {
  if (journal.peek().error !== undefined || stop.aborted) return undefined;
  let rows: readonly ChangesRow[] | undefined;
  let seen = 0;
  let unsubscribe: () => void;
  let forget: () => void;
  return new Promise<void>((resolve) => {
    stop.addEventListener("abort", () => resolve());
    unsubscribe = journal.subscribe(({ history, isLoaded, error }) => {
      if (!isLoaded && error === undefined) return;
      rows ??= history.rows;
      const fresh = rows
        .slice(seen)
        .filter(
          (row) => row.Index > index && row.Kind === "kv" && row.Key.startsWith(prefix) && !(row.Before && row.After),
        );
      seen = rows.length;
      if (!isLoaded || rows !== history.rows || fresh.some((row) => row.Incomplete || feed === null)) resolve();
      else if (fresh.length > 0)
        feed?.receive(
          fresh.map(({ Key, After, ExpiresAt }) => ({ Key, Value: After || ExpiresAt ? true : undefined })),
        );
    });
    forget = namesAge.subscribe((age) => void (age !== readAge && resolve()));
  }).finally(() => {
    unsubscribe();
    forget();
  });
}

const allNames = namesBelow("");
/** A token may also be allowed to list its own folder but not the root. */
const byFolder = signal(false);
allNames.state.subscribe(({ rows, error }) => {
  if (rows.size > NAMES_MAX || isRefusal(error)) byFolder.value = true;
});

/** The names of all keys. If there are too many, `isWhole` is false and only the children of `folder` are listed. */
export function useNames(
  folder: string,
  isWanted = true,
  isSearch = false,
): PageFeedState<unknown> & { isWhole: boolean } {
  const namesMax = agent.value?.Sleeps && !isSearch ? BILLED_NAMES_MAX : NAMES_MAX;
  const isWhole = !byFolder.value && (counted.value?.value.Keys ?? 0) <= namesMax;
  const state = useFeed(
    useMemo(() => (isWhole ? allNames : namesBelow(folder, "/")), [isWhole, folder]),
    isWanted && counted.value !== undefined,
  );
  return useMemo(() => ({ ...state, isWhole }), [state]);
}

/** Follows one key, or all keys below a folder. */
export function useEntries(name: string, isWanted = true): PageFeedState<KeyEntry> {
  const recurse = isFolder(name);
  const create = (): PageFeed<KeyEntry> =>
    new PageFeed({
      of: pathOf(name) + (recurse ? "?recurse" : ""),
      poll: { path: pathOf(name), query: { recurse }, rows: (entry: KeyEntry) => [[entry.Key, entry]] },
    });
  return useFeed(useMemo(create, [name]), isWanted);
}

/** Reads one key, or all keys below a folder, from the leader. */
export const readEntries = async (name: string): Promise<KeyEntry[]> =>
  (await get<KeyEntry[]>(pathOf(name), { recurse: isFolder(name) }, [])).filter(({ Key }) => Key.startsWith(name));

/** Reads exactly this key, even if its name ends with a slash. */
export const readEntry = async (key: string): Promise<KeyEntry | undefined> =>
  (await get<KeyEntry[]>(pathOf(key), {}, []))[0];

// Reads and writes keys. Every write is a compare-and-set, and can be undone by another one.
import { signal } from "@preact/signals";
import { useMemo } from "preact/hooks";
import { decodeBase64, parseJson, stringifyJson } from "../../src/client/json.ts";
import type { Uint64 } from "../../src/types/records.ts";
import type { JournalRow } from "../../src/causes/changes.ts";
import { batchesOf, isFolder, type KeyEdit, type KeyEntry, TRANSACTION_CHARS_MAX } from "../model/keys.ts";
import { agent, api, get, inTime, isRefusal, messageOf, statusOf } from "./agent.ts";
import { Feed, type FeedState } from "./feed.ts";
import { counted } from "./key-counts.ts";
import { useFeed } from "./live.ts";
import { notify, progress } from "./notices.ts";
import { journal } from "./store.ts";

/** Slashes are encoded only where a browser or the agent would otherwise rewrite the path to another key's. */
export const pathOf = (key: string): string =>
  `kv/${/^\/|\/\/|(?:^|\/)\.\.?(?:\/|$)/.test(key) ? encodeURIComponent(key) : key.split("/").map(encodeURIComponent).join("/")}`;

/** Above this many keys, names are listed one folder at a time. */
const NAMES_MAX = 50_000;
/** On a Worker each name is a billed row, so only a search reads more. */
const BILLED_NAMES_MAX = 5000;

const namesBelow = (prefix: string, separator?: string): Feed<unknown> =>
  new Feed({
    poll: { path: pathOf(prefix), query: { keys: true, separator }, rows: (name: string) => [[name, true]] },
    follow: (feed, index, stop) => followNames(prefix, index, stop, separator ? null : feed),
  });

/**
 * Applies the journal's created and deleted keys to `feed`, which saves a connection and a download for each write.
 * Without a feed, it resolves at the first such key. Returns undefined if there is no journal.
 */
function followNames(
  prefix: string,
  index: Uint64,
  stop: AbortSignal,
  feed: Feed<unknown> | null,
): Promise<void> | undefined {
  if (journal.peek().error !== undefined || stop.aborted) return undefined;
  let rows: readonly JournalRow[] | undefined;
  let seen = 0;
  let unsubscribe: () => void;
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
        feed?.receive(fresh.map(({ Key, After }) => ({ Key, Value: After ? true : undefined })));
    });
  }).finally(() => unsubscribe());
}

const allNames = namesBelow("");
/** A token may also be allowed to list its own folder but not the root. */
const byFolder = signal(false);
allNames.state.subscribe(({ rows, error }) => {
  if (rows.size > NAMES_MAX || isRefusal(error)) byFolder.value = true;
});

/** The names of all keys. If there are too many, `isWhole` is false and only the children of `folder` are listed. */
export function useNames(folder: string, isWanted = true, isSearch = false): FeedState<unknown> & { isWhole: boolean } {
  const namesMax = agent.value?.Sleeps && !isSearch ? BILLED_NAMES_MAX : NAMES_MAX;
  const isWhole = !byFolder.value && (counted.value?.value.Keys ?? 0) <= namesMax;
  const state = useFeed(
    useMemo(() => (isWhole ? allNames : namesBelow(folder, "/")), [isWhole, folder]),
    isWanted && counted.value !== undefined,
  );
  return useMemo(() => ({ ...state, isWhole }), [state]);
}

/** Follows one key, or all keys below a folder. */
export function useEntries(name: string, isWanted = true): FeedState<KeyEntry> {
  const recurse = isFolder(name);
  const create = (): Feed<KeyEntry> =>
    new Feed({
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

/** Applies edits and offers to undo them. @throws Error that says how far it got. */
export async function writeKeys(done: string, edits: readonly KeyEdit[], isUndo = false): Promise<void> {
  const reverse: KeyEdit[] = [];
  const offerUndo = (text: string): void =>
    notify(text, isUndo ? undefined : () => writeKeys(`Undone: ${text}`, reverse.toReversed(), true));
  try {
    for (const batch of batchesOf(edits)) {
      if (reverse.length > 0) progress.value = `${reverse.length} of ${edits.length} writes done…`;
      const indexes = await commit(batch);
      for (const { key, before, after } of batch)
        reverse.push({
          key,
          before: after && { ...after, Key: key, ModifyIndex: indexes.get(key) ?? 0 },
          after: before,
        });
    }
    offerUndo(done);
  } catch (error) {
    const isCertain = error instanceof Conflict || statusOf(error) === 429 || isRefusal(error);
    const part = `${reverse.length} of ${edits.length} writes were made.`;
    if (reverse.length > 0) offerUndo(part);
    let outcome =
      reverse.length > 0
        ? `${part} ${isUndo ? "Check the remaining keys" : "Undo them, then try again"}.`
        : "Nothing was written.";
    if (!isCertain) outcome = "The write may have been made. Check before you try again.";
    throw new Error(`${messageOf(error)} ${outcome}`, { cause: error });
  } finally {
    progress.value = "";
  }
}

class Conflict extends Error {
  constructor({ key, before }: KeyEdit, reason = "stale") {
    super(
      /stale/.test(reason)
        ? `${key} ${before ? "was changed by someone else" : "already exists"}.`
        : `${key}: ${reason}.`,
    );
  }
}

/** Returns the new index of each written key. */
async function commit(batch: readonly KeyEdit[]): Promise<Map<string, number>> {
  if ((batch[0]!.after?.Value?.length ?? 0) > TRANSACTION_CHARS_MAX) return commitLarge(batch[0]!);
  const operations = batch.map(({ key, before, after }) => ({
    KV: {
      Verb: after ? "cas" : "delete-cas",
      Key: key,
      Index: before?.ModifyIndex ?? 0,
      Value: after?.Value ?? undefined,
      Flags: after?.Flags,
    },
  }));
  const reply = await api.ask({
    method: "PUT",
    path: "txn",
    options: inTime(),
    body: stringifyJson(operations),
    outcomes: [409],
  });
  const { Results, Errors } = parseJson(reply.text) as {
    Results?: { KV: KeyEntry }[];
    Errors?: { OpIndex: number; What: string }[];
  };
  if (Errors?.[0]) throw new Conflict(batch[Errors[0].OpIndex]!, Errors[0].What);
  return new Map(Results?.map(({ KV }) => [KV.Key, KV.ModifyIndex]));
}

/** A value near the size limit does not fit in a transaction as base64. */
async function commitLarge(edit: KeyEdit): Promise<Map<string, number>> {
  const { key, before, after } = edit;
  const query = { cas: before?.ModifyIndex ?? 0, flags: after!.Flags };
  const reply = await api.ask({
    method: "PUT",
    path: pathOf(key),
    query,
    options: inTime(),
    body: decodeBase64(after!.Value!),
  });
  if (!parseJson(reply.text)) throw new Conflict(edit);
  const ours = (await readEntries(key)).filter(({ Value }) => Value === after!.Value);
  return new Map(ours.map(({ Key, ModifyIndex }) => [Key, ModifyIndex]));
}

// Finds the keys of a folder that were deleted and have not come back. The journal has no index by folder, so one
// request searches a fixed amount of it, and says where the next can go on.
import { type Rights, toList } from "../../../acl/rights.ts";
import type { StateStore } from "../../../state/store.ts";
import { OperationalError } from "../../../types/error.ts";
import type { KeyDeletion, KeyDeletions } from "../../../types/journal.ts";
import { flag, record, text } from "../../../util/shape-check.ts";
import { checkForm, onlySearches, type SearchEndpoint } from "../endpoints/journal-query.ts";
import { authorOf, listsKey, timeOf, visibleAuthor } from "../endpoints/journal-rows.ts";
import { beforeJournal, type JournalHead, type JournalPoint, type JournalView } from "../journal/rows.ts";
import { DeletionGrouper, type KeyGroup } from "./grouping.ts";

/** A search ends after this many writes, or with the write that reaches ten times as many rows. */
const WRITES_MAX = 20_000;
/** The same limit in a Durable Object, which cannot pause a search to serve other requests. */
const STORED_WRITES_MAX = 2000;
const ROWS_A_WRITE = 10;
/**
 * How many deletions are listed. The largest are chosen, because a queue deletes a key for each job, and those must not
 * crowd out the loss of a folder.
 */
const DELETIONS_MAX = 20;
const EXAMPLES_MAX = 3;

/** The deletions after the moment `since` and up to `until`. Both may be "". */
export interface DeletionsArgs {
  readonly prefix: string;
  readonly since: string;
  readonly until: string;
  /** Name all keys, and not only a few of each deletion. */
  readonly hasAllKeys: boolean;
}

const argsForm = record<DeletionsArgs>({ prefix: text, since: text, until: text, hasAllKeys: flag });

/** Counts cannot be filtered afterwards, so the search itself leaves out the keys that the token may not list. */
export const historyDeletions: SearchEndpoint<DeletionsArgs, KeyDeletions> = {
  kind: "query",
  name: "history.deletions",
  gateway: { route: "/v1/history/deleted/kv/*" },
  needs(args) {
    checkForm(argsForm(args));
    return [toList(args.prefix)];
  },
  visible(answer, rights) {
    if (answer.Deletions.every(({ Keys }) => Keys.every((Key) => listsKey(rights, { Key })))) return answer;
    throw new OperationalError("permission-denied", "Permission denied: the token changed during the read");
  },
  ...onlySearches,
  search: {
    withoutOldValues: (answer) => answer,
    run(journal, args, state, rights) {
      checkForm(argsForm(args));
      return deletionsIn(journal, args, state, rights, state.isStored ? STORED_WRITES_MAX : WRITES_MAX);
    },
  },
};

/** `journal` and `state` must be at the same index. */
async function deletionsIn(
  journal: JournalView,
  { prefix, since, until: last, hasAllKeys }: DeletionsArgs,
  state: StateStore,
  rights: Rights,
  writesMax: number,
): Promise<KeyDeletions> {
  const present = state.kvSnapshot();
  // On storage, each lookup is a billed read.
  const missing = new Map<string, boolean>();
  const isMissing = (key: string): boolean => listsKey(rights, { Key: key }) && present.get(key) === undefined;
  const isWanted = ({ table, key }: Pick<JournalHead, "table" | "key">): boolean =>
    table === "kv" && key.startsWith(prefix) && missing.getOrInsertComputed(key, isMissing);
  const after = since === "" ? 0 : await journal.indexOf(since);
  const until = last === "" ? journal.index : await journal.indexOf(last);
  if (until < journal.start.index) throw beforeJournal(journal.start);

  const { writes, reached, next, hasGaps } = await findWrites(journal, after, until, writesMax, isWanted);
  // A move writes to another folder too, so this pass decodes the whole of those writes.
  const grouper = new DeletionGrouper();
  const indexes = new Set(writes);
  await journal.scan({
    after: (writes.at(-1) ?? until + 1) - 1,
    until: writes[0] ?? until,
    wants: ({ index, table }) => indexes.has(index) && (table === "kv" || table === "sessions"),
    take(entry) {
      grouper.add(entry, isWanted(entry));
      return true;
    },
  });

  const groups = grouper.finish();
  const weight = ({ keys, superseded }: KeyGroup): number => keys.size - superseded;
  const listed = groups.toSorted((a, b) => weight(b) - weight(a)).slice(0, DELETIONS_MAX);
  const shown = ({ keys, lacking, superseded, firstIndex, firstMs, lastIndex, by }: KeyGroup): KeyDeletion => ({
    FirstIndex: firstIndex,
    LastIndex: lastIndex,
    Time: timeOf(firstMs),
    ...(by !== undefined && { By: visibleAuthor(authorOf(by), rights, state) }),
    Missing: keys.size,
    Lacking: lacking,
    Superseded: superseded,
    Keys: [...keys].slice(hasAllKeys ? 0 : -EXAMPLES_MAX).reverse(),
  });
  return {
    Deletions: listed.sort((a, b) => b.lastIndex - a.lastIndex).map(shown),
    Unlisted: groups.length - listed.length,
    Reached: { Index: reached.index, Time: timeOf(reached.atMs) },
    Next: next,
    ...(hasGaps && { Thinned: true }),
  };
}

interface FoundWrites {
  /** The indexes of the writes with a wanted row, newest first. */
  readonly writes: number[];
  /** The oldest write that was searched, or the journal's start. */
  reached: JournalPoint;
  /** The newest write that was not. */
  next: number | null;
  hasGaps: boolean;
}

/** Reads only the heads of rows, and never stops inside a write. */
async function findWrites(
  journal: JournalView,
  after: number,
  until: number,
  writesMax: number,
  isWanted: (head: Pick<JournalHead, "table" | "key">) => boolean,
): Promise<FoundWrites> {
  const found: FoundWrites = { writes: [], reached: { index: Infinity, atMs: 0 }, next: null, hasGaps: false };
  let writes = 0;
  let rows = 0;
  await journal.scan({
    after,
    until,
    wants(head) {
      if (head.index !== found.reached.index) {
        if (writes >= writesMax || rows >= writesMax * ROWS_A_WRITE) return true;
        found.reached = head;
        writes += 1;
      }
      rows += 1;
      if (found.writes.at(-1) !== head.index && isWanted(head)) found.writes.push(head.index);
      return false;
    },
    take({ index }) {
      found.next = index;
      return false;
    },
    thinned: (span) => void (found.hasGaps ||= isWanted(span)),
    // Only a write with too many keys even to name them skips the empty prefix.
    skipped: (prefix) => void (found.hasGaps ||= prefix === ""),
  });
  if (found.next === null) found.reached = journal.start;
  return found;
}

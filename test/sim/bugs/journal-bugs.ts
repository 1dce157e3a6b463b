// Bugs of the journal and of reads of the past.
import type { Bug } from "./bug.ts";

const bug = (name: string, what: string, file: string, find: string, replace: string): Bug => ({
  name,
  what,
  edits: [{ file: `src/${file}`, find, replace }],
});

export const JOURNAL_BUGS: readonly Bug[] = [
  bug(
    "past-takes-back-once",
    "only the newest change to a record is taken back",
    "features/history/journal/past-store.ts",
    "rows.set(key, { record: before, bytes });",
    "if (!rows.has(key)) rows.set(key, { record: before, bytes });",
  ),
  bug(
    "journal-drops-author",
    "rows are stored without their author",
    "features/history/journal/block.ts",
    "this.#writeAuthor(by);",
    "this.#writeAuthor(undefined);",
  ),
  bug(
    "journal-repeats-rows",
    "a segment's rows also stay in the next one",
    "features/history/journal/tail.ts",
    "    this.#blocks = [];\n",
    "",
  ),
  bug(
    "log-cut-before-journal",
    "a snapshot does not save the journal first",
    "server/snapshots/snapshot-taker.ts",
    "await store.recorder?.flush();",
    "",
  ),
  bug(
    "journal-not-fetched",
    "a server that received a snapshot does not fetch the journal",
    "features/history/journal/journal.ts",
    "this.#filler()?.search();",
    "",
  ),
  bug(
    "forget-waits-for-files",
    "forgotten values are shown until their files are rewritten",
    "features/history/journal/reader.ts",
    "if (isHidden(head, hidden)) entry = withoutValues(entry);",
    "",
  ),
  bug(
    "journal-believes-clock",
    "one start with the clock far ahead deletes the history",
    "features/history/journal/retention-clock.ts",
    "const isBelieved = wallMs - state.believedMs <= this.#stepMs;",
    "const isBelieved = true;",
  ),
  bug(
    "hot-key-pushes-out",
    "one hot key pushes the history of all other keys out of the journal",
    "features/history/journal/segment-files.ts",
    "await thin(young, this.room.bytesMax);",
    "",
  ),
  bug(
    "thinned-past-answered",
    "?at= answers for a moment whose rows were dropped",
    "features/history/journal/past-store.ts",
    "if (index < first || !isNeeded(table, key)) return;",
    "return;",
  ),
  bug(
    "journal-keeps-its-space",
    "the journal frees nothing when the disk refuses writes",
    "server/consensus/consensus.ts",
    "this.#host.spaceWanted?.();",
    "",
  ),
];

// `history -archive`: replays an archive, and makes the same rows as a server's journal.
import { replay } from "../../../archive/replay.ts";
import { HISTORY_VALUE_BYTES_MAX, HistoryFilter, type HistorySelection } from "../../../endpoint/history.ts";
import { rowOf, timeOf } from "../../../endpoint/journal-rows.ts";
import type { KeyRange } from "../../../state/command.ts";
import { forgetEvent, keptChange, without } from "../../../state/journal-records.ts";
import { inRange } from "../../../state/journal.ts";
import { StateStore } from "../../../state/store.ts";
import type { History, HistorySubject, JournalRow } from "../../../types/journal.ts";
import { type Moment, parseMoment } from "../../../util/moment.ts";
import { openArchive } from "../../archive.ts";
import type { Invocation } from "../../command.ts";
import { kindsFor, type Subject } from "./subject.ts";

/** Reads a history from the archive that `-archive` names. */
export async function archivedHistory(call: Invocation, subject: Subject, limit: number): Promise<History> {
  const [since, until] = [call.moment("since"), call.moment("until")].map((text) =>
    text === undefined ? undefined : parseMoment(text, call.io.wall()),
  );
  const isInRange = (row: JournalRow): boolean => (!since || isAfter(row, since)) && !(until && isAfter(row, until));
  const { archive, timeline } = await openArchive(call, call.flags.string("archive"));
  const selection = selectionOf(subject);
  const forward = new HistoryFilter(selection, new StateStore());
  // A service's rows can only be picked newest first, so that has to wait for the end.
  const picksLater = selection.of === "health/service";
  const rows: JournalRow[] = [];
  let Begins: History["Begins"] | undefined;
  let previous: StateStore | undefined;
  // The replay continues past `until`, because a later entry may forget a value.
  const end = await replay(archive, {
    timeline,
    since,
    observe({ index, atMs, command: { by, forget }, changes, store }) {
      Begins ??= { Index: index - 1, Time: timeOf(atMs) };
      if ((previous ?? store) !== store)
        call.warn(`The archive has a restore or a gap before index ${index}. Its changes are not listed.`);
      previous = store;
      if (forget !== undefined) hideValues(rows, forget);
      for (const change of forget === undefined ? changes.map(keptChange) : [forgetEvent(forget)]) {
        const entry = change && { index, atMs, by, ...change };
        const row = entry && forward.wants(entry) ? rowOf(entry, HISTORY_VALUE_BYTES_MAX) : null;
        if (row !== null && (picksLater || (isInRange(row) && forward.matches(row)))) rows.push(row);
      }
      if (!picksLater && rows.length > 2 * limit) rows.splice(0, pageStart(rows, limit) - 1);
    },
  });
  if ((previous ?? end.store) !== end.store)
    call.warn("The archive ends with a restore or a gap. Its changes are not listed.");
  const backward = new HistoryFilter(selection, end.store);
  const picked = rows
    .reverse()
    .filter((row) => backward.matches(row) && isInRange(row))
    .reverse();
  const start = pageStart(picked, limit);
  const Rows = picked.slice(start).reverse();
  for (const { By } of Rows) {
    const name = By?.Accessor && end.store.aclToken(By.Accessor).value?.Description;
    if (By && name) By.Name = name;
  }
  return {
    Rows,
    Begins: Begins ?? { Index: end.store.lastIndex, Time: timeOf(end.atMs) },
    Next: picked[start - 1]?.Index ?? null,
  };
}

function selectionOf(subject: Subject): HistorySelection {
  const { area, name, recurse } = subject;
  const kinds = kindsFor(subject);
  const named = area === "health" ? "health/service" : area === "catalog" ? "catalog/node" : (area as HistorySubject);
  return { of: kinds.length > 0 ? "" : named, name, recurse, kinds };
}

const isAfter = ({ Index, Time }: JournalRow, moment: Moment): boolean =>
  "index" in moment ? Index > moment.index : Date.parse(Time) > moment.atMs;

/** The position of the newest whole writes that have `limit` rows between them. The rows are oldest first. */
function pageStart(rows: readonly JournalRow[], limit: number): number {
  const index = rows.at(-limit)?.Index;
  return index === undefined ? 0 : rows.findIndex(({ Index }) => Index === index);
}

function hideValues(rows: readonly JournalRow[], range: KeyRange): void {
  for (const row of rows.filter(({ Kind, Key }) => Kind === "kv" && inRange(range, Key)))
    for (const side of ["Before", "After"] as const)
      row[side] &&= { ...without(row[side], ["Value", "Size"]), Withheld: "forgotten" };
}

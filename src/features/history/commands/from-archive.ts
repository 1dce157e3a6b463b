// `history -archive`: replays an archive, and makes the same rows as a server's journal.
import { CliError, type Invocation } from "../../../cli/command.ts";
import type { KeyRange } from "../../../state/command.ts";
import { StateStore } from "../../../state/store.ts";
import type { History, HistorySubject, JournalRow } from "../../../types/journal.ts";
import { type Moment, parseMoment } from "../../../util/moment.ts";
import { asDamage } from "../../backup/archive/format.ts";
import { replay } from "../../backup/archive/rebuild-at-moment.ts";
import { openArchive } from "../../backup/commands/archive-flags.ts";
import { HISTORY_VALUE_BYTES_MAX, HistoryFilter, type HistorySelection } from "../endpoints/search-undo-forget.ts";
import { rowOf, timeOf } from "../endpoints/journal-rows.ts";
import { forgetEvent, keptChange, without } from "../journal/kept-records.ts";
import { withoutInterimValues } from "../journal/lasting-keys.ts";
import { inRange } from "../journal/rows.ts";
import { kindsFor, type CommandSubject } from "./subject-operands.ts";

/** Reads a history from the archive that `-archive` names. */
export async function archivedHistory(call: Invocation, subject: CommandSubject, limit: number): Promise<History> {
  const [since, until] = [call.moment("since"), call.moment("until")].map((text) =>
    text === undefined ? undefined : parseMoment(text, call.io.wall()),
  );
  const { archive, timeline, claim } = await openArchive(call, call.flags.string("archive"));
  const selection = selectionOf(subject);
  const forward = new HistoryFilter(selection, new StateStore());
  // Which rows concern a service follows from its instances, which the filter traces back from the newest row. So these
  // rows are picked only after the replay.
  const picksLater = selection.of === "health/service";
  // A time stands for the last write that is not after it. If a clock went back, that is known only at the end.
  const range = { after: 0, until: 0 };
  const rows: JournalRow[] = [];
  // Rows that are after `until`, as far as is known yet. They move to `rows` if a later write is not after it.
  const beyond: JournalRow[] = [];
  let Begins: History["Begins"] | undefined;
  let previous: StateStore | undefined;
  // The replay continues past `until`, because a later entry may forget a value.
  const end = await replay(archive, {
    timeline,
    since,
    claim,
    observe({ index, atMs, command: { by, forget }, changes, store }) {
      Begins ??= { Index: index - 1, Time: timeOf(atMs) };
      if ((previous ?? store) !== store)
        call.warn(`The archive has a restore or a gap before index ${index}. Its changes are not listed.`);
      previous = store;
      if (forget !== undefined) hideValues([...rows, ...beyond], forget);
      const all = forget === undefined ? withoutInterimValues(changes).map(keptChange) : [forgetEvent(forget)];
      const kept = all.filter((each) => !!each);
      if (kept.length === 0) return;
      const isBy = (moment: Moment): boolean => ("index" in moment ? index <= moment.index : atMs <= moment.atMs);
      if (since !== undefined && isBy(since)) range.after = index;
      if (until === undefined || isBy(until)) range.until = index;
      for (const change of kept) {
        const entry = { index, atMs, by, ...change };
        const row = forward.wants(entry) ? rowOf(entry, HISTORY_VALUE_BYTES_MAX) : null;
        if (row !== null && (picksLater || forward.matches(row))) beyond.push(row);
      }
      if (range.until === index) for (const row of beyond.splice(0)) rows.push(row);
      for (const list of picksLater ? [] : [rows, beyond])
        if (list.length > 2 * limit) list.splice(0, pageStart(list, limit) - 1);
    },
  }).catch((error: unknown) => {
    const advice = 'Run "backup list". To read only what follows the damage, pass -since.';
    throw new CliError(`${asDamage(error).message}\n${advice}`, { cause: error });
  });
  const others = new Set(end.survey.runs.map(({ record }) => record.timeline));
  if (timeline === "" && others.size > 1)
    call.warn(
      `This is the history of timeline ${end.timeline}. "backup list" shows the others, and -timeline picks one.`,
    );
  if ((previous ?? end.store) !== end.store)
    call.warn("The archive ends with a restore or a gap. Its changes are not listed.");
  const backward = new HistoryFilter(selection, end.store);
  const picked = [...rows, ...beyond]
    .reverse()
    .filter((row) => backward.matches(row) && row.Index > range.after && row.Index <= range.until)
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

function selectionOf(subject: CommandSubject): HistorySelection {
  const { area, name, recurse } = subject;
  const kinds = kindsFor(subject);
  const named = area === "health" ? "health/service" : area === "catalog" ? "catalog/node" : (area as HistorySubject);
  return { of: kinds.length > 0 ? "" : named, name, recurse, kinds };
}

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

// The lines that the terminal and Markdown share. Users' text in them is safe, and never starts a line.
import { count, numbers } from "../../../causes/words.ts";
import type { PlannedChange, StackPlan } from "../types.ts";
import { differenceOf } from "./difference.ts";
import { cut, visible } from "./safe-text.ts";

/** A line, which its sign gives a colour. An inner one belongs to the change above it. */
export interface ReportLine {
  readonly sign: string;
  readonly text: string;
  readonly isInner: boolean;
}

const SIGNS = { add: "+", change: "~", delete: "-", keep: "=" } as const;
const NAME_COLUMNS = 30;
const BRIEF_CHARS_MAX = 200;
const DIFFERENCE_LINES_MAX = 40;
/** Only so many changes show what differs within them. */
export const DETAILED_MAX = 200;

/** Where to find what a report leaves out. */
export const SEE_ALL = "-format=json has everything.";

/** The classes of changes, with what a reviewer must not miss first. */
const CLASSES: readonly [one: string, many: string, has: (change: PlannedChange) => boolean][] = [
  ["record changed by hand", "records changed by hand", ({ isChangedByHand }) => isChangedByHand],
  ["deletion", "deletions", ({ action }) => action === "delete"],
  ["change with a note", "changes with notes", ({ notes }) => notes.length > 0],
  ["change", "changes", ({ action }) => action === "change"],
  ["addition", "additions", ({ action }) => action === "add"],
  ["record that stays as it is", "records that stay as they are", () => true],
];
const classOf = (change: PlannedChange): number => CLASSES.findIndex(([, , has]) => has(change));

/** It is changed by hand, is deleted, or has a note. */
export const isWeighty = (change: PlannedChange): boolean => classOf(change) < 3;

/** The changes, with those first that a reviewer must not miss. */
export const byWeight = (changes: readonly PlannedChange[]): PlannedChange[] =>
  changes.toSorted((a, b) => classOf(a) - classOf(b));

/** Such as "3 deletions" and "1 addition". */
export function countsOf(changes: readonly PlannedChange[]): string[] {
  const amounts = CLASSES.map(() => 0);
  for (const change of changes) amounts[classOf(change)]! += 1;
  return CLASSES.flatMap(([one, many], at) => (amounts[at] === 0 ? [] : count(amounts[at]!, one, many)));
}

/** A change's own line, what differs if it `isDetailed`, and its notes. */
export function linesOf(change: PlannedChange, isDetailed: boolean): ReportLine[] {
  const { kind, name, action, before, isAdopted, isChangedByHand, notes } = change;
  const { brief, lines } = isDetailed ? differenceOf(change) : { brief: "", lines: [] };
  const title = visible(kind === "config" ? name.replace("/", " ") : `${kind} ${name}`);
  const marks = [
    visible(cut(brief, BRIEF_CHARS_MAX)),
    isAdopted ? `(adopted${action === "keep" ? " as it is" : ""})` : "",
    action === "keep" && !isAdopted ? "(leaves the stack, and is not deleted)" : "",
    isChangedByHand ? `(${before === null ? "deleted" : "changed"} by hand)` : "",
  ].filter(Boolean);
  const shown = lines.slice(0, DIFFERENCE_LINES_MAX);
  if (lines.length > shown.length) shown.push(`  … ${count(lines.length - shown.length, "more line")}`);
  const text = marks.length === 0 ? title : `${title.padEnd(NAME_COLUMNS)}  ${marks.join(" ")}`;
  return [
    { sign: SIGNS[action], text, isInner: false },
    ...shown.map((line) => ({ sign: line[0]!, text: visible(line.slice(2)), isInner: true })),
    ...notes.map((note) => ({ sign: "!", text: visible(note), isInner: true })),
  ];
}

/** How many records get each treatment. An adopted record may also be changed. */
export function totalsOf({ changes }: StackPlan): Record<"Add" | "Change" | "Delete" | "Adopt" | "Release", number> {
  const totals = { Add: 0, Change: 0, Delete: 0, Adopt: 0, Release: 0 };
  for (const { action, isAdopted } of changes) {
    if (isAdopted) totals.Adopt += 1;
    if (action !== "keep") totals[({ add: "Add", change: "Change", delete: "Delete" } as const)[action]] += 1;
    else if (!isAdopted) totals.Release += 1;
  }
  return totals;
}

/** "1 to add, 2 to change, 1 to delete." */
export function summaryOf(plan: StackPlan): string {
  if (plan.changes.length === 0) return plan.stops.length > 0 ? "Nothing can be applied." : "No changes.";
  const parts = Object.entries(totalsOf(plan)).filter(([, amount], at) => at < 3 || amount > 0);
  const byHand = plan.changes.filter(({ isChangedByHand }) => isChangedByHand).length;
  const totals = parts.map(([verb, amount]) => `${numbers(amount)} to ${verb.toLowerCase()}`).join(", ");
  return `${totals}.${byHand === 0 ? "" : ` ${count(byHand, "record was", "records were")} changed by hand.`}`;
}

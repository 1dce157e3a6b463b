// A plan for a comment on a pull request. All users' text is in fenced blocks, where nothing is markup or a mention:
// https://github.github.com/gfm/#fenced-code-blocks
import { count } from "../../../causes/words.ts";
import type { PlannedChange, StackPlan } from "../types.ts";
import { byWeight, countsOf, DETAILED_MAX, type ReportLine, linesOf, SEE_ALL, summaryOf } from "./lines.ts";
import { cut, visible } from "./safe-text.ts";

/** GitHub takes 65,536 characters. The rest is for headings, fences and the words that a workflow adds. */
const ROOM_CHARS = 56_000;
const LINE_CHARS_MAX = 1000;
/** Stops and the plan's notes may each take this much, so that they leave room for deletions. */
const REMARKS_CHARS_MAX = 12_000;

const sizeOf = (lines: readonly string[]): number => lines.reduce((sum, { length }) => sum + length + 1, 0);

/** The sign comes first, which is where GitHub looks for the colour. */
const written = ({ sign, text, isInner }: ReportLine): string =>
  cut(`${sign}${isInner ? "     " : " "}${text}`, LINE_CHARS_MAX);

function fenced(language: string, lines: readonly string[]): string[] {
  if (lines.length === 0) return [];
  const text = lines.join("\n");
  const fence = "`".repeat((text.match(/`+/g) ?? []).reduce((most, { length }) => Math.max(most, length + 1), 3));
  return [`${fence}${language}\n${text}\n${fence}`];
}

function firstRemarks(sign: string, remarks: readonly string[]): string[] {
  const lines: string[] = [];
  let room = REMARKS_CHARS_MAX;
  for (const remark of remarks) {
    const line = written({ sign, text: visible(remark), isInner: false });
    if ((room -= line.length + 1) < 0) break;
    lines.push(line);
  }
  return lines;
}

/**
 * Fits the changes into `room` characters. It first lists them by name, and then shows what differs in the room that is
 * left. `bare` counts the listed changes whose content was left out.
 */
function fitted(ranked: readonly PlannedChange[], room: number): { shown: Map<PlannedChange, string[]>; bare: number } {
  const shown = new Map<PlannedChange, string[]>();
  for (const change of ranked) {
    const lines = linesOf(change, false).map(written);
    if (sizeOf(lines) > room) break;
    room -= sizeOf(lines);
    shown.set(change, lines);
  }
  let tried = 0;
  let bare = 0;
  for (const [change, short] of shown) {
    if (change.after === null || change.action === "keep") continue;
    const lines = ++tried > DETAILED_MAX ? null : linesOf(change, true).map(written);
    if (lines === null || sizeOf(lines) - sizeOf(short) > room) bare += 1;
    else {
      room -= sizeOf(lines) - sizeOf(short);
      shown.set(change, lines);
    }
  }
  return { shown, bare };
}

/** The report, without a final line break. */
export function markdownReport(plan: StackPlan): string {
  const { stack, env, datacenter, changes } = plan;
  const title = cut(visible(`# stack ${stack}${env && `, environment ${env}`}, datacenter ${datacenter}`), 300);
  const stops = firstRemarks("-", plan.stops);
  const notes = firstRemarks("!", plan.notes);
  const { shown, bare } = fitted(byWeight(changes), ROOM_CHARS - sizeOf(stops) - sizeOf(notes));
  const leftOut = [
    ...(plan.stops.length > stops.length ? [count(plan.stops.length - stops.length, "stop")] : []),
    ...countsOf(changes.filter((change) => !shown.has(change))),
    ...(plan.notes.length > notes.length ? [count(plan.notes.length - notes.length, "note")] : []),
    ...(bare > 0 ? [`the content of ${count(bare, "listed record")}`] : []),
  ];
  return [
    `### ${summaryOf(plan)}`,
    ...(stops.length > 0 ? ["**`apply` would stop:**", ...fenced("diff", stops)] : []),
    ...(leftOut.length > 0 ? [`**Left out of this comment: ${leftOut.join(", ")}.** ${SEE_ALL}`] : []),
    ...fenced("diff", [title, ...changes.flatMap((change) => shown.get(change) ?? []), ...notes]),
  ].join("\n\n");
}

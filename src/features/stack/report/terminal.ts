// A plan for a terminal or a log. The summary and the stops come last, where the eye ends.
import type { StackPlan } from "../types.ts";
import { byWeight, countsOf, DETAILED_MAX, isWeighty, type ReportLine, linesOf, SEE_ALL, summaryOf } from "./lines.ts";
import { visible } from "./safe-text.ts";

/** The most ordinary changes that are listed. Deletions, changes by hand and changes with notes are always listed. */
const LISTED_MAX = 1000;
/** SGR parameters of ECMA-48. */
const COLOURS: Readonly<Record<string, string>> = { "+": "32", "-": "31", "~": "33", "=": "36", "!": "1;35", " ": "2" };

/** The report, without a final line break. */
export function terminalReport(plan: StackPlan, colour: boolean): string {
  const paint = (code: string, text: string): string => (colour ? `\u001b[${code}m${text}\u001b[0m` : text);
  const written = ({ sign, text, isInner }: ReportLine): string =>
    (isInner ? "    " : "") + paint(COLOURS[sign]!, `${sign} ${text}`);
  const ranked = byWeight(plan.changes);
  const detailed = new Set(ranked.filter(({ after }) => after !== null).slice(0, DETAILED_MAX));
  const leftOut = new Set(ranked.filter((change) => !isWeighty(change)).slice(LISTED_MAX));
  const listed = plan.changes.filter((change) => !leftOut.has(change));
  const isBare = listed.some((change) => change.after !== null && change.action !== "keep" && !detailed.has(change));
  const omissions = [
    leftOut.size > 0 && `Not listed: ${countsOf([...leftOut]).join(", ")}.`,
    isBare && `Only ${DETAILED_MAX} records show their content.`,
  ].filter(Boolean);
  return [
    ...listed.flatMap((change) => linesOf(change, detailed.has(change)).map(written)),
    ...(omissions.length > 0 ? [`${omissions.join(" ")} ${SEE_ALL}`] : []),
    ...plan.notes.map((note) => written({ sign: "!", text: visible(note), isInner: false })),
    paint("1", summaryOf(plan)),
    ...plan.stops.map((stop) => paint("1;31", `Stop: ${visible(stop)}`)),
  ].join("\n");
}

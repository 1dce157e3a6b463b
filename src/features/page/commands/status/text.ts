// Prints the report of `status` as lines. A name or a check's output must not be able to fake a line of the report. So
// names stay on their line, and each line of an output begins with "|".
import { count, duration, firstLine, numbers, someOf } from "../../../../causes/words.ts";
import { printableCell } from "../../../../cli/escape-control-characters.ts";
import { columns } from "../../../../cli/table.ts";
import type { InstanceReport, ProblemReport, StatusReport } from "./report.ts";

const PROBLEMS_MAX = 10;
const ROWS_MAX = 30;
const DETAILS_MAX = 4;
const OUTPUT_LINES_MAX = 10;
const WIDTH_MIN = 30;
/** One long name must not push the other columns of every row away. */
const NAME_CHARS_MAX = 64;

/** Where the text goes. */
export interface Layout {
  /** Infinity for a pipe. */
  readonly width: number;
  /** Long lists are cut, so that the problems do not scroll away. */
  readonly isShort: boolean;
  readonly nowMs: number;
}

/** The lines, without line breaks. */
export function linesOf({ Headline, Notes, Problems, Services, Instances }: StatusReport, given: Layout): string[] {
  const layout = { ...given, width: Math.max(WIDTH_MIN, given.width) };
  const blocks = [
    [...wrapped(Headline, 0, layout, 0), ...Notes.flatMap((note) => wrapped(note, 0, layout, 0))],
    list(Problems, PROBLEMS_MAX, "problem", layout, (some) => some.flatMap((each) => problemLines(each, layout))),
    Instances
      ? list(Instances, ROWS_MAX, "instance", layout, (some) => some.flatMap((each) => instanceLines(each, layout)))
      : list(Services, ROWS_MAX, "service", layout, (some) => serviceTable(some, layout)),
  ];
  return blocks.filter((lines) => lines.length > 0).flatMap((lines, at) => (at === 0 ? lines : ["", ...lines]));
}

/** The worst come first, so a cut drops the least urgent. */
function list<T>(
  all: readonly T[],
  most: number,
  what: string,
  layout: Layout,
  print: (some: readonly T[]) => string[],
  indent = 0,
): string[] {
  if (all.length === 0) return [];
  if (!layout.isShort || all.length <= most) return print(all);
  const rest = `${count(all.length - most, `more ${what}`)}: add -all.`;
  return [...print(all.slice(0, most)), ...wrapped(rest, indent, layout)];
}

/** Breaks at spaces. A word that is too long stays whole, so that it can be copied. */
function wrapped(text: string, indent: number, { width }: Layout, hanging = 4): string[] {
  const [first, ...words] = printableCell(text).split(" ");
  const lines = [" ".repeat(indent) + first];
  for (const word of words)
    if (lines.at(-1)!.length + word.length < width) lines[lines.length - 1] += ` ${word}`;
    else lines.push(" ".repeat(indent + hanging) + word);
  return lines;
}

const cut = (line: string, width: number): string => (line.length > width ? `${line.slice(0, width - 3)}...` : line);

function outputLines(output: string, indent: number, layout: Layout): string[] {
  const marked = (line: string): string[] => {
    const text = printableCell(line.replaceAll("\t", "  "));
    const room = Math.min(layout.width - indent - 2, text.length);
    return Array.from(
      { length: Math.ceil(text.length / room) },
      (_, at) => `${" ".repeat(indent)}| ${text.slice(at * room, (at + 1) * room)}`,
    );
  };
  const lines = output.split(/\r?\n/).flatMap((line) => (line.trim() ? marked(line) : []));
  return list(lines, OUTPUT_LINES_MAX, "line", layout, (some) => [...some], indent);
}

const age = (since: string | null, { nowMs }: Layout): string =>
  since === null ? "" : ` (for ${duration(nowMs - Date.parse(since))})`;

function problemLines(problem: ProblemReport, layout: Layout): string[] {
  const { Kind, Status, Summary, Since, Output, Reasons, Hints, Instances } = problem;
  const brief = (output: string, indent: number): string[] => outputLines(firstLine(output), indent, layout);
  const names = Kind === "service" ? someOf(Instances.map(({ ID, Node }) => `${ID} on ${Node}`)) : "";
  const reasonLines = (some: Readonly<typeof Reasons>): string[] =>
    some.flatMap((reason) => [...wrapped(reason.Text, 2, layout), ...brief(reason.Output, 4)]);
  return [
    ...wrapped(`${Status.toUpperCase()} ${Summary}${age(Since, layout)}`, 0, layout),
    ...(Reasons.length > 0
      ? list(Reasons, DETAILS_MAX, "reason", layout, reasonLines, 2)
      : [...(names ? wrapped(names, 2, layout) : []), ...brief(Output, 4)]),
    ...list(Hints, DETAILS_MAX, "hint", layout, (some) => some.flatMap((hint) => wrapped(hint, 2, layout)), 2),
  ];
}

function serviceTable(services: Readonly<StatusReport["Services"]>, { width }: Layout): string[] {
  const rows = services.map(({ Name, Status, Passing, Instances, Remark }) => [
    // A terminal keeps room for the status and the count.
    width < Infinity ? cut(Name, Math.min(NAME_CHARS_MAX, Math.max(12, width - 24))) : Name,
    Status,
    `${numbers(Passing)}/${numbers(Instances)}`,
    Remark,
  ]);
  return columns([["Service", "Status", "Passing", "Tags"], ...rows])
    .split("\n")
    .map((line) => cut(line, width));
}

function instanceLines({ ID, Node, Address, Tags, Status, Checks }: InstanceReport, layout: Layout): string[] {
  const tags = Tags.length > 0 ? `, tags ${Tags.join(" ")}` : "";
  return [
    ...wrapped(`${ID} on ${Node}: ${Status}, ${Address}${tags}`, 0, layout),
    ...(Checks.length === 0 ? ["  It has no checks."] : []),
    ...Checks.flatMap((check) => [
      ...wrapped(`${check.Status}: ${check.Name}${age(check.Since, layout)}`, 2, layout),
      ...outputLines(check.Status === "maintenance" ? check.Notes : check.Output, 4, layout),
    ]),
  ];
}

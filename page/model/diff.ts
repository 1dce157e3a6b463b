// Compares and merges texts by lines.
import { diff3Merge, diffComm, diffIndices } from "node-diff3";

export interface DiffLine {
  readonly sign: "-" | "+" | " ";
  readonly text: string;
}

/** Comparing takes quadratic time or worse, so a longer changed stretch counts as replaced. */
const LINES_MAX = 1500;

const linesOf = (text: string): string[] => (text === "" ? [] : text.split("\n"));

/** Separates the lines that all texts begin and end with from the rest. */
function trim(...texts: string[]): { head: string[]; tail: string[]; middles: string[][]; isLong: boolean } {
  const all = texts.map(linesOf);
  const first = all[0]!;
  const shortest = Math.min(...all.map(({ length }) => length));
  let head = 0;
  let tail = 0;
  while (head < shortest && all.every((lines) => lines[head] === first[head])) head++;
  while (head + tail < shortest && all.every((lines) => lines.at(-1 - tail) === first.at(-1 - tail))) tail++;
  const middles = all.map((lines) => lines.slice(head, lines.length - tail));
  return {
    head: first.slice(0, head),
    tail: first.slice(first.length - tail),
    middles,
    isLong: middles.some(({ length }) => length > LINES_MAX),
  };
}

/** The changed lines, with `context` unchanged lines around each change. */
export function diffLines(before: string, after: string, context = 0): DiffLine[] {
  const {
    head,
    tail,
    middles: [old = [], fresh = []],
    isLong,
  } = trim(before, after);
  const signed = (sign: DiffLine["sign"], lines: string[] = []): DiffLine[] => lines.map((text) => ({ sign, text }));
  const parts = isLong ? [{ common: [], buffer1: old, buffer2: fresh }] : diffComm(old, fresh);
  const middle = parts.flatMap((part) => [
    ...signed(" ", part.common),
    ...signed("-", part.buffer1),
    ...signed("+", part.buffer2),
  ]);
  const all = [...signed(" ", head), ...middle, ...signed(" ", tail)];
  return all.filter((_, at) => all.slice(Math.max(0, at - context), at + context + 1).some(({ sign }) => sign !== " "));
}

/** A replaced line counts once. */
export const changedLines = (lines: readonly DiffLine[]): number =>
  Math.max(...["-", "+"].map((wanted) => lines.filter(({ sign }) => sign === wanted).length));

/** The number of the first line that differs. */
export const firstChangedLine = (before: string, after: string): number => trim(before, after).head.length + 1;

/** Lines that merged, or the three versions of lines that both sides changed. */
export type MergePart = string[] | { readonly base: string[]; readonly mine: string[]; readonly theirs: string[] };

export function mergeLines(baseText: string, myText: string, theirText: string): MergePart[] {
  const {
    head,
    tail,
    middles: [base = [], mine = [], theirs = []],
    isLong,
  } = trim(baseText, myText, theirText);
  if (isLong) return [head, { base, mine, theirs }, tail];
  const parts = diff3Merge(mine, base, theirs, { excludeFalseConflicts: true });
  return [
    head,
    ...parts.map(({ ok = [], conflict }) =>
      conflict ? { base: conflict.o, mine: conflict.a, theirs: conflict.b } : ok,
    ),
    tail,
  ];
}

/** Both sides' changes of a conflict, if they only lie next to each other. Null if they share a line. */
export function bothOf({ base, mine, theirs }: Exclude<MergePart, string[]>): string[] | null {
  if ([base, mine, theirs].some(({ length }) => length > LINES_MAX)) return null;
  const hunks = [theirs, mine]
    .flatMap((side) => diffIndices(base, side))
    .sort((a, b) => a.buffer1[0] - b.buffer1[0] || a.buffer1[1] - b.buffer1[1]);
  const lines: string[] = [];
  let at = 0;
  for (const { buffer1, buffer2Content } of hunks) {
    const [start, length] = buffer1;
    if (start < at) return null;
    lines.push(...base.slice(at, start), ...buffer2Content);
    at = start + length;
  }
  return [...lines, ...base.slice(at)];
}

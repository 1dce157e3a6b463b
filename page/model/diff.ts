// Compares and merges texts by lines.
import { diff3Merge, diffIndices } from "node-diff3";
import { compareLines, type DiffLine, splitCommonEnds } from "../../src/util/line-diff.ts";

/** Merging takes quadratic time or worse, so a longer changed stretch counts as one conflict. */
const LINES_MAX = 1500;

const linesOf = (text: string): string[] => (text === "" ? [] : text.split("\n"));

const trim = (...texts: string[]): ReturnType<typeof splitCommonEnds> => splitCommonEnds(...texts.map(linesOf));

/** The changed lines, with `context` unchanged lines around each change. */
export function diffLines(before: string, after: string, context = 0): DiffLine[] {
  const all = compareLines(linesOf(before), linesOf(after));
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
  } = trim(baseText, myText, theirText);
  if ([base, mine, theirs].some(({ length }) => length > LINES_MAX)) return [head, { base, mine, theirs }, tail];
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
  /** The lines that replace the base just before `at`. */
  let added: string[] = [];
  let last = "";
  for (const { buffer1, buffer2Content } of hunks) {
    const [start, length] = buffer1;
    const hunk = JSON.stringify([buffer1, buffer2Content]);
    if (hunk === last) continue;
    last = hunk;
    if (start < at) return null;
    // Two changes touch only if they are from different sides.
    if (start === at) added = joined(added, buffer2Content);
    else {
      lines.push(...added, ...base.slice(at, start));
      added = buffer2Content;
    }
    at = start + length;
  }
  return [...lines, ...added, ...base.slice(at)];
}

/**
 * What two people added at one place, with a line that both added only once. Two different blocks keep all their
 * lines, because each needs its own closing brace, or its own `port: 80`.
 */
function joined(first: string[], second: string[]): string[] {
  const [short, long] = first.length < second.length ? [first, second] : [second, first];
  if (`\n${long.join("\n")}\n`.includes(`\n${short.join("\n")}\n`)) return long;
  const all = [...first, ...second];
  const indents = new Set(all.filter((line) => line.trim()).map((line) => line.search(/\S/)));
  const hasBlocks = indents.size > 1 || all.some((line) => /^\s*[[\]{}<]|[[{:]\s*$/.test(line));
  return hasBlocks ? all : [...first, ...second.filter((line) => !first.includes(line))];
}

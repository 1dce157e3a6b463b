// Turns values and records into lines of text, and compares them.
import { text } from "../../../util/bytes.ts";
import { stringifyJson } from "../../../util/json.ts";

/** Beyond this many pairs of lines, the differing part is shown as replaced. */
const PAIRS_MAX = 4_000_000;
const BOOKKEEPING = new Set(["CreateIndex", "ModifyIndex", "Hash"]);

/** The lines of a value, or null if it is not text. */
export function valueLines(value: Uint8Array): string[] | null {
  const decoded = text(value);
  return decoded.includes("\ufffd") || value.includes(0) ? null : decoded.split("\n");
}

/** One line for each field that is not empty, such as `Meta.zone: "a"`. */
export function recordLines(record: object, path = ""): string[] {
  return Object.entries(record).flatMap(([name, value]: [string, unknown]) => {
    if ((path === "" && BOOKKEEPING.has(name)) || (value ?? "") === "") return [];
    const isPlainList = Array.isArray(value) && value.length > 0 && typeof value[0] !== "object";
    if (typeof value === "object" && !isPlainList) return recordLines(value as object, `${path}${name}.`);
    return [`${path}${name}: ${stringifyJson(value, false)}`];
  });
}

/** The removed lines with "- " and the added ones with "+ ", by their longest common subsequence. */
export const changedLines = (before: readonly string[], after: readonly string[]): string[] =>
  alignedLines(before, after).filter((line) => !line.startsWith(" "));

/** Like `changedLines`, but the common lines are there too, after two spaces. */
export function alignedLines(before: readonly string[], after: readonly string[]): string[] {
  const [start, end] = commonEnds(before, after);
  const kept = (from: number, to?: number): string[] => before.slice(from, to).map((line) => `  ${line}`);
  const middle = aligned(before.slice(start, before.length - end), after.slice(start, after.length - end));
  return [...kept(0, start), ...middle, ...kept(before.length - end)];
}

function aligned(old: readonly string[], next: readonly string[]): string[] {
  if (old.length * next.length > PAIRS_MAX)
    return [...old.map((line) => `- ${line}`), ...next.map((line) => `+ ${line}`)];
  const width = next.length + 1;
  const lengths = new Uint16Array((old.length + 1) * width);
  const common = (i: number, j: number): number => lengths[i * width + j]!;
  for (let i = old.length - 1; i >= 0; i--)
    for (let j = next.length - 1; j >= 0; j--)
      lengths[i * width + j] =
        old[i] === next[j] ? common(i + 1, j + 1) + 1 : Math.max(common(i + 1, j), common(i, j + 1));
  const lines: string[] = [];
  for (let i = 0, j = 0; i < old.length || j < next.length;) {
    if (old[i] === next[j]) {
      lines.push(`  ${old[i++]}`);
      j++;
    } else if (j === next.length || (i < old.length && common(i + 1, j) >= common(i, j + 1)))
      lines.push(`- ${old[i++]}`);
    else lines.push(`+ ${next[j++]}`);
  }
  return lines;
}

/** How many items two lists share at their start, and how many more at their end. */
function commonEnds(a: readonly string[], b: readonly string[]): [start: number, end: number] {
  const most = Math.min(a.length, b.length);
  let start = 0;
  let end = 0;
  while (start < most && a[start] === b[start]) start++;
  while (start + end < most && a.at(-1 - end) === b.at(-1 - end)) end++;
  return [start, end];
}

/** Cuts a text to one short line. */
export function clipped(whole: string, charsMax = 60): string {
  const line = whole.replaceAll(/\s+/g, " ").trim();
  return line.length > charsMax ? `${line.slice(0, charsMax - 1)}…` : line;
}

/** A difference in a few words, such as `"max": 128 → 32`. Empty if there is none. */
export function shortChange(before: readonly string[], after: readonly string[]): string {
  const lines = changedLines(before, after);
  if (lines.length <= 1) return clipped(lines[0] ?? "");
  const added = lines.filter((line) => line.startsWith("+")).length;
  if (lines.length > 2 || added !== 1) return `+${added} -${lines.length - added} lines`;
  const words = (sign: string): string[] =>
    lines
      .find((line) => line.startsWith(sign))!
      .slice(2)
      .split(/([\s,:={}]+)/);
  const old = words("-");
  const next = words("+");
  const [start, end] = commonEnds(old, next);
  const part = (list: string[], from: number): string =>
    clipped(list.slice(from, list.length - end).join(""), 40) || '""';
  return `${part(old, Math.max(0, start - 2))} → ${part(next, start)}`;
}

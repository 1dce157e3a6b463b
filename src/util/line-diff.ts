// Compares lists of lines, for the commands and the web UI.
import { diffComm } from "node-diff3";

/** A line that was removed, added or kept. */
export interface DiffLine {
  readonly sign: "-" | "+" | " ";
  readonly text: string;
}

/** Comparing takes quadratic time or worse, so beyond this many pairs of lines the stretch counts as replaced. */
const PAIRS_MAX = 4_000_000;

/** Separates the lines that all lists begin and end with from the rest. */
export function splitCommonEnds(...lists: (readonly string[])[]): {
  head: string[];
  tail: string[];
  middles: string[][];
} {
  const first = lists[0]!;
  const shortest = Math.min(...lists.map(({ length }) => length));
  let head = 0;
  let tail = 0;
  while (head < shortest && lists.every((lines) => lines[head] === first[head])) head++;
  while (head + tail < shortest && lists.every((lines) => lines.at(-1 - tail) === first.at(-1 - tail))) tail++;
  const middles = lists.map((lines) => lines.slice(head, lines.length - tail));
  return { head: first.slice(0, head), tail: first.slice(first.length - tail), middles };
}

/** Every line of both lists, by their longest common subsequence. */
export function compareLines(before: readonly string[], after: readonly string[]): DiffLine[] {
  const { head, tail, middles } = splitCommonEnds(before, after);
  const [old = [], fresh = []] = middles;
  const isLong = old.length * fresh.length > PAIRS_MAX;
  const parts = isLong ? [{ common: [], buffer1: old, buffer2: fresh }] : diffComm(old, fresh);
  const signed = (sign: DiffLine["sign"], lines: string[] = []): DiffLine[] => lines.map((text) => ({ sign, text }));
  const middle = parts.flatMap((part) => [
    ...signed(" ", part.common),
    ...signed("-", part.buffer1),
    ...signed("+", part.buffer2),
  ]);
  return [...signed(" ", head), ...middle, ...signed(" ", tail)];
}

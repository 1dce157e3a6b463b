// Turns values and records into lines of text, and compares them.
import { text } from "../../../util/bytes.ts";
import { stringifyJson } from "../../../util/json.ts";
import { compareLines, splitCommonEnds } from "../../../util/line-diff.ts";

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
export const alignedLines = (before: readonly string[], after: readonly string[]): string[] =>
  compareLines(before, after).map((line) => `${line.sign} ${line.text}`);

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
  const { head, middles } = splitCommonEnds(words("-"), words("+"));
  const [old = [], next = []] = middles;
  if (old.length + next.length === 0) return `moved ${clipped(head.join(""), 40)}`;
  const part = (list: string[]): string => clipped(list.join(""), 40) || '""';
  return `${part([...head.slice(-2), ...old])} → ${part(next)}`;
}

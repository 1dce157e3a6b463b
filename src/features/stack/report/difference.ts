// What differs within one record: by fields in JSON, by lines in texts, and by size in anything else.
import { count } from "../../../causes/words.ts";
import { sameData } from "../../../state/deep-equal.ts";
import type { KeyFields } from "../../../types/key-fields.ts";
import { isUtf8, text } from "../../../util/bytes.ts";
import { isObject } from "../../../util/is-object.ts";
import { JsonError, parseJson } from "../../../util/json.ts";
import { alignedLines } from "../../history/commands/text-diff.ts";
import { valueOfKey } from "../secrets.ts";
import type { RecordBody, PlannedChange } from "../types.ts";
import { cut } from "./safe-text.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "shown as removed" }>;

/** `brief` stands beside the record's name. Each of `lines` starts with "-", "+", "~" or a space, and then a space. */
export interface RecordDifference {
  readonly brief: string;
  readonly lines: readonly string[];
}

const BRIEF_CHARS_MAX = 36;
const VALUE_CHARS_MAX = 100;
const CONTEXT_LINES = 2;
/** How much is shown before the first character that differs in two long texts. */
const LEAD_CHARS = 20;

/** It contains users' text as it is. */
export function differenceOf(change: PlannedChange): RecordDifference {
  const { kind, action, before, after, isSecret, isBeforeHidden: isHidden } = change;
  if (action === "keep" || after === null) return { brief: "", lines: [] };
  if (isSecret) return { brief: "secret, not shown", lines: [] };
  if (kind === "key") {
    const { brief: shown, lines } = valueDifference(before && !isHidden ? valueOfKey(before) : null, valueOfKey(after));
    const brief = isHidden ? `${sizeOf(valueOfKey(before!))}, not shown → ${shown}`.trimEnd() : shown;
    const flags = fieldLines("Flags", before?.["Flags"] ?? 0, after["Flags"] ?? 0);
    return { brief, lines: [...lines, ...flags, ...fieldLines("ExpiresAt", before?.["ExpiresAt"], undefined)] };
  }
  const hidden = kind === "policy" ? ["Rules"] : kind === "config" ? ["Kind", "Name"] : [];
  const rest = (body: RecordBody): RecordBody =>
    Object.fromEntries(Object.entries(body).filter(([key]) => !hidden.includes(key)));
  const splits = before === null ? splitsOf(after) : "";
  if (splits !== "") hidden.push("Splits");
  const fields = before === null ? newFields("", rest(after)) : fieldLines("", rest(before), rest(after));
  const rules = kind === "policy" ? textLines(String(before?.["Rules"] ?? ""), String(after["Rules"] ?? "")) : [];
  return { brief: splits, lines: [...fields, ...rules] };
}

const textOf = (bytes: Uint8Array): string | null => (isUtf8(bytes) && !bytes.includes(0) ? text(bytes) : null);
const sizeOf = (bytes: Uint8Array): string =>
  `${count(bytes.length, "byte")} of ${textOf(bytes) === null ? "binary data" : "text"}`;

function valueDifference(before: Uint8Array | null, after: Uint8Array): RecordDifference {
  if (sameData(before, after)) return { brief: "", lines: [] };
  const old = before === null ? "" : textOf(before);
  const next = textOf(after);
  const sides = before === null ? [after] : [before, after];
  if (old === null || next === null || (before !== null && old === next))
    return { brief: sides.map(sizeOf).join(" → "), lines: [] };
  const texts = before === null ? [next] : [old, next];
  if (texts.every((each) => each.length <= (2 * BRIEF_CHARS_MAX) / texts.length && !each.includes("\n")))
    return {
      brief: texts.map((each) => (each === "" || each !== each.trim() ? `"${each}"` : each)).join(" → "),
      lines: [],
    };
  const [from, to] = before === null ? [] : [structureOf(old), structureOf(next)];
  const fields = from && to ? fieldLines("", from, to) : [];
  // JSON that differs only in its layout is compared as text.
  return { brief: "", lines: fields.length > 0 ? fields : textLines(old, next) };
}

function structureOf(value: string): object | null {
  try {
    return /^\s*[[{]/.test(value) ? (parseJson(value) as object) : null;
  } catch (error) {
    if (error instanceof JsonError) return null;
    throw error;
  }
}

/** "v1 90%, v2 10%", if that is all that a few splits say. */
function splitsOf({ Kind, Name, Splits }: RecordBody): string {
  if (Kind !== "service-splitter" || !Array.isArray(Splits) || Splits.length > 4) return "";
  const parts = (Splits as RecordBody[]).map(({ Weight = 0, Service, ServiceSubset, ...rest }) => {
    const target = [Service === Name ? "" : Service, ServiceSubset].filter(Boolean).join(" ") || Name;
    return newFields("", rest).length > 0 ? "" : `${target} ${Weight}%`;
  });
  return parts.includes("") ? "" : parts.join(", ");
}

/** JSON on one line, with exact integers. */
function json(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(json).join(", ")}]`;
  if (!isObject(value)) return typeof value === "bigint" ? String(value) : (JSON.stringify(value) ?? "null");
  return `{${Object.entries(value)
    .map(([key, each]) => `${JSON.stringify(key)}: ${json(each)}`)
    .join(", ")}}`;
}

const below = (path: string, key: string): string =>
  /^[\w-]+$/.test(key) ? `${path}${path && "."}${key}` : `${path}[${cut(JSON.stringify(key), VALUE_CHARS_MAX)}]`;

/** A value on one line if it fits, and otherwise its parts. */
function wholeLines(sign: string, path: string, value: unknown): string[] {
  const line = json(value);
  if (line.length <= VALUE_CHARS_MAX || typeof value !== "object" || value === null)
    return [`${sign} ${path}: ${cut(line, VALUE_CHARS_MAX)}`];
  return Object.entries(value).flatMap(([key, each]) =>
    wholeLines(sign, Array.isArray(value) ? `${path}[${key}]` : below(path, key), each),
  );
}

/** A new record's fields, without the empty ones that a server fills in. */
const newFields = (path: string, body: RecordBody): string[] =>
  Object.entries(body).flatMap(([key, value]) =>
    ["null", '""', "{}", "[]"].includes(json(value)) ? [] : wholeLines("+", below(path, key), value),
  );

function fieldLines(path: string, before: unknown, after: unknown): string[] {
  if (before === after) return [];
  if (before === undefined) return wholeLines("+", path, after);
  if (after === undefined) return wholeLines("-", path, before);
  if (isObject(before) && isObject(after)) {
    const old = new Map(Object.entries(before));
    const next = new Map(Object.entries(after));
    const keys = new Set([...old.keys(), ...next.keys()]);
    return [...keys].flatMap((key) => fieldLines(below(path, key), old.get(key), next.get(key)));
  }
  if (Array.isArray(before) && Array.isArray(after)) return itemLines(path, before, after);
  return [`~ ${path}${path && ": "}${apart(json(before), json(after)).join(" → ")}`];
}

/** An item that is put into a list does not make all later ones differ. */
function itemLines(path: string, before: readonly unknown[], after: readonly unknown[]): string[] {
  if (before.length === after.length)
    return before.flatMap((item, at) => fieldLines(`${path}[${at}]`, item, after[at]));
  let old = -1;
  let next = -1;
  return alignedLines(before.map(json), after.map(json)).flatMap(([sign]) => {
    if (sign !== "+") old += 1;
    if (sign !== "-") next += 1;
    if (sign === "-") return wholeLines(sign, `${path}[${old}]`, before[old]);
    return sign === "+" ? wholeLines(sign, `${path}[${next}]`, after[next]) : [];
  });
}

/** Cuts two texts so that their first difference shows. */
function apart(a: string, b: string): string[] {
  let same = 0;
  while (same < a.length && a[same] === b[same]) same++;
  const isFar = Math.max(a.length, b.length) > VALUE_CHARS_MAX && same > 2 * LEAD_CHARS;
  return [a, b].map((each) => cut(isFar ? `…${each.slice(same - LEAD_CHARS)}` : each, VALUE_CHARS_MAX));
}

function textLines(before: string, after: string): string[] {
  // A final line break shows only if it is what differs.
  const isEnded = [before, after].every((each) => each === "" || each.endsWith("\n"));
  const linesOf = (whole: string): string[] =>
    whole === "" ? [] : whole.split("\n").slice(0, isEnded ? -1 : undefined);
  const all = alignedLines(linesOf(before), linesOf(after));
  const lines: string[] = [];
  let last = -1;
  for (let at = 0; at < all.length; at++) {
    const near = all.slice(Math.max(0, at - CONTEXT_LINES), at + CONTEXT_LINES + 1);
    if (near.every((line) => line.startsWith(" "))) continue;
    if (last >= 0 && last < at - 1) lines.push("  …");
    const line = all[at]!;
    if (line.startsWith("-") && all[at + 1]?.startsWith("+")) {
      const [old, next] = apart(line.slice(2), all[++at]!.slice(2));
      lines.push(`- ${old}`, `+ ${next}`);
    } else lines.push(cut(line, VALUE_CHARS_MAX + 2));
    last = at;
  }
  return lines;
}

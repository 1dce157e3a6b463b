// Streams one large value as JSON, in parts. Where memory is short, the value and its whole JSON text may not both fit.
// `long-list.ts` cuts a list between its rows. This file cuts any value, at any depth, and refuses one whose encoding
// cannot be cut.
import { turnsOf } from "../host/long-work-turns.ts";
import { gzipChunks } from "../server/snapshots/gzip-chunks.ts";
import { OperationalError } from "../types/error.ts";
import { utf8 } from "../util/bytes.ts";
import type { Work } from "../util/interruptible-work.ts";
import { stringifyJson } from "../util/json.ts";
import { cacheSize, heapBytes } from "../util/memory-budget.ts";
import { acceptsGzip } from "./gzip.ts";
import { asIs, type Encoding } from "./json-encoding.ts";
import { type ListRequest, nextPiece, type Text } from "./long-list.ts";
import { jsonReply, readable, type Reply } from "./reply.ts";

/** A part up to this size is encoded at once. */
const PART_BYTES = 32 * 1024;
/** This much is encoded in about 10 ms. */
const HUGE_BYTES = 2 * 1024 * 1024;
const ROW_CHARS = 256;
const FIELD_BYTES = 24;
const INDENT = "    ";
const REFUSAL =
  "The answer is too large for the datacenter's memory. Ask for less, for example with ?filter, or delete what is no longer needed.";

const hasParts = (value: unknown): value is object =>
  typeof value === "object" && value !== null && !(value instanceof Uint8Array);

/** What is left of `room` after the value. It stops once that is negative. A function is a part of unknown size. */
function roomAfter(value: unknown, room: number): number {
  if (typeof value === "function") return -1;
  if (!hasParts(value)) return room - heapBytes(value);
  for (const part of Array.isArray(value) || value instanceof Map ? value : Object.values(value))
    if ((room = roomAfter(part, room - FIELD_BYTES)) < 0) break;
  return room;
}

/** The lists in which no row is large. Many readers share one answer, and it is measured once. */
const ordinary = new WeakSet<object>();

function exceeds(max: number | undefined, value: unknown, rows: readonly unknown[] | null): boolean {
  if (max === undefined) return false;
  return rows === null ? roomAfter(value, max) < 0 : rows.some((row) => roomAfter(row, max) < 0);
}

/** True if the value must be sent in parts. With `rows`, true if one of them must. */
export function isTooLarge({ agent }: ListRequest, value: unknown, rows: readonly unknown[] | null = null): boolean {
  const max = cacheSize(agent.timers.memory, "answers");
  if (max === undefined || (rows !== null && ordinary.has(rows))) return false;
  if (exceeds(max, value, rows)) return true;
  if (rows !== null) ordinary.add(rows);
  return false;
}

const huge = new WeakMap<object, boolean>();

/** True if encoding the value at once would take too long, however much memory there is. */
export function isHuge(value: unknown): boolean {
  if (!hasParts(value)) return false;
  if (!huge.has(value)) huge.set(value, roomAfter(value, HUGE_BYTES) < 0);
  return huge.get(value)!;
}

/** Like `asIs`, for a value that can be huge without having many rows. */
export const asIsInParts = (pretty: boolean): Encoding<unknown> => ({ ...asIs(pretty), isHuge });

/** @throws OperationalError `refused` if the value, or one of its `rows`, cannot be encoded at once. */
export function requireRoom(asked: ListRequest, value: unknown, rows: readonly unknown[] | null): void {
  if (isTooLarge(asked, value, rows) && exceeds(asked.agent.timers.memory!.cacheBytes, value, rows))
    throw new OperationalError("refused", REFUSAL, { status: 507 });
}

const isWork = (value: unknown): value is Work<unknown> =>
  typeof (value as Partial<Work<unknown>> | null | undefined)?.next === "function";

function* silently(work: Work<unknown>): Generator<Text, unknown> {
  let step = work.next();
  for (; step.done !== true; step = work.next()) yield ["", step.value];
  return step.value;
}

/**
 * The value's JSON in parts. A function stands for its result, which may be work that is yet to be done.
 * @param line what starts a line at this depth, or "" for compact JSON.
 */
export function* jsonTexts(given: unknown, line = ""): Generator<Text> {
  const result: unknown = typeof given === "function" ? given() : given;
  const value = isWork(result) ? yield* silently(result) : result;
  if (!hasParts(value) || roomAfter(value, PART_BYTES) >= 0) {
    const text = stringifyJson(value ?? null, line !== "");
    return yield [line === "" ? text : text.replaceAll("\n", line), 1 + text.length / ROW_CHARS];
  }
  const isList = Array.isArray(value);
  const inner = line && line + INDENT;
  let before = isList ? "[" : "{";
  for (const [key, part] of isList ? value.entries() : Object.entries(value)) {
    if (!isList && part === undefined) continue;
    yield [before + inner + (isList ? "" : `${stringifyJson(key)}:${line && " "}`), 0];
    yield* jsonTexts(part, inner);
    before = ",";
  }
  yield [(before === "," ? line : before) + (isList ? "]" : "}"), 0];
}

/** A JSON reply that is encoded as fast as its reader takes it. */
export function inParts(
  { agent, token, query, request, pretty }: ListRequest & { readonly pretty: boolean },
  value: unknown,
  headers: readonly string[],
  status = 200,
): Reply {
  async function* pieces(): AsyncGenerator<Uint8Array> {
    for (const parts = jsonTexts(value, pretty ? "\n" : ""); ;) {
      const piece = await turnsOf(agent.timers).run(nextPiece(parts), { token, name: "encoding a large value" });
      if (piece.length === 0) break;
      yield piece;
    }
    if (query.has("pretty")) yield utf8("\n");
  }
  if (!acceptsGzip(request)) return { ...jsonReply("", headers, status), body: readable(pieces()) };
  return { ...jsonReply("", [...headers, "Content-Encoding", "gzip"], status), body: readable(gzipChunks(pieces())) };
}

// Estimates how large an answer is. Caches use that to stay within their memory, and long lists to know when to pause.
//
// There are two units. A *row* is one ordinary record, of about 1 KiB: a key with a value of 9 KiB is worth ten rows.
// A cache counts in *weight*, where 1 is a small answer with its encodings, or 16 KiB.
//
// Each unit has a quick estimate, which looks only at the fields that are usually large. It also has a measured one,
// which visits every field. That is slower, and is for hosts that are short of memory.
import { heapBytes } from "../../util/memory-budget.ts";

/** Bytes per unit of weight. This allows for each answer also being cached as text. */
export const BYTES_AN_ANSWER: number = 16 * 1024;
/** The approximate size of a record, excluding a KV value. */
const RECORD_BYTES = 1024;

/** The parts that make a record larger: a key's value, or a node's instances, each of which usually has a check. */
interface Sized {
  readonly Value?: ArrayLike<unknown>;
  readonly Services?: ArrayLike<unknown>;
  /** The key in a transaction's result, and in a watch's change. */
  readonly KV?: Sized;
  readonly Entry?: Sized;
}

function bytesOf(record: unknown): number {
  const sized = record as Sized | null | undefined;
  return (
    RECORD_BYTES * (1 + (sized?.Services?.length ?? 0)) + ((sized?.KV ?? sized?.Entry ?? sized)?.Value?.length ?? 0)
  );
}

/** How many rows a record is worth, by the quick estimate. At least 1. */
export const rowWorth = (record: unknown): number => bytesOf(record) / RECORD_BYTES;

/** Like `rowWorth`, but it looks at every field. In the heap, a record takes about twice the size of its text. */
export const measuredWorth = (record: unknown): number =>
  Math.max(rowWorth(record), heapBytes(record) / (2 * RECORD_BYTES));

/** The weight of an answer, by the quick estimate. At least 1. */
export function answerWeight(value: unknown): number {
  if (value instanceof Map) return weightOfRows(value.size);
  if (!Array.isArray(value)) return 1 + bytesOf(value) / BYTES_AN_ANSWER;
  let bytes = 0;
  for (const record of value) bytes += bytesOf(record);
  return 1 + bytes / BYTES_AN_ANSWER;
}

/** A long list is measured by this many of its rows. */
const SAMPLE_ROWS = 64;

/**
 * The bytes of an answer from another agent. A server's own answer only points to the rows of its store, but this one
 * has copies of them, so every field counts.
 */
export function copyBytes(value: unknown): number {
  if (!Array.isArray(value) || value.length <= SAMPLE_ROWS) return heapBytes(value);
  const stride = value.length / SAMPLE_ROWS;
  return stride * heapBytes(Array.from({ length: SAMPLE_ROWS }, (_, at): unknown => value[Math.floor(at * stride)]));
}

/** A cached answer is held as records, as text and as the bytes of a reply. */
const COPIES = 4;

/** Like `answerWeight`, but it looks at every field. That is slower, and right for large records too. */
export const measuredWeight = (value: unknown): number => 1 / 4 + (COPIES * heapBytes(value)) / BYTES_AN_ANSWER;

/** The weight of an answer with this many ordinary rows. */
export const weightOfRows = (rows: number): number => 1 + (rows * RECORD_BYTES) / BYTES_AN_ANSWER;

/**
 * Takes rows from a position on, until they are worth `max` ordinary ones. A row with a large value is worth several.
 * @returns where they end, which is after at least one row, and what they are worth
 */
export function rowsWorth(
  rows: readonly unknown[],
  from: number,
  max: number,
  worthOf: (row: unknown) => number = rowWorth,
): { end: number; worth: number } {
  let end = from;
  let worth = 0;
  while (end < rows.length && worth < max) worth += worthOf(rows[end++]);
  return { end, worth };
}

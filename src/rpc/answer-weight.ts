// Estimates the memory use of an answer, so that caches can limit their size.

/** Bytes per unit of weight. This allows for each answer also being cached as text. */
const BYTES_AN_ANSWER = 16 * 1024;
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

/** How many ordinary rows a record is worth. */
export const rowWorth = (record: unknown): number => bytesOf(record) / RECORD_BYTES;

/** The weight of an answer: its size in units of one small answer. At least 1. */
export function answerWeight(value: unknown): number {
  if (value instanceof Map) return weightOfRows(value.size);
  if (!Array.isArray(value)) return 1 + bytesOf(value) / BYTES_AN_ANSWER;
  let bytes = 0;
  for (const record of value) bytes += bytesOf(record);
  return 1 + bytes / BYTES_AN_ANSWER;
}

/** The weight of an answer with this many ordinary rows. */
export const weightOfRows = (rows: number): number => 1 + (rows * RECORD_BYTES) / BYTES_AN_ANSWER;

/**
 * Takes rows from a position on, until they are worth `max` ordinary ones. A row with a large value is worth several.
 * @returns where they end, which is after at least one row, and what they are worth
 */
export function rowsWorth(rows: readonly unknown[], from: number, max: number): { end: number; worth: number } {
  let [end, worth] = [from, 0];
  while (end < rows.length && worth < max) worth += rowWorth(rows[end++]);
  return { end, worth };
}

// Estimates the size of config entries and their parts. Limits on an answer, and work that pauses for other requests,
// can then count bytes and not only items.

/** The limit on an answer that can be far larger than its entries, such as a chain: subsets times failover targets. */
export const ANSWER_MIB_MAX = 32;

/** A number, a flag, or the punctuation around a value. */
const VALUE_CHARS = 4;
/** A smaller part is measured again, which is cheaper than remembering it. */
const REMEMBERED_CHARS = 1024;

const sizes = new WeakMap<object, number>();

/** About how long plain data is as JSON. The data must never change, because a large part is measured only once. */
export function textSize(value: unknown): number {
  if (typeof value === "string") return VALUE_CHARS + value.length;
  if (typeof value !== "object" || value === null) return VALUE_CHARS;
  let size = sizes.get(value);
  if (size !== undefined) return size;
  size = VALUE_CHARS;
  if (Array.isArray(value)) for (const item of value) size += textSize(item);
  else for (const key in value) size += key.length + textSize((value as Record<string, unknown>)[key]);
  if (size >= REMEMBERED_CHARS) sizes.set(value, size);
  return size;
}

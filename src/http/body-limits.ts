// The limits on a JSON body. Three bytes, `{},`, can decode into a record with dozens of fields, so a limit on bytes
// does not bound the work. Items are counted before any decoder runs, and so before rights are known.
import { OperationalError } from "../types/error.ts";

/** Records of 32 bytes fill a body of the default size before they reach this number. */
const ITEMS_MAX = 16_384;
/** The default size limit for a JSON body. */
export const BODY_BYTES_MAX: number = 512 * 1024;

/**
 * @param body the parsed body, and `bytes` its size.
 * @throws OperationalError `payload-too-large`
 */
export function checkItems(body: unknown, bytes: number): void {
  // An item and its comma take at least two bytes.
  if (bytes > 2 * ITEMS_MAX && listedObjects(body) > ITEMS_MAX) throw tooMany("objects in all its lists");
}

/** Counts the objects in all lists. A null counts too, because it decodes into a whole record. */
function listedObjects(value: unknown): number {
  if (typeof value !== "object" || value === null) return 0;
  const isList = Array.isArray(value);
  const items: unknown[] = isList ? value : Object.values(value);
  if (items.length > ITEMS_MAX) throw tooMany("items in one list or map");
  let count = 0;
  for (const item of items) if (typeof item === "object") count += Number(isList) + listedObjects(item);
  return count;
}

const tooMany = (what: string): OperationalError =>
  new OperationalError("payload-too-large", `Request body has more than ${ITEMS_MAX} ${what}: send fewer`);

/** The longest name of a host. */
const NODE_CHARS_MAX = 255;

/**
 * Whether a decoded request holds more than this many bytes. What a route repeats for each record does not count again:
 * the names of fields, and the node of a check.
 */
export function isLargerThan(request: unknown, bytesMax: number): boolean {
  const names = new Set<string>();
  let left = bytesMax;
  const count = (value: unknown): void => {
    if (typeof value === "string" || value instanceof Uint8Array) left -= value.length;
    else if (Array.isArray(value)) {
      left -= 2 * value.length;
      if (left >= 0) for (const item of value) count(item);
    } else if (typeof value === "object")
      for (const name in value) {
        if (left < 0) return;
        const field = (value as Record<string, unknown>)[name];
        if (!names.has(name)) left -= name.length;
        names.add(name);
        if (name !== "Node" || typeof field !== "string" || field.length > NODE_CHARS_MAX) count(field);
      }
  };
  count(request);
  return left < 0;
}

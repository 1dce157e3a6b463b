// JSON with exact uint64s (bigints above 2^53) and bytes as base64. This is a tenth the size of util/json.ts, which
// must also reproduce Go's syntax errors. The client parses only agent output and has to stay small.
import { systemClock } from "./clock.ts";

/** @throws SyntaxError */
export function parseJson(text: string): unknown {
  if (!/\d{16}/.test(text)) return JSON.parse(text);
  // Node 20 and older browsers do not expose a number's source text, so long integers are parsed as prefixed strings.
  // The prefix is random, to avoid collisions with user strings.
  const mark = `${systemClock.random()}`;
  const marked = text.replace(/"[^"\\]*(\\.[^"\\]*)*"|[-+.\deE]+/g, (token) =>
    /^-?\d+$/.test(token) && !Number.isSafeInteger(+token) ? `"${mark}${token}"` : token,
  );
  return JSON.parse(marked, (_, value: unknown) =>
    typeof value === "string" && value.startsWith(mark) ? BigInt(value.slice(mark.length)) : value,
  );
}

/** Bigints are written as numbers between `quote`s, bytes as base64 strings; undefined fields are left out. */
export function stringifyJson(value: unknown, quote: "" | '"' = ""): string {
  // Generated at the first bigint. Most values have none and skip the second pass.
  let mark = "";
  const text = JSON.stringify(value, function write(this: Record<string, unknown>, name: string, given: unknown) {
    // Read the original field, because `given` has already been through `toJSON`.
    const field = this[name] as { toJSON?: unknown } | bigint | null;
    if (isBytes(field)) return encodeBase64(field);
    if (typeof field === "bigint") return (mark ||= `${systemClock.random()}`) + field;
    return field?.toJSON === toJSON ? field : given;
  });
  return mark ? text.replace(RegExp(`"${mark}(.*?)"`, "g"), `${quote}$1${quote}`) : (text ?? "null");
}

/** `instanceof` would miss the bytes of another realm, such as those of `TextEncoder` under jsdom. */
export function isBytes(value: unknown): value is Uint8Array {
  return (value as Uint8Array | undefined)?.[Symbol.toStringTag] === "Uint8Array";
}

/** Makes `JSON.stringify` work on an object that may hold bigints (as decimal strings) and bytes (as base64). */
export function serializable<T extends object>(value: T): T {
  return Object.defineProperty(value, "toJSON", { value: toJSON });
}

function toJSON(this: object): unknown {
  return JSON.parse(stringifyJson({ ...this }, '"'));
}

/** Standard base64, padded. */
export function encodeBase64(bytes: Uint8Array): string {
  let binary = "";
  for (const byte of bytes) binary += String.fromCharCode(byte);
  return btoa(binary);
}

/** @throws DOMException when the text is not base64. */
export function decodeBase64(text: string): Uint8Array<ArrayBuffer> {
  const binary = atob(text);
  const bytes = new Uint8Array(binary.length);
  for (let at = 0; at < binary.length; at++) bytes[at] = binary.charCodeAt(at);
  return bytes;
}

/** Whether two values have the same JSON. Rows that two lists share are not looked at. */
export function isSameJson(one: unknown, other: unknown): boolean {
  if (one === other) return true;
  if (!Array.isArray(one) || !Array.isArray(other)) return stringifyJson(one) === stringifyJson(other);
  return one.length === other.length && one.every((row, at) => isSameJson(row, other[at]));
}

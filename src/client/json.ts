// JSON with exact uint64s (bigints above 2^53) and bytes as base64. This is a tenth the size of util/json.ts, which
// must also reproduce Go's syntax errors. The client parses only agent output and has to stay small.

/** @throws SyntaxError */
export function parseJson(text: string): unknown {
  // A reviver is slow, and few replies need it.
  if (!/\d{16}/.test(text)) return JSON.parse(text);
  return JSON.parse(text, (_, value: unknown, { source = "" }) =>
    typeof value === "number" && !Number.isSafeInteger(value) && /^-?\d+$/.test(source) ? BigInt(source) : value,
  );
}

/** Bigints are written as numbers between `quote`s, bytes as base64 strings; undefined fields are left out. */
export function stringifyJson(value: unknown, quote: "" | '"' = ""): string {
  const text = JSON.stringify(value, function write(this: Record<string, unknown>, name: string, given: unknown) {
    // Read the original field, because `given` has already been through `toJSON`.
    const field = this[name] as { toJSON?: unknown } | bigint | null;
    if (isBytes(field)) return field.toBase64();
    if (typeof field === "bigint") return JSON.rawJSON(quote + field + quote);
    return field?.toJSON === toJSON ? field : given;
  });
  return text ?? "null";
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

/** Whether two values have the same JSON. Rows that two lists share are not looked at. */
export function isSameJson(one: unknown, other: unknown): boolean {
  if (one === other) return true;
  if (!Array.isArray(one) || !Array.isArray(other)) return stringifyJson(one) === stringifyJson(other);
  return one.length === other.length && one.every((row, at) => isSameJson(row, other[at]));
}

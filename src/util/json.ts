// JSON compatible with Go's encoding/json. Integers above 2^53 are exact (bigint), bytes are base64, output escapes
// `<`, `>` and `&`, and errors use Go's wording. The engine's native JSON is used wherever possible.
//
// Parsed objects are ordinary objects in which every key, even `__proto__`, is an own property. Never test them with
// `in`. Use Object.keys, or util/decode-json, whose user-keyed maps inherit nothing.

import { finish, type Work } from "./interruptible-work.ts";

const DEPTH_MAX = 64;
const INT64_MIN = -(2n ** 63n);
const UINT64_MAX = 2n ** 64n - 1n;
/** An escape that may be a lone surrogate. The engine preserves those; Go and UTF-8 turn them into U+FFFD. */
const surrogateEscape = /\\u[dD][89a-fA-F]/;

/** An exponent that may overflow to infinity, which could only be written back as null. */
const hugeExponent = /[:[,\s]-?\d[\d.]*[eE]\+?\d{3}/;

/** The input is malformed, is nested deeper than 64 levels, or has a number that overflows a double. */
export class JsonError extends Error {
  override readonly name: string = "JsonError";
  /** True if the input ends early. Go's stream decoder then reports `EOF` or `unexpected EOF`. */
  readonly truncated: boolean;
  constructor(message: string, truncated: boolean) {
    super(message);
    this.truncated = truncated;
  }
}

/** True if the text is well-formed JSON. */
export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** @throws JsonError with the message of Go's `json.Unmarshal`. */
export function parseJson(text: string): unknown {
  return parse(text, false);
}

/**
 * Parses a body like Go's `json.Decoder`, which Consul uses for most requests. Anything after the first value is
 * ignored. Truncated input fails with `unexpected EOF`, and empty input with `EOF`.
 * @throws JsonError
 */
export function parseJsonBody(text: string): unknown {
  return parse(text, true);
}

/** Like `parseJsonBody`, in steps of `size` values. Only our own JSON may pass a larger `depthMax`. */
export const parseJsonBodyInSteps = (text: string, size: number, depthMax: number = DEPTH_MAX): Work<unknown> =>
  new JsonParser(text, true, depthMax).whole(size);

function parse(text: string, stream: boolean): unknown {
  if (!mayBeDeep(text) && !/\d{16}/.test(text) && !hugeExponent.test(text) && !surrogateEscape.test(text)) {
    try {
      return JSON.parse(text);
    } catch {
      // Fall through to our parser for Go's error message.
    }
  }
  return finish(new JsonParser(text, stream, DEPTH_MAX).whole(Infinity));
}

/** True if nesting exceeds DEPTH_MAX. A cheap count of opening brackets rules out most input first. */
function mayBeDeep(text: string): boolean {
  let opened = 0;
  for (const bracket of ["[", "{"]) {
    for (let at = text.indexOf(bracket); at >= 0; at = text.indexOf(bracket, at + 1)) {
      opened += 1;
      if (opened > DEPTH_MAX) return isDeep(text);
    }
  }
  return false;
}

/** Checks the nesting depth outside strings, without validating the text. */
function isDeep(text: string): boolean {
  let depth = 0;
  let inString = false;
  for (let at = 0; at < text.length; at += 1) {
    const code = text.charCodeAt(at);
    if (inString) {
      if (code === 0x5c) at += 1;
      else if (code === 0x22) inString = false;
    } else if (code === 0x22) inString = true;
    else if (code === 0x5b || code === 0x7b) {
      depth += 1;
      if (depth > DEPTH_MAX) return true;
    } else if (code === 0x5d || code === 0x7d) depth -= 1;
  }
  return false;
}

const numberForm = /(-?(?:0|[1-9]\d*))(\.\d+)?([eE][+-]?\d+)?/y;

/** V8 copies a part of a string that is shorter than this. A longer part would keep the whole text in memory. */
const COPIED_CHARS = 13;

interface Open {
  readonly value: unknown[] | Record<string, unknown>;
  /** The key of the next value, or null in a list. */
  key: string | null;
}

class JsonParser {
  readonly #text: string;
  readonly #stream: boolean;
  readonly #depthMax: number;
  #at = 0;
  /** The lists and objects that have begun and not ended. */
  readonly #open: Open[] = [];
  #result: unknown;

  constructor(text: string, stream: boolean, depthMax: number) {
    this.#text = text;
    this.#stream = stream;
    this.#depthMax = depthMax;
  }

  *whole(stepSize: number): Work<unknown> {
    const first = this.#skipSpace();
    if (this.#stream && first === undefined) throw new JsonError("EOF", true);
    while (!this.#advance(stepSize)) yield stepSize;
    if (!this.#stream && this.#skipSpace() !== undefined) throw this.#unexpected("after top-level value");
    return this.#result;
  }

  /** Reads up to `count` values. Returns true once the outermost value has ended. */
  #advance(count: number): boolean {
    for (let read = 0; read < count; read += 1) {
      const char = this.#skipSpace();
      if (char !== "{" && char !== "[") {
        if (this.#add(this.#scalar(char))) return true;
        continue;
      }
      if (this.#open.length === this.#depthMax) throw new JsonError("exceeded max depth", false);
      this.#at += 1;
      const isList = char === "[";
      const value = isList ? [] : {};
      if (this.#skipSpace() !== (isList ? "]" : "}")) this.#open.push({ value, key: isList ? null : this.#key() });
      else {
        this.#at += 1;
        if (this.#add(value)) return true;
      }
    }
    return false;
  }

  /** Puts a value in its place, and closes the lists and objects that end after it. True if none is left. */
  #add(value: unknown): boolean {
    for (let open = this.#open.at(-1); open !== undefined; open = this.#open.at(-1)) {
      const { key } = open;
      if (key === null) (open.value as unknown[]).push(value);
      else if (key !== "__proto__") (open.value as Record<string, unknown>)[key] = value;
      else Object.defineProperty(open.value, key, { value, writable: true, enumerable: true, configurable: true });
      const char = this.#skipSpace();
      if (char !== "," && char !== (key === null ? "]" : "}"))
        throw this.#unexpected(key === null ? "after array element" : "after object key:value pair");
      this.#at += 1;
      if (char === ",") {
        if (key !== null) open.key = this.#key();
        return false;
      }
      value = this.#open.pop()!.value;
    }
    this.#result = value;
    return true;
  }

  #scalar(char: string | undefined): unknown {
    if (char === '"') return this.#string();
    if (char === "t") return this.#literal("true", true);
    if (char === "f") return this.#literal("false", false);
    if (char === "n") return this.#literal("null", null);
    if (char === "-" || (char !== undefined && char >= "0" && char <= "9")) return this.#number();
    throw this.#unexpected("looking for beginning of value");
  }

  #key(): string {
    if (this.#skipSpace() !== '"') throw this.#unexpected("looking for beginning of object key string");
    const key = this.#string();
    if (this.#skipSpace() !== ":") throw this.#unexpected("after object key");
    this.#at += 1;
    return key;
  }

  #string(): string {
    const start = this.#at;
    this.#at += 1;
    for (let isPlain = true; ;) {
      const code = this.#text.charCodeAt(this.#at);
      if (code === 0x22) {
        this.#at += 1;
        if (isPlain && this.#at - start - 2 < COPIED_CHARS) return this.#text.slice(start + 1, this.#at - 1);
        // The literal is valid, so let the engine decode its escapes.
        return (JSON.parse(this.#text.slice(start, this.#at)) as string).toWellFormed();
      }
      // The code is NaN at the end of the text.
      if (!(code >= 0x20)) throw this.#unexpected("in string literal");
      this.#at += 1;
      if (code === 0x5c || code >= 0xd800) isPlain = false;
      if (code === 0x5c) this.#escape();
    }
  }

  #escape(): void {
    const char = this.#text[this.#at];
    if (char === undefined || !'"\\/bfnrtu'.includes(char)) throw this.#unexpected("in string escape code");
    this.#at += 1;
    if (char !== "u") return;
    for (const end = this.#at + 4; this.#at < end; this.#at += 1) {
      if (!/[0-9a-fA-F]/.test(this.#text[this.#at] ?? ""))
        throw this.#unexpected("in \\u hexadecimal character escape");
    }
  }

  #number(): number | bigint {
    numberForm.lastIndex = this.#at;
    const found = numberForm.exec(this.#text);
    if (found === null) {
      this.#at += 1;
      throw this.#unexpected("in numeric literal");
    }
    this.#at = numberForm.lastIndex;
    const [whole, , fraction, exponent] = found;
    const char = this.#text[this.#at];
    if (char === "." && fraction === undefined && exponent === undefined) {
      this.#at += 1;
      throw this.#unexpected("after decimal point in numeric literal");
    }
    if ((char === "e" || char === "E") && exponent === undefined) {
      this.#at += 1;
      if (this.#text[this.#at] === "+" || this.#text[this.#at] === "-") this.#at += 1;
      throw this.#unexpected("in exponent of numeric literal");
    }
    const value = Number(whole);
    if (!Number.isFinite(value))
      throw new JsonError(`json: cannot unmarshal number ${shortened(whole)} into value of type float64`, false);
    if (fraction !== undefined || exponent !== undefined) return value;
    // No 64-bit integer has more digits; reading millions of them exactly would only cost time.
    if (Number.isSafeInteger(value) || whole.length > 20) return value;
    const exact = BigInt(whole);
    // Beyond 64 bits use a float, as Go does: our storage and wire formats cannot hold larger integers.
    return exact >= INT64_MIN && exact <= UINT64_MAX ? exact : value;
  }

  #literal<T>(word: string, value: T): T {
    for (let i = 1; i < word.length; i += 1) {
      this.#at += 1;
      if (this.#text[this.#at] !== word[i]) {
        throw this.#unexpected(`in literal ${word} (expecting ${quoteChar(word.charCodeAt(i))})`);
      }
    }
    this.#at += 1;
    return value;
  }

  /** Skips white space and returns the next character without consuming it, or undefined at the end. */
  #skipSpace(): string | undefined {
    for (;;) {
      const char = this.#text[this.#at];
      if (char !== " " && char !== "\n" && char !== "\t" && char !== "\r") return char;
      this.#at += 1;
    }
  }

  #unexpected(where: string): JsonError {
    const code = this.#text.codePointAt(this.#at);
    if (code === undefined) {
      return new JsonError(this.#stream ? "unexpected EOF" : "unexpected end of JSON input", true);
    }
    return new JsonError(`invalid character ${quoteChar(firstByte(code))} ${where}`, false);
  }
}

const shortened = (number: string): string => (number.length > 32 ? `${number.slice(0, 32)}...` : number);

/** Go's errors show only the first UTF-8 byte of a non-ASCII character. */
function firstByte(code: number): number {
  if (code < 0x80) return code;
  if (code < 0x800) return 0xc0 | (code >> 6);
  if (code < 0x10000) return 0xe0 | (code >> 12);
  return 0xf0 | (code >> 18);
}

const namedEscapes = new Map([
  [0x07, "\\a"],
  [0x08, "\\b"],
  [0x09, "\\t"],
  [0x0a, "\\n"],
  [0x0b, "\\v"],
  [0x0c, "\\f"],
  [0x0d, "\\r"],
  [0x27, "\\'"],
  [0x5c, "\\\\"],
]);

function quoteChar(byte: number): string {
  const named = namedEscapes.get(byte);
  if (named !== undefined) return `'${named}'`;
  if (byte < 0x20 || byte === 0x7f) return `'\\x${byte.toString(16).padStart(2, "0")}'`;
  return `'${String.fromCharCode(byte)}'`;
}

/**
 * Serialises plain data. Bigints become bare numbers, byte arrays become base64 strings, and undefined fields are
 * omitted. There is no trailing newline.
 * @param pretty indents by four spaces, for `?pretty`.
 */
export function stringifyJson(value: unknown, pretty = false): string {
  return withEscapes(isOrdinary(value) ? writeNatively(value, pretty) : write(value, pretty, "\n"));
}

/** Like `stringifyJson`, for data that holds no byte arrays. It saves a walk over the data. */
export function stringifyWithoutBytes(value: unknown, pretty = false): string {
  try {
    return withEscapes(writeNatively(value, pretty));
  } catch {
    // The engine refuses bigints, which are rare.
    return stringifyJson(value, pretty);
  }
}

const writeNatively = (value: unknown, pretty: boolean): string =>
  JSON.stringify(value, undefined, pretty ? 4 : undefined) ?? "null";

const withEscapes = (json: string): string => (needsEscape.test(json) ? json.replace(escaped, escapeOf) : json);

const needsEscape = /[<>&\u2028\u2029]/;
const escaped = /[<>&\u2028\u2029]/g;

/** The `\u` escape of a character. It is valid only inside a string. */
export function escapeOf(char: string): string {
  return `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

/** True if the value has no bigints or byte arrays, so JSON.stringify can handle it. */
function isOrdinary(value: unknown): boolean {
  if (typeof value === "bigint") return false;
  if (typeof value !== "object" || value === null) return true;
  if (Array.isArray(value)) {
    for (const item of value) if (!isOrdinary(item)) return false;
    return true;
  }
  if (value instanceof Uint8Array) return false;
  const object = value as Record<string, unknown>;
  for (const key in object) {
    const field = object[key];
    if (typeof field === "object" ? field !== null && !isOrdinary(field) : typeof field === "bigint") return false;
  }
  return true;
}

/** @param line the line break and indent of the level that holds the value. */
function write(value: unknown, pretty: boolean, line: string): string {
  if (typeof value === "bigint") return value.toString();
  if (typeof value !== "object" || value === null) return JSON.stringify(value) ?? "null";
  if (value instanceof Uint8Array) return `"${value.toBase64()}"`;
  const inner = pretty ? `${line}    ` : "";
  let written = "";
  if (Array.isArray(value)) {
    for (const item of value) written += `${written === "" ? "" : ","}${inner}${write(item, pretty, inner)}`;
    return written === "" ? "[]" : `[${written}${pretty ? line : ""}]`;
  }
  const colon = pretty ? ": " : ":";
  for (const key of Object.keys(value)) {
    const field = (value as Record<string, unknown>)[key];
    if (field === undefined) continue;
    written += `${written === "" ? "" : ","}${inner}${JSON.stringify(key)}${colon}${write(field, pretty, inner)}`;
  }
  return written === "" ? "{}" : `{${written}${pretty ? line : ""}}`;
}

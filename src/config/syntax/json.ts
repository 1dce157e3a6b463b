// Parses JSON (RFC 8259) configuration files. Unlike JSON.parse, it reports error positions, refuses repeated blocks
// and keeps integers above 2^53 exact. API requests use util/json.ts instead.
import { quote } from "../../util/quote.ts";
import {
  ConfigSyntaxError,
  depthMax,
  type Members,
  type TextPosition,
  PositionCounter,
  type Positions,
  type RawDocument,
  type RawObject,
  type RawValue,
  usualCause,
} from "./raw-value.ts";

const number = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const literals: ReadonlyMap<string, RawValue> = new Map<string, RawValue>([
  ["true", true],
  ["false", false],
  ["null", null],
]);

/**
 * Parses a document whose root is an object.
 * @param members collects every key. As in HCL's dialect of JSON, repeated keys and trailing commas are then allowed.
 * @throws ConfigSyntaxError with line and column.
 */
export function parseJson(source: string, members?: Members): RawDocument {
  return new ConfigJsonParser(source, members).document();
}

/** Parses a document with any value at its root. @throws ConfigSyntaxError */
export function parseAnyJson(source: string): RawValue {
  return new ConfigJsonParser(source, undefined).whole();
}

class ConfigJsonParser {
  readonly #source: string;
  readonly #positions: Positions = new WeakMap();
  readonly #counter: PositionCounter;
  readonly #members: Members | undefined;
  #at = 0;

  constructor(source: string, members: Members | undefined) {
    this.#members = members;
    this.#source = source;
    this.#counter = new PositionCounter(source);
  }

  document(): RawDocument {
    if (this.#peek() !== "{") throw this.#unexpected("'{'");
    return { root: this.whole() as RawObject, positions: this.#positions };
  }

  whole(): RawValue {
    const root = this.#value(0);
    if (this.#peek() !== "") throw this.#unexpected("the end of the text");
    return root;
  }

  /** Skips white space and returns the next character without consuming it, or "" at the end. */
  #peek(): string {
    for (;;) {
      const character = this.#source[this.#at];
      if (character === undefined) return "";
      if (character !== " " && character !== "\n" && character !== "\t" && character !== "\r") return character;
      this.#at += 1;
    }
  }

  #value(depth: number): RawValue {
    const character = this.#peek();
    if (character === "{") return this.#object(depth + 1);
    if (character === "[") return this.#list(depth + 1);
    if (character === '"') return this.#string();
    number.lastIndex = this.#at;
    const found = number.exec(this.#source);
    if (found !== null) {
      const value = Number(found[0]);
      if (!Number.isFinite(value)) throw this.#error(this.#at, "number out of range");
      this.#at += found[0].length;
      if (/[.eE]/.test(found[0]) || Number.isSafeInteger(value)) return value;
      const exact = BigInt(found[0]);
      // Beyond 64 bits use a float, as in requests: stored free-form data cannot hold larger integers.
      return BigInt.asIntN(64, exact) === exact || BigInt.asUintN(64, exact) === exact ? exact : value;
    }
    for (const [word, value] of literals) {
      if (!this.#source.startsWith(word, this.#at)) continue;
      this.#at += word.length;
      return value;
    }
    throw this.#unexpected("a value");
  }

  #object(depth: number): RawObject {
    const start = this.#counter.position(this.#at);
    this.#enter(depth);
    const object: RawObject = Object.create(null);
    const positions = new Map<string, TextPosition>([["", start]]);
    this.#positions.set(object, positions);
    if (this.#peek() === "}") {
      this.#at += 1;
      return object;
    }
    for (;;) {
      if (this.#peek() !== '"') throw this.#unexpected("a key in double quotes");
      const start = this.#at;
      const key = this.#string();
      // For a repeated key the last value wins, as in Consul. But if the earlier one is a block or a list, such as a
      // service, it would be lost silently, so that is an error.
      if (this.#members === undefined && object[key] && typeof object[key] === "object")
        throw this.#error(start, `duplicate key ${quote(key)}`);
      positions.set(key, this.#counter.position(start));
      if (this.#peek() !== ":") throw this.#unexpected("':'");
      this.#at += 1;
      object[key] = this.#value(depth);
      this.#members?.add(object, key, object[key]);
      if (!this.#comma("}")) return object;
    }
  }

  #list(depth: number): RawValue[] {
    this.#enter(depth);
    const items: RawValue[] = [];
    if (this.#peek() === "]") {
      this.#at += 1;
      return items;
    }
    for (;;) {
      items.push(this.#value(depth));
      if (!this.#comma("]")) return items;
    }
  }

  #enter(depth: number): void {
    if (depth > depthMax) throw this.#error(this.#at, `nested deeper than ${depthMax}`);
    this.#at += 1;
  }

  /** True after a comma, false after `closing`. */
  #comma(closing: "}" | "]"): boolean {
    const character = this.#peek();
    if (character !== "," && character !== closing) throw this.#unexpected(`',' or '${closing}'`);
    const at = this.#at++;
    const isTrailing = character === "," && this.#peek() === closing;
    if (isTrailing && this.#members === undefined) throw this.#error(at, `JSON allows no comma before '${closing}'`);
    if (isTrailing) this.#at += 1;
    return character === "," && !isTrailing;
  }

  #string(): string {
    const start = this.#at;
    let at = start + 1;
    for (;;) {
      const code = this.#source.charCodeAt(at);
      if (Number.isNaN(code)) throw this.#error(start, "string not terminated");
      if (code < 0x20) throw this.#error(at, "control character in a string");
      at += 1;
      if (code === 0x22) break;
      if (code === 0x5c) at += 1;
    }
    this.#at = at;
    try {
      return (JSON.parse(this.#source.slice(start, at)) as string).toWellFormed();
    } catch {
      throw this.#error(start, "invalid escape in a string");
    }
  }

  #error(at: number, reason: string, isAtEnd: boolean = false): ConfigSyntaxError {
    return new ConfigSyntaxError(this.#counter.position(at), reason, isAtEnd);
  }

  #unexpected(wanted: string): ConfigSyntaxError {
    const character = this.#peek();
    if (character === "/" || character === "#") return this.#error(this.#at, "JSON allows no comments");
    const got = character === "" ? "the end of the text" : quote(character);
    return this.#error(this.#at, `expected ${wanted}, got ${got}${usualCause(character)}`, character === "");
  }
}

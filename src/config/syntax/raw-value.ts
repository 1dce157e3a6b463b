// The untyped tree that the HCL and JSON parsers produce. HCL1 cannot tell a single `check { }` from a list of one, so
// objects under a key form a `BlockList`. Code that knows the key's type asks for one object (`soleBlock`), a list
// (`blocksOf`) or plain data (`plain`).

/** A line and a column, both from 1; columns count Unicode characters. */
export interface TextPosition {
  line: number;
  column: number;
}

/** A parsed value. Integers past 2^53 are bigints. */
export type RawValue = null | boolean | number | bigint | string | readonly RawValue[] | BlockList | RawObject;

/** An object without a prototype, since its keys come from users. */
export interface RawObject {
  [key: string]: RawValue;
}

/** The objects under one HCL key, in order. Each was written as `key { }` or `key = { }`. */
export class BlockList {
  readonly items: RawObject[] = [];
}

/** The source position of each object's keys, in order. The key "" holds the position of the object itself. */
export type Positions = WeakMap<object, Map<string, TextPosition>>;

/** Every key and value of each object in source order, with the repeated keys that the object itself cannot hold. */
export class Members {
  readonly #lists = new WeakMap<RawObject, [key: string, value: RawValue][]>();

  add(object: RawObject, key: string, value: RawValue): void {
    this.#lists.getOrInsert(object, []).push([key, value]);
    object[key] = value;
  }

  of(object: RawObject): readonly [key: string, value: RawValue][] {
    return this.#lists.get(object) ?? Object.entries(object);
  }
}

/** A parsed document. */
export interface RawDocument {
  root: RawObject;
  positions: Positions;
}

/** A syntax error. As in HCL, the message begins with the position: `At 3:14: ...`. */
export class ConfigSyntaxError extends Error {
  override readonly name: string = "ConfigSyntaxError";
  readonly position: TextPosition;
  /** True if the text ended where more was expected. */
  readonly isAtEnd: boolean;
  constructor(position: TextPosition, reason: string, isAtEnd: boolean = false) {
    super(`At ${position.line}:${position.column}: ${reason}`);
    this.position = position;
    this.isAtEnd = isAtEnd;
  }
}

/** Names the usual cause of an unexpected character, or returns "". */
export function usualCause(character: string): string {
  if (/['\u2018-\u201e]/.test(character)) return ': use straight double quotes (")';
  return /[\s\p{Cf}]/u.test(character) ? ": delete this invisible character" : "";
}

/** Converts offsets to lines and columns. It resumes from the last offset, so a forward scan is linear. */
export class PositionCounter {
  readonly #source: string;
  #at = 0;
  #line = 1;
  #column = 1;

  constructor(source: string) {
    this.#source = source;
  }

  /** The position of the UTF-16 unit `at`. */
  position(at: number): TextPosition {
    if (at < this.#at) {
      this.#at = 0;
      this.#line = 1;
      this.#column = 1;
    }
    for (; this.#at < at; this.#at += 1) {
      const code = this.#source.charCodeAt(this.#at);
      if (code === 0x0a) {
        this.#line += 1;
        this.#column = 1;
      } else if (code < 0xdc00 || code > 0xdfff) {
        // The second half of a surrogate pair does not count as a character.
        this.#column += 1;
      }
    }
    return { line: this.#line, column: this.#column };
  }
}

/** The maximum nesting depth of objects and lists. */
export const depthMax = 64;

/** True for an object, not for a list or a `BlockList`. */
export function isRawObject(value: unknown): value is RawObject {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof BlockList);
}

/** Returns the objects in a block list, a single object or a list of objects. Null for any other value. */
export function blocksOf(value: RawValue): readonly RawObject[] | null {
  if (value instanceof BlockList) return value.items;
  if (isRawObject(value)) return [value];
  if (Array.isArray(value) && value.every(isRawObject)) return value as readonly RawObject[];
  return null;
}

/** Returns the only object in `value`, or null unless there is exactly one. */
export function soleBlock(value: RawValue): RawObject | null {
  const blocks = blocksOf(value);
  return blocks !== null && blocks.length === 1 ? (blocks[0] as RawObject) : null;
}

/** One block with a label: `key "label" { ... }`. */
export interface LabelledBlock {
  label: string;
  body: RawObject;
}

/**
 * Returns the labelled blocks under one key, in source order: `key "a" { } key "b" { }` in HCL, or
 * `{"key": {"a": {}, "b": {}}}` in JSON. Returns null if any item is not a block with one label.
 */
export function labelledBlocks(value: RawValue, members?: Members): LabelledBlock[] | null {
  const outer = blocksOf(value);
  if (outer === null) return null;
  const found: LabelledBlock[] = [];
  for (const labels of outer) {
    for (const [label, inner] of members?.of(labels) ?? Object.entries(labels)) {
      const bodies = blocksOf(inner);
      if (bodies === null) return null;
      for (const body of bodies) found.push({ label, body });
    }
  }
  return found;
}

/**
 * Copies a value without block lists: one block becomes an object, several become a list. Explicit lists stay lists.
 * @param positions the source positions, which are extended to cover the copies.
 */
export function plain(value: RawValue, positions?: Positions): RawValue {
  if (value instanceof BlockList) {
    const items = value.items.map((item) => plain(item, positions));
    return items.length === 1 ? (items[0] as RawValue) : items;
  }
  if (Array.isArray(value)) return value.map((item) => plain(item as RawValue, positions));
  if (!isRawObject(value)) return value;
  const copy: RawObject = Object.create(null);
  for (const [key, inner] of Object.entries(value)) copy[key] = plain(inner, positions);
  const own = positions?.get(value);
  if (own !== undefined) positions?.set(copy, own);
  return copy;
}

/** `plain` of an object. */
export function plainObject(value: RawObject, positions?: Positions): RawObject {
  return plain(value, positions) as RawObject;
}

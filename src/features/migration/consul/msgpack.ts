// MessagePack as Consul uses it: https://github.com/msgpack/msgpack/blob/master/spec-old.md
// That older version has one type for both text and bytes, so the caller must say which fields hold bytes.
import { allocate } from "../../../util/byte-pool.ts";
import { text, utf8 } from "../../../util/bytes.ts";
import { DecodeError } from "../../../util/decode-json.ts";
import { userMap } from "../../../util/user-map.ts";

/** Names the fields that hold bytes, as a tree of objects. A list has the tree of its items. */
export type BinaryFields = { readonly [field: string]: BinaryFields | ((bytes: never) => unknown) };

/** Deeper than the API allows, and shallow enough for codec/value.ts. */
const DEPTH_MAX = 72;
/** One byte can become an object, so a single value could otherwise fill the memory. */
const ITEMS_MAX = 1_000_000;
const SHORT_TEXT_BYTES = 12;

/** Reads values in sequence. Its methods throw DecodeError for malformed input. */
export class Unpacker {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  /** The items read so far in the outermost value. */
  #items = 0;
  offset = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  get isAtEnd(): boolean {
    return this.offset === this.#bytes.length;
  }

  byte(): number {
    return this.#bytes[this.#take(1)]!;
  }

  /** A string anywhere in the tree `binary`, including its root, is returned as a copy of its bytes. */
  value(binary?: BinaryFields, depth = 0): unknown {
    if (depth > DEPTH_MAX) throw new DecodeError("a value is nested too deeply");
    if (depth === 0) this.#items = 0;
    else if (++this.#items > ITEMS_MAX) throw new DecodeError("a value has too many items");
    const tag = this.byte();
    if (tag < 0x80) return tag;
    if (tag < 0x90) return this.#map(tag - 0x80, binary, depth);
    if (tag < 0xa0) return this.#list(tag - 0x90, binary, depth);
    if (tag < 0xc0) return this.#raw(tag - 0xa0, binary);
    if (tag >= 0xe0) return tag - 0x100;
    if (tag >= 0xde) return this.#map(this.#unsigned(2 << (tag - 0xde)), binary, depth);
    if (tag >= 0xdc) return this.#list(this.#unsigned(2 << (tag - 0xdc)), binary, depth);
    if (tag >= 0xd9) return this.#raw(this.#unsigned(1 << (tag - 0xd9)), binary);
    if (tag >= 0xc4 && tag <= 0xc6) return this.#raw(this.#unsigned(1 << (tag - 0xc4)), binary);
    return this.#scalar(tag);
  }

  #scalar(tag: number): unknown {
    const view = this.#view;
    if (tag === 0xc0) return null;
    if (tag === 0xc2 || tag === 0xc3) return tag === 0xc3;
    if (tag >= 0xcc && tag <= 0xce) return this.#unsigned(1 << (tag - 0xcc));
    if (tag === 0xcf) return narrowed(view.getBigUint64(this.#take(8)));
    if (tag === 0xd0) return view.getInt8(this.#take(1));
    if (tag === 0xd1) return view.getInt16(this.#take(2));
    if (tag === 0xd2) return view.getInt32(this.#take(4));
    if (tag === 0xd3) return narrowed(view.getBigInt64(this.#take(8)));
    if (tag === 0xca) return shortestFloat(finite(view.getFloat32(this.#take(4))));
    if (tag === 0xcb) return finite(view.getFloat64(this.#take(8)));
    throw new DecodeError(`0x${tag.toString(16)} is not a type that Consul writes`);
  }

  #take(length: number): number {
    const at = this.offset;
    if (length > this.#bytes.length - at) throw new DecodeError("it ends too early");
    this.offset += length;
    return at;
  }

  #unsigned(length: number): number {
    const at = this.#take(length);
    return length === 1 ? this.#bytes[at]! : length === 2 ? this.#view.getUint16(at) : this.#view.getUint32(at);
  }

  #raw(length: number, binary: BinaryFields | undefined): string | Uint8Array {
    const bytes = this.#bytes;
    const from = this.#take(length);
    if (binary !== undefined) {
      const copy = allocate(length);
      copy.set(bytes.subarray(from, this.offset));
      return copy;
    }
    // Most strings are field names, for which a call of TextDecoder costs more than the decoding.
    if (length <= SHORT_TEXT_BYTES) {
      let ascii = "";
      for (let at = from; at < this.offset && bytes[at]! < 0x80; at++) ascii += String.fromCharCode(bytes[at]!);
      if (ascii.length === length) return ascii;
    }
    return text(bytes.subarray(from, this.offset));
  }

  #list(length: number, binary: BinaryFields | undefined, depth: number): unknown[] {
    const items: unknown[] = [];
    while (items.length < length) items.push(this.value(binary, depth + 1));
    return items;
  }

  #map(size: number, binary: BinaryFields | undefined, depth: number): Record<string, unknown> {
    const fields = userMap<unknown>();
    for (let at = 0; at < size; at++) {
      const key = this.value(undefined, depth + 1);
      // Keys of other types occur only in records that are not converted.
      const name = typeof key === "string" ? key : String(at);
      const inner = binary !== undefined && Object.hasOwn(binary, name) ? binary[name] : undefined;
      fields[name] = this.value(typeof inner === "function" ? {} : inner, depth + 1);
    }
    return fields;
  }
}

const narrowed = (value: bigint): number | bigint => (Number.isSafeInteger(Number(value)) ? Number(value) : value);

/** The API cannot show other numbers, and engines may hash a NaN differently. */
function finite(value: number): number {
  if (!Number.isFinite(value)) throw new DecodeError("a number is not finite");
  return value;
}

/** The shortest decimal that is the same float32, as Go prints it: 33.33 rather than 33.33000183105469. */
function shortestFloat(value: number): number {
  for (let digits = 1; digits < 9; digits++) {
    const short = Number(value.toPrecision(digits));
    if (Math.fround(short) === value) return short;
  }
  return value;
}

/** Writes values in sequence. */
export class Packer {
  #bytes = new Uint8Array(256);
  #view = new DataView(this.#bytes.buffer);
  #length = 0;

  /** Everything written so far. */
  get bytes(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  byte(byte: number): this {
    this.#tag(byte, 0);
    return this;
  }

  /** Appends bytes that are already encoded. */
  append(bytes: Uint8Array): this {
    const at = this.#reserve(bytes.length);
    this.#bytes.set(bytes, at);
    return this;
  }

  /** Appends plain data. Undefined is written as nil, which Go reads as the zero value. */
  value(value: unknown): this {
    if (value === null || value === undefined) this.byte(0xc0);
    else if (typeof value === "boolean") this.byte(value ? 0xc3 : 0xc2);
    else if (typeof value === "number" || typeof value === "bigint") this.#number(value);
    else if (typeof value === "string") this.#text(value);
    else if (value instanceof Uint8Array) this.#head(0xa0, 32, 0xda, value.length).append(value);
    else if (Array.isArray(value)) {
      this.#head(0x90, 16, 0xdc, value.length);
      for (const item of value) this.value(item);
    } else {
      const names = Object.keys(value);
      this.#head(0x80, 16, 0xde, names.length);
      for (const name of names) this.value(name).value((value as Record<string, unknown>)[name]);
    }
    return this;
  }

  #text(value: string): void {
    if (/[\u0080-\uffff]/.test(value)) return void this.value(utf8(value));
    const from = this.#head(0xa0, 32, 0xda, value.length).#reserve(value.length);
    for (let at = 0; at < value.length; at++) this.#bytes[from + at] = value.charCodeAt(at);
  }

  #number(value: number | bigint): void {
    if (!Number.isInteger(Number(value)) || value >= 2 ** 64 || value < -(2 ** 63)) {
      const at = this.#tag(0xcb, 8);
      this.#view.setFloat64(at, Number(value));
    } else if (value < 0 || value >= 2 ** 32) {
      const at = this.#tag(value < 0 ? 0xd3 : 0xcf, 8);
      this.#view.setBigUint64(at, BigInt(value));
    } else this.#head(0, 128, 0xcd, Number(value));
  }

  /** Writes a count inside the tag `fixed`, or in 16 bits after the tag `wide`, or in 32 bits after the next tag. */
  #head(fixed: number, fixedEnd: number, wide: number, count: number): this {
    if (count < fixedEnd) return this.byte(fixed + count);
    const isShort = count < 2 ** 16;
    const at = isShort ? this.#tag(wide, 2) : this.#tag(wide + 1, 4);
    if (isShort) this.#view.setUint16(at, count);
    else this.#view.setUint32(at, count);
    return this;
  }

  #tag(tag: number, following: number): number {
    const at = this.#reserve(1 + following);
    this.#bytes[at] = tag;
    return at + 1;
  }

  /** May replace the buffer, so call it before reading `#bytes` or `#view`. */
  #reserve(length: number): number {
    const at = this.#length;
    this.#length += length;
    if (this.#length > this.#bytes.length) {
      const larger = new Uint8Array(this.#length * 2);
      larger.set(this.#bytes);
      this.#bytes = larger;
      this.#view = new DataView(larger.buffer);
    }
    return at;
  }
}

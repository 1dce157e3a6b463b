// Encodes plain data for the log, messages between agents and snapshots. The format is a canonical subset of
// MessagePack (https://github.com/msgpack/msgpack/blob/master/spec.md): equal values with equal key order have equal
// bytes. It has nil, booleans, integers (shortest form; bigint above 2^53), float 64 (-0 becomes 0), str, bin, array,
// and map (str keys, in the given order). It has no float 32 or extension types. Undefined fields are omitted.
// The decoder checks that lengths fit the input, that nesting is at most 80 levels, and that strings are valid UTF-8.

import { OperationalError } from "../types/error.ts";
import { assert, unreachable } from "../util/assert.ts";
import { allocate } from "../util/byte-pool.ts";
import { LARGE_BYTES } from "../util/pieces.ts";
import { userMap, userMapPrototype } from "../util/user-map.ts";

const DEPTH_MAX = 80; // The API accepts 64 levels; commands, calls and snapshots add a few more.
const TWO_32 = 0x1_0000_0000;
const INT64_MIN = -(2n ** 63n);
const UINT64_MAX = 2n ** 64n - 1n;

const NIL = 0xc0;
const FALSE = 0xc2;
const TRUE = 0xc3;
const BIN8 = 0xc4;
const BIN32 = 0xc6;
const FLOAT64 = 0xcb;
const UINT8 = 0xcc;
const UINT64 = 0xcf;
const INT8 = 0xd0;
const INT16 = 0xd1;
const INT32 = 0xd2;
const INT64 = 0xd3;
const STR8 = 0xd9;
const STR32 = 0xdb;
const ARRAY16 = 0xdc;
const MAP16 = 0xde;

const textEncoder = new TextEncoder();
const textDecoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

const CAPACITY_MIN = 16_384;
/** A buffer that has grown beyond this is released on reset. */
const CAPACITY_KEPT = 1_048_576;
/** Up to these lengths, a loop is faster than the engine's encoder and decoder. */
const LOOP_CHARS_MAX = 48;
const LOOP_BYTES_MAX = 40;

/** Appends values to a growing, reusable buffer. */
export class Encoder {
  #bytes: Uint8Array = new Uint8Array(CAPACITY_MIN);
  #view: DataView = new DataView(this.#bytes.buffer);
  #at = 0;
  #depth = 0;

  /** Bytes written since the last reset. */
  get length(): number {
    return this.#at;
  }

  /** A view of the bytes written since the last reset. Valid until the next write or reset. */
  view(): Uint8Array {
    return this.#bytes.subarray(0, this.#at);
  }

  /** A copy of what was written since the last reset. */
  copy(): Uint8Array<ArrayBuffer> {
    const copy = allocate(this.#at);
    copy.set(this.view());
    return copy;
  }

  reset(): void {
    this.#at = 0;
    this.#depth = 0;
    if (this.#bytes.length > CAPACITY_KEPT) this.#resize(CAPACITY_MIN);
  }

  /** Appends one value. An unsupported value (a function, a Map, a class instance) fails an assertion. */
  write(value: unknown): void {
    switch (typeof value) {
      case "string":
        this.#string(value);
        return;
      case "number":
        this.#number(value);
        return;
      case "boolean":
        this.#byte(value ? TRUE : FALSE);
        return;
      case "bigint":
        this.#bigint(value);
        return;
      case "undefined":
        this.#byte(NIL);
        return;
      case "object":
        if (value === null) this.#byte(NIL);
        else this.#object(value);
        return;
      case "function":
      case "symbol":
        assert(false, `a ${typeof value} cannot be encoded`);
        break;
      default:
        unreachable(value as never);
    }
  }

  /** Appends what precedes a byte string of this length. The caller puts the bytes themselves after it. */
  writeBinaryHead(length: number): void {
    this.#room(5);
    this.#sized(length, BIN8);
  }

  #object(value: object): void {
    if (value instanceof Uint8Array) {
      this.#binary(value);
      return;
    }
    this.#depth += 1;
    assert(this.#depth <= DEPTH_MAX, "a value nested deeper than 80 levels cannot be encoded");
    if (Array.isArray(value)) {
      this.#header(value.length, 0x90, ARRAY16);
      for (let i = 0; i < value.length; i += 1) this.write(value[i]);
    } else {
      const prototype = Object.getPrototypeOf(value) as object | null;
      assert(
        prototype === Object.prototype || prototype === null || prototype === userMapPrototype,
        "only plain objects can be encoded",
      );
      this.#map(value as Record<string, unknown>);
    }
    this.#depth -= 1;
  }

  #map(value: Record<string, unknown>): void {
    const keys = Object.keys(value);
    const start = this.#at;
    if (this.#fields(value, keys, keys.length)) return;
    // The header counted undefined fields. Start over with the correct count.
    let count = 0;
    for (const key of keys) if (value[key] !== undefined) count += 1;
    this.#at = start;
    this.#fields(value, keys, count);
  }

  /** Writes the defined fields as a map of size `count`. Returns false if `count` included an undefined field. */
  #fields(value: Record<string, unknown>, keys: readonly string[], count: number): boolean {
    this.#header(count, 0x80, MAP16);
    const whole = count === keys.length;
    for (let i = 0; i < keys.length; i += 1) {
      const key = keys[i]!;
      const field = value[key];
      if (field === undefined) {
        if (whole) return false;
        continue;
      }
      this.#string(key);
      this.write(field);
    }
    return true;
  }

  /** The header of an array or a map: `fixed | length` while it is small. */
  #header(length: number, fixed: number, tag16: number): void {
    this.#room(5);
    if (length <= 15) this.#bytes[this.#at++] = fixed | length;
    else this.#wide(length, tag16);
  }

  /** A tag and a number of 8, 16 or 32 bits. The three tags follow each other. */
  #sized(value: number, tag8: number): void {
    if (value > 0xff) return this.#wide(value, tag8 + 1);
    this.#bytes[this.#at++] = tag8;
    this.#bytes[this.#at++] = value;
  }

  #wide(value: number, tag16: number): void {
    this.#bytes[this.#at++] = value <= 0xffff ? tag16 : tag16 + 1;
    if (value <= 0xffff) this.#put16(value);
    else this.#put32(value);
  }

  #string(value: string): void {
    const length = value.length;
    // A UTF-16 unit takes at most three bytes.
    this.#room(5 + length * 3);
    const start = this.#at;
    if (length <= LOOP_CHARS_MAX) {
      this.#putStringHeader(length);
      const bytes = this.#bytes;
      let at = this.#at;
      let i = 0;
      for (; i < length; i += 1) {
        const code = value.charCodeAt(i);
        if (code > 0x7f) break;
        bytes[at++] = code;
      }
      if (i === length) {
        this.#at = at;
        return;
      }
      this.#at = start;
    }
    // Assume one byte per character, then move the bytes if the real length needs a longer header.
    this.#putStringHeader(length);
    const from = this.#at;
    const written = textEncoder.encodeInto(value, this.#bytes.subarray(from)).written;
    if (written === length) {
      this.#at = from + written;
      return;
    }
    const to = start + stringHeaderBytes(written);
    if (to !== from) this.#bytes.copyWithin(to, from, from + written);
    this.#at = start;
    this.#putStringHeader(written);
    this.#at = to + written;
  }

  #putStringHeader(length: number): void {
    if (length < 32) this.#bytes[this.#at++] = 0xa0 | length;
    else this.#sized(length, STR8);
  }

  #binary(value: Uint8Array): void {
    const length = value.length;
    this.#room(5 + length);
    this.#sized(length, BIN8);
    this.#bytes.set(value, this.#at);
    this.#at += length;
  }

  #number(value: number): void {
    this.#room(9);
    const bytes = this.#bytes;
    if (!Number.isSafeInteger(value)) {
      bytes[this.#at] = FLOAT64;
      // NaN has many bit patterns; always write the same one.
      this.#view.setFloat64(this.#at + 1, Number.isNaN(value) ? Number.NaN : value);
      this.#at += 9;
    } else if (value >= -32 && value <= 0x7f) bytes[this.#at++] = value;
    else if (value >= TWO_32 || value < -0x8000_0000) {
      bytes[this.#at++] = value > 0 ? UINT64 : INT64;
      // Two's complement: the high word rounds down, and the low word is what is left above it.
      const high = Math.floor(value / TWO_32);
      this.#put32(high);
      this.#put32(value - high * TWO_32);
    } else if (value > 0) this.#sized(value, UINT8);
    else this.#negative(value);
  }

  #negative(value: number): void {
    const bytes = this.#bytes;
    if (value >= -0x80) {
      bytes[this.#at++] = INT8;
      bytes[this.#at++] = value;
    } else if (value >= -0x8000) {
      bytes[this.#at++] = INT16;
      this.#put16(value);
    } else {
      bytes[this.#at++] = INT32;
      this.#put32(value);
    }
  }

  /** A bigint in the safe range is encoded like the equal number. */
  #bigint(value: bigint): void {
    const rounded = Number(value);
    if (Number.isSafeInteger(rounded)) {
      this.#number(rounded);
      return;
    }
    assert(value >= INT64_MIN && value <= UINT64_MAX, "an integer past 64 bits cannot be encoded");
    this.#room(9);
    this.#bytes[this.#at] = value > 0n ? UINT64 : INT64;
    this.#view.setBigUint64(this.#at + 1, BigInt.asUintN(64, value));
    this.#at += 9;
  }

  #byte(value: number): void {
    this.#room(1);
    this.#bytes[this.#at++] = value;
  }

  #put16(value: number): void {
    const bytes = this.#bytes;
    bytes[this.#at++] = value >> 8;
    bytes[this.#at++] = value;
  }

  #put32(value: number): void {
    const bytes = this.#bytes;
    bytes[this.#at++] = value >>> 24;
    bytes[this.#at++] = value >>> 16;
    bytes[this.#at++] = value >>> 8;
    bytes[this.#at++] = value;
  }

  #room(bytes: number): void {
    const needed = this.#at + bytes;
    if (needed > this.#bytes.length) this.#resize(Math.max(needed, this.#bytes.length * 2));
  }

  #resize(capacity: number): void {
    const bytes = new Uint8Array(capacity);
    if (this.#at > 0) bytes.set(this.#bytes.subarray(0, this.#at));
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer);
  }
}

function stringHeaderBytes(length: number): number {
  if (length < 32) return 1;
  if (length <= 0xff) return 2;
  return length <= 0xffff ? 3 : 5;
}

const shared = new Encoder();

/** Encodes one value. An unsupported value fails an assertion (see `Encoder.write`). */
export function encode(value: unknown): Uint8Array<ArrayBuffer> {
  shared.reset();
  shared.write(value);
  return shared.copy();
}

export interface DecodeOptions {
  /** Creates ordinary objects instead of prototype-less ones. For records whose keys users do not choose. */
  ordinary?: boolean;
  /** Returns byte strings as views into the input, not copies. They keep the input alive and change with it. */
  views?: boolean;
  /** A field that repeats its last value gets the same string or object. For values that nobody will change. */
  shared?: boolean;
  /** The input never changes, so a large byte string that fills most of its buffer is a view into it. */
  lasting?: boolean;
}

/** For the rows and commands of a store, which never change. It saves time and memory. */
export const SHARED: DecodeOptions = { shared: true };

/** For an entry of the log, which then shares a large value with the store. */
export const LOG_ENTRY: DecodeOptions = { shared: true, lasting: true };

/** Decodes one value. @throws OperationalError invalid-request unless the input is exactly one value. */
export function decode(bytes: Uint8Array, options?: DecodeOptions): unknown {
  const decoder = new Decoder(bytes, options);
  const value = decoder.read();
  if (!decoder.done) throw malformed("bytes after the value");
  return value;
}

/** Reads values that were written one after another. */
export class Decoder {
  readonly #bytes: Uint8Array;
  readonly #ordinary: boolean;
  /** Byte strings of at least this length are views. */
  readonly #viewBytesMin: number;
  /** Tells this decoder's notes in `knownFields` from those of others. 0 if it shares nothing. */
  readonly #id: number;
  #at = 0;
  #depth = 0;

  constructor(bytes: Uint8Array, options: DecodeOptions = {}) {
    this.#bytes = bytes;
    this.#ordinary = options.ordinary === true;
    this.#viewBytesMin = viewBytesMin(bytes, options);
    this.#id = options.shared === true ? ++sharingDecoders : 0;
  }

  /** True when every byte has been read. */
  get done(): boolean {
    return this.#at === this.#bytes.length;
  }

  /** The next value. @throws OperationalError invalid-request */
  read(): unknown {
    if (this.#at >= this.#bytes.length) throw malformed("it ends too early");
    const tag = this.#bytes[this.#at++]!;
    if (tag < 0x80) return tag;
    if (tag < 0x90) return this.#map(tag & 15);
    if (tag < 0xa0) return this.#array(tag & 15);
    if (tag < 0xc0) return this.#string(tag & 31);
    if (tag >= 0xe0) return tag - 0x100;
    if (tag === NIL) return null;
    if (tag === FALSE) return false;
    if (tag === TRUE) return true;
    // The tags of one kind follow each other, and each doubles the size of the number after it.
    if (tag >= MAP16) return this.#map(this.#uint(2 << (tag - MAP16)));
    if (tag >= ARRAY16) return this.#array(this.#uint(2 << (tag - ARRAY16)));
    if (tag >= STR8) return this.#string(this.#uint(1 << (tag - STR8)));
    if (tag >= UINT8 && tag < UINT64) return this.#uint(1 << (tag - UINT8));
    if (tag >= BIN8 && tag <= BIN32) return this.#binary(this.#uint(1 << (tag - BIN8)));
    if (tag === UINT64) return this.#int64(this.#uint(4));
    if (tag === INT64) return this.#int64(this.#uint(4) | 0);
    if (tag === FLOAT64) return this.#float();
    if (tag < INT8 || tag > INT32) throw malformed(`no value starts with byte ${tag}`);
    const unusedBits = 32 - (8 << (tag - INT8));
    return (this.#uint(1 << (tag - INT8)) << unusedBits) >> unusedBits;
  }

  #array(count: number): unknown[] {
    this.#enter(count);
    const array: unknown[] = [];
    for (let i = 0; i < count; i += 1) array.push(this.read());
    this.#depth -= 1;
    return array;
  }

  #map(count: number): Record<string, unknown> {
    this.#enter(count * 2);
    const object: Record<string, unknown> = this.#ordinary ? {} : userMap();
    for (let i = 0; i < count; i += 1) {
      const field = this.#field();
      const key = field.name;
      const value = this.#id === 0 ? this.read() : this.#sharedValue(field);
      if (key === "__proto__" && this.#ordinary) {
        Object.defineProperty(object, key, { value, writable: true, enumerable: true, configurable: true });
      } else object[key] = value;
    }
    this.#depth -= 1;
    return object;
  }

  /** Enters a container of `values` values, each of which takes at least one byte. */
  #enter(values: number): void {
    if (values > this.#bytes.length - this.#at) throw malformed("it ends too early");
    this.#depth += 1;
    if (this.#depth > DEPTH_MAX) throw malformed("it is nested deeper than 80 levels");
  }

  /** Reads a key. Field names repeat, so each hash slot keeps its last one. */
  #field(): Field {
    const bytes = this.#bytes;
    const tag = this.#at < bytes.length ? bytes[this.#at++]! : 0;
    if (tag >> 5 !== 5 && (tag < STR8 || tag > STR32)) throw malformed("a key is not a string");
    const length = tag < STR8 ? tag & 31 : this.#uint(1 << (tag - STR8));
    const from = this.#take(length);
    const sample = bytes[from]! | (bytes[from + (length >> 1)]! << 8) | (bytes[from + length - 1]! << 16);
    const slot = Math.imul(sample | (length << 24), 0x9e3779b1) >>> (32 - KEY_SLOT_BITS);
    const known = knownFields[slot];
    if (known !== undefined && known.bytes.length === length && isAt(known.bytes, 0, length, bytes, from)) return known;
    const name = this.#text(from, length);
    const field: Field = { name, bytes, decoder: 0, depth: 0, from: 0, to: 0, value: null };
    if (length < 32) {
      // Not `slice`, which does not copy a Buffer.
      field.bytes = new Uint8Array(bytes.subarray(from, from + length));
      knownFields[slot] = field;
    }
    return field;
  }

  /** No value starts with another, so the same bytes are the same value. At the same depth, they are also as valid. */
  #sharedValue(field: Field): unknown {
    const bytes = this.#bytes;
    const from = this.#at;
    if (field.decoder === this.#id && field.depth === this.#depth && isAt(bytes, field.from, field.to, bytes, from)) {
      this.#at += field.to - field.from;
      return field.value;
    }
    const value = this.read();
    if (this.#at - from <= SHARED_BYTES_MAX && !(value instanceof Uint8Array)) {
      field.decoder = this.#id;
      field.depth = this.#depth;
      field.from = from;
      field.to = this.#at;
      field.value = value;
    }
    return value;
  }

  #string(length: number): string {
    return this.#text(this.#take(length), length);
  }

  #text(from: number, length: number): string {
    const bytes = this.#bytes;
    const codes = codesOfLength[length];
    if (codes !== undefined) {
      let all = 0;
      for (let i = 0; i < length; i += 1) all |= codes[i] = bytes[from + i]!;
      // One call makes a flat string. Appending would make a rope, which is copied again when it is first compared.
      if (all < 0x80) return String.fromCharCode.apply(null, codes);
    }
    try {
      return textDecoder.decode(bytes.subarray(from, from + length));
    } catch {
      throw malformed("a string is not UTF-8");
    }
  }

  #binary(length: number): Uint8Array {
    const from = this.#take(length);
    const view = this.#bytes.subarray(from, from + length);
    if (length >= this.#viewBytesMin) return view;
    const copy = allocate(length);
    copy.set(view);
    return copy;
  }

  /** Skips `length` bytes and returns their offset. */
  #take(length: number): number {
    const from = this.#at;
    if (length > this.#bytes.length - from) throw malformed("it ends too early");
    this.#at = from + length;
    return from;
  }

  #uint(size: number): number {
    const from = this.#take(size);
    let value = 0;
    for (let at = from; at < from + size; at += 1) value = value * 256 + this.#bytes[at]!;
    return value;
  }

  #int64(high: number): number | bigint {
    const low = this.#uint(4);
    const value = high * TWO_32 + low;
    if (Number.isSafeInteger(value)) return value;
    return (BigInt(high) << 32n) | BigInt(low);
  }

  #float(): number {
    const from = this.#take(8);
    return new DataView(this.#bytes.buffer, this.#bytes.byteOffset + from, 8).getFloat64(0);
  }
}

function viewBytesMin(input: Uint8Array, { views, lasting }: DecodeOptions): number {
  if (views === true) return 0;
  return lasting === true && input.length >= LARGE_BYTES ? (input.buffer.byteLength * 7) / 8 : Infinity;
}

/** Enough that the field names of one record rarely share a slot, where they would evict each other every time. */
const KEY_SLOT_BITS = 12;

/** Longer values and byte strings rarely repeat, and `knownFields` would keep them alive. */
const SHARED_BYTES_MAX = 256;

/** A key, and the last value that a sharing decoder read for it. */
interface Field {
  readonly name: string;
  bytes: Uint8Array;
  decoder: number;
  depth: number;
  /** Where the value is in that decoder's input. */
  from: number;
  to: number;
  value: unknown;
}

const knownFields: (Field | undefined)[] = Array.from({ length: 1 << KEY_SLOT_BITS });
let sharingDecoders = 0;

/** True if a range of `part` is also in `bytes`, starting at `at`. */
function isAt(part: Uint8Array, from: number, to: number, bytes: Uint8Array, at: number): boolean {
  while (from < to && part[from] === bytes[at++]) from += 1;
  return from === to;
}

/** A reusable list of character codes for each length of a short string. */
const codesOfLength = Array.from({ length: LOOP_BYTES_MAX + 1 }, (_, length) => Array.from({ length }, () => 0));

function malformed(why: string): OperationalError {
  return new OperationalError("invalid-request", `malformed encoded value: ${why}`);
}

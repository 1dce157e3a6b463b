// Encodes plain data for the log, messages between agents and snapshots. The format is a canonical subset of
// MessagePack (https://github.com/msgpack/msgpack/blob/master/spec.md): equal values with equal key order have equal
// bytes. It has nil, booleans, integers (shortest form; bigint above 2^53), float 64 (-0 becomes 0), str, bin, array,
// and map (str keys, in the given order). It has no float 32 or extension types. Undefined fields are omitted.
// The decoder checks that lengths fit the input, that nesting is at most 80 levels, and that strings are valid UTF-8.

import { OperationalError } from "../types/error.ts";
import { allocate } from "../util/byte-pool.ts";
import { LARGE_BYTES } from "../util/pieces.ts";
import { userMap } from "../util/user-map.ts";
import { FORMAT } from "./value-format.ts";

export { encode, Encoder } from "./value-encoder.ts";

const {
  DEPTH_MAX,
  TWO_32,
  NIL,
  FALSE,
  TRUE,
  BIN8,
  BIN32,
  FLOAT64,
  UINT8,
  UINT64,
  INT8,
  INT32,
  INT64,
  STR8,
  STR32,
  ARRAY16,
  MAP16,
} = FORMAT;

const textDecoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Up to this length, a loop is faster than the engine's decoder. */
const LOOP_BYTES_MAX = 40;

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
  const decoder = new ValueDecoder(bytes, options);
  const value = decoder.read();
  if (!decoder.done) throw malformed("bytes after the value");
  return value;
}

/** Reads values that were written one after another. */
export class ValueDecoder {
  readonly #bytes: Uint8Array;
  readonly #ordinary: boolean;
  /** Byte strings of at least this length are views. */
  readonly #viewBytesMin: number;
  /**
   * With the option `shared`, each entry of the global `knownFields` remembers a field's last value, and by this number
   * which decoder read it. 0 without that option.
   */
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

  /**
   * Reads a field's value, and reuses the field's last value if the same bytes follow. No encoded value is the start of
   * another, so the same bytes are the same value. At the same depth, they are also as valid.
   */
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

// Writes the format that value.ts describes.
import { assert, unreachable } from "../util/assert.ts";
import { allocate, allocateForLog, type Allocate } from "../util/byte-pool.ts";
import { userMapPrototype } from "../util/user-map.ts";
import { FORMAT } from "./value-format.ts";

const {
  DEPTH_MAX,
  TWO_32,
  NIL,
  FALSE,
  TRUE,
  BIN8,
  FLOAT64,
  UINT8,
  UINT64,
  INT8,
  INT16,
  INT32,
  INT64,
  STR8,
  ARRAY16,
  MAP16,
} = FORMAT;

const INT64_MIN = -(2n ** 63n);
const UINT64_MAX = 2n ** 64n - 1n;

const textEncoder = new TextEncoder();

const CAPACITY_MIN = 16_384;
/** A buffer that has grown beyond this is released on reset. */
const CAPACITY_KEPT = 1_048_576;
/** Up to this length, a loop is faster than the engine's encoder. */
const LOOP_CHARS_MAX = 48;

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
  copy(room: Allocate = allocate): Uint8Array<ArrayBuffer> {
    const copy = room(this.#at);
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

  /** Appends values that are encoded already. */
  writeEncoded(bytes: Uint8Array): void {
    this.#room(bytes.length);
    this.#bytes.set(bytes, this.#at);
    this.#at += bytes.length;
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

/** Like `encode`, for the data of a Raft entry. */
export function encodeForLog(value: unknown): Uint8Array<ArrayBuffer> {
  shared.reset();
  shared.write(value);
  return shared.copy(allocateForLog);
}

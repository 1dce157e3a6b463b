// The state hash is the sum of the hashes of all rows. A change hashes only the old and the new row, and the order of
// writes does not matter. Servers compare it at equal indexes to detect divergence. It does not resist deliberate
// collisions.
// It uses two 32-bit lanes with xor, rotate and multiply, and the finaliser of MurmurHash3 (Appleby, public domain).

import { unreachable } from "../util/assert.ts";

const FACTOR_A = 0xcc9e2d51;
const FACTOR_B = 0x1b873593;
const float = new DataView(new ArrayBuffer(8));
/** From this length, bytes are worth a `DataView`, and the hash of their row is worth remembering. */
const LARGE_BYTES = 2048;

/** Mixes a lane, so that similar inputs produce very different hashes. */
function finish(lane: number): number {
  let h = lane;
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return h ^ (h >>> 16);
}

function mixA(lane: number, word: number): number {
  const a = lane ^ Math.imul(word, FACTOR_A);
  return (Math.imul((a << 15) | (a >>> 17), 5) + 0x38495ab5) | 0;
}

function mixB(lane: number, word: number): number {
  const b = lane ^ Math.imul(word, FACTOR_B);
  return (Math.imul((b << 13) | (b >>> 19), 5) + 0x561ccd1b) | 0;
}

/** `mixA` and `mixB` over many words. It repeats their factors, because a bundle turns constants into variables. */
function mixWords(view: DataView, count: number, laneA: number, laneB: number): { a: number; b: number } {
  let a = laneA | 0;
  let b = laneB | 0;
  for (let i = 0; i < count; i++) {
    const word = view.getInt32(i << 2, true);
    a ^= Math.imul(word, 0xcc9e2d51 | 0);
    b ^= Math.imul(word, 0x1b873593);
    a = (a << 15) | (a >>> 17);
    b = (b << 13) | (b >>> 19);
    a = ((a << 2) + a + 0x38495ab5) | 0;
    b = ((b << 2) + b + 0x561ccd1b) | 0;
  }
  return { a, b };
}

/** Feeds the fields of a row into its hash. */
export type HashFields<Row> = (row: Row, hasher: Pick<StateHash, "number" | "string" | "bytes" | "value">) => void;

/** The running sum, and the lanes of the row being hashed. */
export class StateHash {
  #sumA = 0;
  #sumB = 0;
  #a = 0;
  #b = 0;
  #isLarge = false;
  /** The hashes of large rows, so that replacing one does not read it again. */
  readonly #large = new WeakMap<object, { table: string; key: string; a: number; b: number }>();
  /** The cached result of `toString`, or null if the sum has changed. */
  #text: string | null = null;

  /** Adds a row to the sum. */
  add<Row>(table: string, key: string, record: Row, fields?: HashFields<Row>): void {
    this.#hash(table, key, record, fields);
    if (this.#isLarge) this.#large.set(record as object, { table, key, a: this.#a, b: this.#b });
    this.#sumA = (this.#sumA + this.#a) | 0;
    this.#sumB = (this.#sumB + this.#b) | 0;
    this.#text = null;
  }

  /** Subtracts a row that was added earlier. */
  subtract<Row>(table: string, key: string, record: Row, fields?: HashFields<Row>): void {
    const known = this.#large.get(record as object);
    if (known?.table === table && known.key === key) {
      this.#a = known.a;
      this.#b = known.b;
    } else this.#hash(table, key, record, fields);
    this.#sumA = (this.#sumA - this.#a) | 0;
    this.#sumB = (this.#sumB - this.#b) | 0;
    this.#text = null;
  }

  /** Resumes from a sum that `toString` returned. */
  load(sum: string): void {
    this.#sumA = Number.parseInt(sum.slice(0, 8), 16) | 0;
    this.#sumB = Number.parseInt(sum.slice(8), 16) | 0;
    this.#text = null;
  }

  /** The sum, as 16 hexadecimal digits. */
  toString(): string {
    this.#text ??= hex(this.#sumA) + hex(this.#sumB);
    return this.#text;
  }

  #hash<Row>(table: string, key: string, record: Row, fields?: HashFields<Row>): void {
    this.#isLarge = false;
    this.#a = 0x9747b28c;
    this.#b = 0x2f0b4c47;
    this.string(table);
    this.string(key);
    if (fields !== undefined) fields(record, this);
    else this.value(record);
    this.#a = finish(this.#a);
    this.#b = finish(this.#b);
  }

  #word(word: number): void {
    this.#a = mixA(this.#a, word);
    this.#b = mixB(this.#b, word);
  }

  string(text: string): void {
    const { length } = text;
    // Local lanes stay in registers.
    let a = mixA(this.#a, length);
    let b = mixB(this.#b, length);
    for (let i = 0; i < length; i += 2) {
      const word = text.charCodeAt(i) | (i + 1 < length ? text.charCodeAt(i + 1) << 16 : 0);
      a = mixA(a, word);
      b = mixB(b, word);
    }
    this.#a = a;
    this.#b = b;
  }

  bytes(bytes: Uint8Array): void {
    const { length } = bytes;
    let a = mixA(this.#a, length);
    let b = mixB(this.#b, length);
    let i = 0;
    if (length >= LARGE_BYTES) {
      this.#isLarge = true;
      ({ a, b } = mixWords(new DataView(bytes.buffer, bytes.byteOffset, length), length >> 2, a, b));
      i = length & ~3;
    }
    for (; i + 3 < length; i += 4) {
      const word = bytes[i]! | (bytes[i + 1]! << 8) | (bytes[i + 2]! << 16) | (bytes[i + 3]! << 24);
      a = mixA(a, word);
      b = mixB(b, word);
    }
    this.#a = a;
    this.#b = b;
    for (; i < length; i++) this.#word(bytes[i]!);
  }

  number(value: number): void {
    if (Number.isSafeInteger(value)) {
      this.#word(value | 0);
      this.#word(Math.floor(value / 0x100000000) | 0);
      return;
    }
    float.setFloat64(0, value);
    this.#word(3);
    this.#word(float.getInt32(0));
    this.#word(float.getInt32(4));
  }

  value(value: unknown): void {
    switch (typeof value) {
      case "number":
        this.#word(1);
        this.number(value);
        return;
      case "string":
        this.#word(2);
        this.string(value);
        return;
      case "boolean":
        this.#word(value ? 5 : 4);
        return;
      case "bigint":
        this.#word(6);
        this.string(value.toString());
        return;
      case "undefined":
        this.#word(7);
        return;
      case "object":
        if (value === null) this.#word(8);
        else if (value instanceof Uint8Array) this.bytes(value);
        else if (Array.isArray(value)) {
          this.#word(9);
          this.#word(value.length);
          for (const element of value) this.value(element);
        } else this.#object(value as Record<string, unknown>);
        return;
      default:
        unreachable(value as never);
    }
  }

  /** Sums the hashes of the fields, because a codec may change their order. */
  #object(object: Record<string, unknown>): void {
    const outerA = this.#a;
    const outerB = this.#b;
    let sumA = 0;
    let sumB = 0;
    for (const name of Object.keys(object)) {
      const value = object[name];
      if (value === undefined) continue;
      this.#a = 0x3c6ef372;
      this.#b = 0x510e527f;
      this.string(name);
      this.value(value);
      sumA = (sumA + finish(this.#a)) | 0;
      sumB = (sumB + finish(this.#b)) | 0;
    }
    this.#a = outerA;
    this.#b = outerB;
    this.#word(10);
    this.#word(sumA);
    this.#word(sumB);
  }
}

const BYTE_HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));

/** This runs for every write, and `toString(16)` is slow for numbers above 2³¹. */
function hex(lane: number): string {
  return BYTE_HEX[lane >>> 24]! + BYTE_HEX[(lane >>> 16) & 255] + BYTE_HEX[(lane >>> 8) & 255] + BYTE_HEX[lane & 255];
}

// Holds a row as one string of bytes. A row of several small objects then takes a fraction of the memory.

import { decode, Encoder } from "../../codec/value.ts";
import { allocate } from "../../util/byte-pool.ts";

/** A longer row is an array of bytes, which is faster to copy but has 200 bytes of overhead. */
const STRING_BYTES_MAX = 2048;
/** Users choose some words. Further ones are spelled out in each row. */
const WORDS_MAX = 1024;

/** A value that only its packer can read. */
export type PackedRow = string | Uint8Array;

let encoder: Encoder | undefined;

/** Packs plain data. Its dictionary only grows, so snapshots may share it. */
export class RowPacker {
  readonly #words: string[] = [];
  readonly #numbers = new Map<string, number>();

  /** What stands for a text that many rows have, such as the name of a field. */
  shorten(word: string): number | string {
    if (!this.#numbers.has(word) && this.#words.length < WORDS_MAX) this.#numbers.set(word, this.#words.push(word) - 1);
    return this.#numbers.get(word) ?? word;
  }

  /** Undoes `shorten`. */
  lengthen(short: number | string): string {
    return typeof short === "number" ? this.#words[short]! : short;
  }

  pack(value: unknown): PackedRow {
    encoder ??= new Encoder();
    encoder.reset();
    encoder.write(this.#toLists(value));
    const bytes = encoder.view();
    return bytes.length > STRING_BYTES_MAX ? bytes.slice() : Reflect.apply(String.fromCharCode, null, bytes);
  }

  unpack(packed: PackedRow): unknown {
    if (typeof packed !== "string") return this.#fromLists(decode(packed, { views: true }));
    const bytes = allocate(packed.length);
    for (let at = 0; at < bytes.length; at++) bytes[at] = packed.charCodeAt(at);
    return this.#fromLists(decode(bytes));
  }

  /** An object becomes a list of names and values. An array begins with null instead. */
  #toLists(value: unknown): unknown {
    if (typeof value !== "object" || value === null || value instanceof Uint8Array) return value;
    if (Array.isArray(value)) return [null, ...value.map((item) => this.#toLists(item))];
    const list: unknown[] = [];
    for (const [name, field] of Object.entries(value))
      if (field !== undefined) list.push(this.shorten(name), this.#toLists(field));
    return list;
  }

  #fromLists(list: unknown): unknown {
    if (!Array.isArray(list)) return list;
    if (list[0] === null) return list.slice(1).map((item) => this.#fromLists(item));
    let object: Record<string, unknown> = {};
    for (let at = 0; at < list.length; at += 2) {
      const name = this.lengthen(list[at]);
      const field = this.#fromLists(list[at + 1]);
      // Assigning that name would set the prototype.
      if (name === "__proto__") object = { ...object, [name]: field };
      else object[name] = field;
    }
    return object;
  }
}

// Caches encoded replies by question. A hit only copies the bytes and sets the client's id.
//
// Freshness: an entry is used only while every result behind it is fresh, so a reply is never older than the source.
//
// Randomness: an entry for a shuffled answer holds several variants, each shuffled separately. A hit picks one at
// random, and a variant is replaced after a few uses. Each reply is as random as an uncached one, but replies sent
// close together may be identical.

import type { Random } from "../util/random.ts";
import { Sweep } from "../util/two-generation-cache.ts";
import { type DnsAnswer, isFresh, keep, varies } from "./answer.ts";
import { copyOf } from "./copy-bytes.ts";
import { HEADER_BYTES } from "./wire-reader.ts";

/** A reply with id 0 and without the flags that are echoed from the question. */
export interface Encoded {
  bytes: Uint8Array;
  /** Offset at which to write the SOA serial (the current time); 0 if there is no SOA. */
  serialAt: number;
}

const VARIANTS_MAX = 16;
/** How many times a variant is used before it is reshuffled. */
const USES_MAX = 16;
const ENTRIES_MAX = 4096;
/** Memory limit for all encoded replies plus the records behind them. */
const BYTES_MAX = 64 * 1024 * 1024;
/**
 * The memory of one record, including row overhead. Records count towards the limit because a three-record reply may be
 * drawn from thousands of them.
 */
const RECORD_BYTES = 400;
/** The memory of an entry without its records and replies. */
const ENTRY_BYTES = 1024;

interface Entry {
  /** The exact bytes of the question section. The reply repeats them, including letter case. */
  question: Uint8Array;
  form: number;
  answer: DnsAnswer;
  variants: (Encoded | undefined)[];
  uses: Uint8Array;
  bytes: number;
  /** True if the entry was used since the last eviction pass. */
  used: boolean;
}

/** The result of `find`. If it has a `slot`, the caller fills that slot with `put`. */
export type CacheLookup = { encoded: Encoded } | { answer: DnsAnswer; slot: number };

export class ReplyCache {
  readonly #entries = new Map<number, Entry>();
  /**
   * Looks for stale entries, a few at each insertion. An entry keeps its answer's records in memory, so a stale one
   * must go even if nobody asks its question again.
   */
  readonly #sweep = new Sweep(() => this.#entries.entries());
  readonly #random: Random;
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(random: Random, bytesMax: number = BYTES_MAX) {
    this.#bytesMax = Math.min(bytesMax, BYTES_MAX);
    this.#random = random;
  }

  /** Number of cached questions. */
  get size(): number {
    return this.#entries.size;
  }

  clear(): void {
    this.#entries.clear();
    this.#sweep.restart();
    this.#bytes = 0;
  }

  /**
   * Looks up the question in a packet.
   * @param form encodes the other inputs that affect the reply: transport, EDNS and size.
   * @returns a cached reply, or a fresh answer with the slot that needs a new reply, or null on a miss.
   */
  find(packet: Uint8Array, questionEnd: number, form: number): CacheLookup | null {
    const key = hashOf(packet, questionEnd, form);
    const entry = this.#entries.get(key);
    if (entry === undefined || entry.form !== form || !isQuestion(entry.question, packet, questionEnd)) return null;
    if (!isFresh(entry.answer)) {
      this.#drop(key, entry);
      return null;
    }
    for (const result of entry.answer.fresh ?? []) result.reused?.();
    entry.used = true;
    const count = entry.variants.length;
    const slot = count === 1 ? 0 : this.#random.below(count);
    const encoded = entry.variants[slot];
    if (encoded === undefined) return { answer: entry.answer, slot };
    if (count > 1) {
      if (entry.uses[slot]! >= USES_MAX) return { answer: entry.answer, slot };
      entry.uses[slot]! += 1;
    }
    return { encoded };
  }

  /** Caches a reply built from `answer`, which must be fresh. `slot` comes from `find`, or is 0 after a miss. */
  put(packet: Uint8Array, questionEnd: number, form: number, answer: DnsAnswer, slot: number, encoded: Encoded): void {
    const key = hashOf(packet, questionEnd, form);
    let entry = this.#entries.get(key);
    if (entry !== undefined && entry.answer !== answer) {
      this.#drop(key, entry);
      entry = undefined;
    }
    if (entry === undefined) {
      this.#sweep.step((other, old) => isFresh(old.answer) || this.#drop(other, old));
      keep(answer);
      const count = varies(answer) ? VARIANTS_MAX : 1;
      const question = copyOf(packet, HEADER_BYTES, questionEnd);
      const variants = Array.from<Encoded | undefined>({ length: count });
      const bytes = ENTRY_BYTES + question.length + RECORD_BYTES * recordsOf(answer);
      entry = { question, form, answer, variants, uses: new Uint8Array(count), bytes, used: false };
      this.#entries.set(key, entry);
      this.#bytes += entry.bytes;
    }
    const change = encoded.bytes.length - (entry.variants[slot]?.bytes.length ?? 0);
    entry.variants[slot] = encoded;
    entry.uses[slot] = 1;
    entry.bytes += change;
    this.#bytes += change;
    if (this.#entries.size > ENTRIES_MAX || this.#bytes > this.#bytesMax) this.#evict(entry);
  }

  /** Second-chance eviction: drops the oldest entries, but requeues those used since the last pass. */
  #evict(keep: Entry): void {
    let chances = this.#entries.size;
    for (const [key, entry] of this.#entries) {
      if (this.#entries.size <= ENTRIES_MAX && this.#bytes <= this.#bytesMax) return;
      if (entry === keep) continue;
      if (entry.used && chances > 0) {
        chances -= 1;
        entry.used = false;
        this.#entries.delete(key);
        this.#entries.set(key, entry);
      } else this.#drop(key, entry);
    }
  }

  #drop(key: number, entry: Entry): void {
    this.#entries.delete(key);
    this.#bytes -= entry.bytes;
  }
}

function recordsOf({ rows }: DnsAnswer): number {
  let records = 0;
  for (const { answers, additionals } of rows) records += answers.length + additionals.length;
  return records;
}

/** FNV-1a of the question and the form. A collision only makes one entry replace the other. */
function hashOf(packet: Uint8Array, questionEnd: number, form: number): number {
  let hash = 0x811c9dc5 ^ form;
  for (let at = HEADER_BYTES; at < questionEnd; at += 1) hash = Math.imul(hash ^ packet[at]!, 0x01000193);
  return hash ^ (hash >>> 15);
}

function isQuestion(question: Uint8Array, packet: Uint8Array, questionEnd: number): boolean {
  if (question.length !== questionEnd - HEADER_BYTES) return false;
  for (let at = 0; at < question.length; at += 1) if (question[at] !== packet[HEADER_BYTES + at]) return false;
  return true;
}

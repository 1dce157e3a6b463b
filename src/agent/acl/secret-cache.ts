// A bounded cache whose keys are secrets. A `Map` does not compare keys in constant time, and hashing them with SHA-256
// costs more than a cached read. So entries are found by a seeded hash, and the secret is then compared in constant
// time.
import { text, utf8 } from "../../util/bytes.ts";

/** How many entries one insertion examines for eviction. */
const EVICTION_STEPS = 64;

/** A cached value. */
export interface Cached {
  /** A pinned value is not evicted. */
  readonly isPinned: boolean;
  /** Called when it leaves the cache. */
  end(): void;
}

interface Slot<V> {
  readonly secret: string;
  readonly value: V;
  readonly weight: number;
  wasUsed: boolean;
}

/** Compares two secrets. The time does not depend on where they differ. */
export function isSameSecret(given: string, known: string): boolean {
  if (given.length !== known.length) return false;
  let differing = 0;
  for (let at = 0; at < given.length; at++) differing |= given.charCodeAt(at) ^ known.charCodeAt(at);
  return differing === 0;
}

/** Values by secret, with second-chance eviction. */
export class SecretCache<V extends Cached> {
  readonly #slots = new Map<number, Slot<V>>();
  readonly #sizeMax: number;
  readonly #seed: number;
  readonly #weigh: (value: V) => number;
  #size = 0;

  /** @param weigh how much of `sizeMax` a value takes. */
  constructor(sizeMax: number, seed: number, weigh: (value: V) => number = () => 1) {
    this.#weigh = weigh;
    this.#sizeMax = sizeMax;
    this.#seed = seed | 0;
  }

  get(secret: string): V | undefined {
    const slot = this.#slots.get(this.#hash(secret));
    if (slot === undefined || !isSameSecret(secret, slot.secret)) return undefined;
    slot.wasUsed = true;
    return slot.value;
  }

  set(secret: string, value: V): void {
    const hash = this.#hash(secret);
    this.#drop(hash);
    const weight = this.#weigh(value);
    this.#size += weight;
    this.#makeRoom();
    // Copy the secret. It may be a slice that keeps a whole request in memory.
    this.#slots.set(hash, { secret: text(utf8(secret)), value, weight, wasUsed: false });
  }

  delete(secret: string): void {
    if (this.get(secret) !== undefined) this.#drop(this.#hash(secret));
  }

  clear(): void {
    for (const hash of this.#slots.keys()) this.#drop(hash);
  }

  #drop(hash: number): void {
    const slot = this.#slots.get(hash);
    if (slot === undefined) return;
    this.#slots.delete(hash);
    this.#size -= slot.weight;
    slot.value.end();
  }

  #makeRoom(): void {
    let steps = 0;
    for (const [hash, slot] of this.#slots) {
      if (this.#size <= this.#sizeMax || ++steps > EVICTION_STEPS) return;
      if (slot.value.isPinned || (slot.wasUsed && steps < EVICTION_STEPS / 2)) {
        this.#slots.delete(hash);
        this.#slots.set(hash, slot);
      } else this.#drop(hash);
      slot.wasUsed = false;
    }
  }

  /** Returns a 53-bit hash. A collision only evicts the other entry. */
  #hash(secret: string): number {
    let high = this.#seed;
    let low = ~high;
    for (let at = 0; at < secret.length; at++) {
      const code = secret.charCodeAt(at);
      high = Math.imul(high ^ (high >>> 15) ^ code, 0x9e3779b1);
      low = Math.imul(low ^ (low >>> 13) ^ code, 0x85ebca6b);
    }
    return (high >>> 11) * 2 ** 32 + (low >>> 0);
  }
}

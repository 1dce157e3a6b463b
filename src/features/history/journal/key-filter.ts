// A Bloom filter of the keys that a file has rows for, so that a read of a few keys passes over most files.
import { fnv1a32 } from "../../../util/fnv.ts";
import type { JournalHead } from "./rows.ts";

/** Together, they make about one file in 300 a false hit. Files store the filter, so its hashes must not change. */
const BITS_A_KEY = 12;
const PROBES = 8;

function bitOf({ length }: Uint8Array, hash: number, probe: number): number {
  const mixed = Math.imul(hash + probe * 0x9e3779b1, 0x85ebca6b);
  return (Math.imul(mixed ^ (mixed >>> 15), 0xc2b2ae35) >>> 4) % (length * 8);
}

/** Collects the keys of rows. */
export class RowKeys {
  readonly #hashes = new Set<number>();
  #hasJump = false;

  add({ table, key }: Pick<JournalHead, "table" | "key">): void {
    if (table === "kv") this.#hashes.add(fnv1a32(key));
    else if (table === "jump") this.#hasJump = true;
  }

  /** Undefined if there is a `jump` row, which concerns every key. */
  filter(): Uint8Array | undefined {
    if (this.#hasJump) return undefined;
    const filter = new Uint8Array(8 + Math.ceil((this.#hashes.size * BITS_A_KEY) / 8));
    for (const hash of this.#hashes) setBits(filter, hash);
    return filter;
  }
}

function setBits(filter: Uint8Array, hash: number): void {
  for (let probe = 0; probe < PROBES; probe++) {
    const bit = bitOf(filter, hash, probe);
    filter[bit >> 3]! |= 1 << (bit & 7);
  }
}

/** The keys of rows that were read back. */
export function rowKeysOf(heads: readonly JournalHead[]): RowKeys {
  const keys = new RowKeys();
  for (const head of heads) keys.add(head);
  return keys;
}

/** False if the file certainly has no row of the key. */
export function mayHave(filter: Uint8Array, key: string): boolean {
  const hash = fnv1a32(key);
  for (let probe = 0; probe < PROBES; probe++) {
    const bit = bitOf(filter, hash, probe);
    if ((filter[bit >> 3]! & (1 << (bit & 7))) === 0) return false;
  }
  return true;
}

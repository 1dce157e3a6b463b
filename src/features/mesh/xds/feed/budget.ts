// Counts the memory of an agent's xDS streams. Limits on single lists would still multiply with the number of streams.
import type { Item } from "../offer.ts";

const MIB = 2 ** 20;
/** The streams' part of the heap. */
const HEAP_SHARE = 1 / 3;
/** One token's part of the streams' memory. */
const TOKEN_SHARE = 3 / 4;
/** For a platform that does not know its heap. */
const HEAP_BYTES = 1536 * MIB;

/** Estimates of what each thing takes, in bytes. Names are repeated in requests, answers and messages. */
export const BYTES = {
  name: (name: string): number => 128 + 2 * name.length,
  source: (key: string): number => 2048 + 3 * key.length,
  reading: (key: string): number => 4096 + 12 * key.length,
  item: ({ json, bytes, uses }: Item): number => 512 + json.length + bytes.length + 64 * uses.length,
  /** A source or an item in the offer of one stream. */
  offered: 192,
} as const;

/** A stream needs more than it may have. */
export class LimitReached extends Error {}

/** The streams of one token. */
export interface Account {
  bytes: number;
}

/** The memory of all tokens. */
export class Budget {
  bytes = 0;
  readonly bytesMax: number;
  /** How many sources have each item. Tokens share items, so the agent counts each once. */
  readonly #holders = new Map<Item, number>();

  constructor(heapBytes: number = HEAP_BYTES) {
    this.bytesMax = heapBytes * HEAP_SHARE;
  }

  /** Counts more bytes, or fewer if they are negative. @throws LimitReached, and then counts nothing */
  add(account: Account, bytes: number, newBytes: number = bytes): void {
    const refusal = (who: string, max: number): LimitReached =>
      new LimitReached(
        `${who} may use at most ${Math.round(max / MIB)} MiB: follow fewer services, connect some clients to other agents, or raise the agent's heap`,
      );
    if (bytes > 0 && account.bytes + bytes > this.bytesMax * TOKEN_SHARE)
      throw refusal("The streams of one token", this.bytesMax * TOKEN_SHARE);
    if (newBytes > 0 && this.bytes + newBytes > this.bytesMax) throw refusal("An agent's xDS streams", this.bytesMax);
    account.bytes += bytes;
    this.bytes += newBytes;
  }

  /** @throws LimitReached, and then counts nothing */
  hold(account: Account, item: Item): void {
    const holders = this.#holders.get(item) ?? 0;
    this.add(account, BYTES.item(item), holders === 0 ? BYTES.item(item) : 0);
    this.#holders.set(item, holders + 1);
  }

  release(account: Account, item: Item): void {
    const holders = this.#holders.get(item)! - 1;
    this.add(account, -BYTES.item(item), holders === 0 ? -BYTES.item(item) : 0);
    if (holders === 0) this.#holders.delete(item);
    else this.#holders.set(item, holders);
  }
}

// A hub's pending updates for a spoke. A spoke cannot be called, so it gets updates in the replies to its own calls.
// A reply can be lost, so each call acknowledges the last reply received.
import type { Update } from "./types.ts";
import { keyOf, kindOf, type QueuedUpdate } from "./update-queue.ts";

const slotOf = ({ update }: QueuedUpdate): string => `${kindOf(update)} ${keyOf(update)}`;

/** Updates for one spoke, resent until it acknowledges them. */
export class Outbox {
  readonly #waiting = new Map<string, QueuedUpdate>();
  #sent: readonly QueuedUpdate[] = [];
  #sequence = 0;
  readonly #depth: number;
  /** The last contact with the spoke. */
  heardMs = 0;

  /** @param depth the capacity. On overflow the oldest update is dropped, and push-pull repairs the loss. */
  constructor(depth: number) {
    this.#depth = depth;
  }

  put(item: QueuedUpdate): void {
    const slot = slotOf(item);
    this.#waiting.delete(slot);
    this.#waiting.set(slot, item);
    if (this.#waiting.size <= this.#depth) return;
    for (const key of this.#waiting.keys()) {
      this.#waiting.delete(key);
      return;
    }
  }

  /** Acknowledges reply `received` and returns the next updates, up to `bytes`. The first update always fits. */
  take(received: number, bytes: number): { sequence: number; updates: Update[] } {
    if (received === this.#sequence) {
      for (const item of this.#sent) if (this.#waiting.get(slotOf(item)) === item) this.#waiting.delete(slotOf(item));
    }
    const sent: QueuedUpdate[] = [];
    let left = bytes;
    for (const item of this.#waiting.values()) {
      if (item.size > left && sent.length > 0) break;
      sent.push(item);
      left -= item.size;
    }
    this.#sent = sent;
    this.#sequence += 1;
    return { sequence: this.#sequence, updates: sent.map(({ update }) => update) };
  }
}

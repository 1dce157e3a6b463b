// Only so many long lists may be in progress at once, and a further read gets a 429. This file queues such a read
// instead of passing the refusal on. It holds no rows while it waits, and runs again when there is room.
import type { Agent } from "../../../src/agent/agent.ts";
import { turnsOf } from "../../../src/host/long-work-turns.ts";
import type { Reply } from "../../../src/http/reply.ts";
import { CapacityGate } from "../../../src/http/watch/room.ts";

const WAITING_MAX = 256;
/** Clients give up after 20 s of silence. */
const WAIT_MS = 15_000;
/** How often the first read in the queue looks for room. */
const LOOK_MS = 50;

/** The reads that wait at one object. */
export class WaitingLists {
  readonly #turn = new CapacityGate(1);
  #count = 0;

  /** Returns the refusal if too many wait, or for too long. @param read must not block */
  async serve({ timers, tokens }: Agent, token: string, read: () => Reply | Promise<Reply>): Promise<Reply> {
    const first = await read();
    if (first.status !== 429 || this.#count >= WAITING_MAX) return first;
    const { streams, bodies } = turnsOf(timers);
    const isFull = (): boolean => [streams, bodies].some((places) => places.isFull(token || tokens.default));
    if (!isFull()) return first;
    const untilMs = timers.now + WAIT_MS;
    this.#count++;
    try {
      await this.#turn.enter(first, 1);
      while (timers.now < untilMs) {
        const reply = isFull() ? first : await read();
        if (reply.status !== 429 || !isFull()) return reply;
        await timers.sleep(LOOK_MS);
      }
      return first;
    } finally {
      this.#count--;
      this.#turn.leave(first);
    }
  }
}

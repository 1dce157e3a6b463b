// A fixed number of connections, and the queue of the requests that wait for one. It has no timer of its own.
import { QUEUE_MAX } from "../retries-and-timeouts.ts";

/** One request's place in a lane. */
export interface Turn {
  /** Set while it is in the queue. It aborts when the request may start, or has left. */
  queued?: AbortController;
}

/** Runs requests in the order in which they came. */
export class Lane {
  /** When the last reply came, so that those who wait can tell a long queue from a silent agent. */
  answeredAt: number = -Infinity;
  readonly waiting: Set<Turn> = new Set();
  /** When each began, the oldest first. */
  readonly #running = new Map<Turn, number>();
  readonly #size: number;
  readonly #leaseMs: number;
  readonly #now: () => number;

  /** @param leaseMs a request that takes longer no longer counts, so that dead connections cannot block the lane */
  constructor(size: number, leaseMs: number, now: () => number) {
    this.#size = size;
    this.#leaseMs = leaseMs;
    this.#now = now;
  }

  get isEmpty(): boolean {
    return !this.#running.size;
  }

  /** The caller must `leave` later. @throws Error if the queue is full */
  join(): Turn {
    const turn: Turn = {};
    this.advance();
    if (this.waiting.size >= QUEUE_MAX)
      throw new Error(`${QUEUE_MAX} calls wait for this agent already, so this one was not sent: make fewer at once`);
    if (this.#running.size < this.#size) this.#running.set(turn, this.#now());
    else {
      turn.queued = new AbortController();
      this.waiting.add(turn);
    }
    return turn;
  }

  leave(turn: Turn): void {
    this.#running.delete(turn);
    this.#dequeue(turn);
    this.advance();
  }

  /** Gives the free connections to those who have waited longest. */
  advance(): void {
    const nowMs = this.#now();
    for (const [turn, since] of this.#running) {
      if (nowMs - since < this.#leaseMs) break;
      this.#running.delete(turn);
    }
    while (this.waiting.size && this.#running.size < this.#size) {
      const turn = this.waiting.values().next().value!;
      this.#running.set(turn, nowMs);
      this.#dequeue(turn);
    }
  }

  #dequeue(turn: Turn): void {
    this.waiting.delete(turn);
    // Without a reason, the runtime would make an error with a stack.
    turn.queued?.abort(0);
    turn.queued = undefined;
  }
}

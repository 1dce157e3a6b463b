// A number of connections, and the queue of the requests that wait for one. It has no timer of its own.
import { OVERTAKES_MAX, QUEUE_MAX } from "../retries-and-timeouts.ts";

/** One request's place in a lane. */
export interface Turn {
  /** Set while it is in the queue. It aborts when the request may start, or has left. */
  queued?: AbortController;
  hasWaited?: boolean;
  older?: Turn;
  newer?: Turn;
}

/**
 * Runs requests in the order in which they came. If callers give up waiting, the oldest have no time left for a reply,
 * and that order would fail them all. So each one who gives up lets the newest overtake (adaptive LIFO).
 */
export class RequestLane {
  /** When the last reply came, so that those who wait can tell a long queue from a silent agent. */
  answeredAt: number = -Infinity;
  waiting = 0;
  #oldest: Turn | undefined;
  #newest: Turn | undefined;
  /** How many may overtake, and how many have done so in a row. */
  #allowed = 0;
  #overtakes = 0;
  /** When each began, the oldest first. */
  readonly #running = new Map<Turn, number>();
  readonly #size: () => number;
  readonly #leaseMs: number;
  readonly #now: () => number;

  /** @param leaseMs a request that takes longer no longer counts, so that dead connections cannot block the lane */
  constructor(size: () => number, leaseMs: number, now: () => number) {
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
    if (this.waiting >= QUEUE_MAX)
      throw new Error(`${QUEUE_MAX} calls wait for this agent already, so this one was not sent: make fewer at once`);
    if (this.#running.size < this.#size()) this.#running.set(turn, this.#now());
    else this.#enqueue(turn);
    return turn;
  }

  leave(turn: Turn, hasGivenUp = false): void {
    if (hasGivenUp && turn.hasWaited) this.#allowed = Math.min(this.#allowed + 1, this.#size());
    if (turn.queued) this.#dequeue(turn);
    this.#running.delete(turn);
    this.advance();
  }

  /** Gives the free connections to those who wait. */
  advance(): void {
    const nowMs = this.#now();
    for (const [turn, since] of this.#running) {
      if (nowMs - since < this.#leaseMs) break;
      this.#running.delete(turn);
    }
    while (this.waiting && this.#running.size < this.#size()) {
      const turn = this.#next();
      this.#running.set(turn, nowMs);
      this.#dequeue(turn);
    }
    if (!this.waiting) this.#allowed = 0;
  }

  #next(): Turn {
    if (this.#allowed && this.#overtakes++ < OVERTAKES_MAX) {
      this.#allowed--;
      return this.#newest!;
    }
    this.#overtakes = 0;
    return this.#oldest!;
  }

  #enqueue(turn: Turn): void {
    turn.queued = new AbortController();
    turn.hasWaited = true;
    turn.older = this.#newest;
    if (turn.older) turn.older.newer = turn;
    else this.#oldest = turn;
    this.#newest = turn;
    this.waiting++;
  }

  #dequeue(turn: Turn): void {
    const { older, newer, queued } = turn;
    if (older) older.newer = newer;
    else this.#oldest = newer;
    if (newer) newer.older = older;
    else this.#newest = older;
    this.waiting--;
    turn.older = turn.newer = turn.queued = undefined;
    // Without a reason, the runtime would make an error with a stack.
    queued!.abort(0);
  }
}

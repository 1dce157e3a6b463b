// A follower's read index requests to its leader (thesis §6.4). One attempt is in flight at a time, and new reads wait
// for the next. Each attempt has a unique context, so a reply to an earlier attempt is never accepted, even across a
// restart (etcd #20418).
import type { Random } from "../util/random.ts";

const CONTEXTS_PER_NONCE = 2 ** 20;

export class ForwardedReads {
  readonly #random: Random;
  #nonce = 0;
  #count = CONTEXTS_PER_NONCE;
  /** The context of the attempt in flight, or 0. */
  context = 0;
  /** The reads in that attempt. */
  refs: number[] = [];
  /** Reads for the next attempt. */
  waiting: number[] = [];
  deadlineMs: number = Infinity;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Begins an attempt with all waiting reads and returns its context. */
  begin(deadlineMs: number): number {
    if (this.#count === CONTEXTS_PER_NONCE) {
      this.#nonce = this.#random.next();
      this.#count = 0;
    }
    this.#count += 1;
    // Below 2^53, never 0, and different after each boot with a new seed.
    this.context = this.#nonce * CONTEXTS_PER_NONCE + this.#count;
    this.refs = this.waiting;
    this.waiting = [];
    this.deadlineMs = deadlineMs;
    return this.context;
  }

  /** Ends the attempt and returns its reads. */
  end(): number[] {
    const { refs } = this;
    this.context = 0;
    this.refs = [];
    this.deadlineMs = Infinity;
    return refs;
  }

  /** Cancels the attempt and returns all reads, including the waiting ones. */
  clear(): number[] {
    const refs = [...this.end(), ...this.waiting];
    this.waiting = [];
    return refs;
  }
}

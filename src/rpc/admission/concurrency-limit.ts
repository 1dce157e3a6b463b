// How many requests of one kind may be in flight. A request that has been sent cannot be taken back, and urgent ones,
// such as the renewal of a session, wait behind it at every hop. So the limit follows the delay, as in TCP Vegas: it
// keeps the servers and links on the way busy, but their queues short.

/** The limit at the start, and the lowest one while no client gives up. Ordinary use never reaches it. */
const NORMAL_LIMIT = 256;
const LIMIT_MIN = 8;
/** A request is on time within twice the latency that it has without a queue, plus this. */
const QUEUE_MS = 200;
/**
 * While clients give up, nothing slower is on time, since a server's queue may be filled by other agents. Nor does a
 * slower answer ever raise the limit: answers would come in ever larger groups, until the pauses look like an outage.
 */
const SLOW_MS = 2000;
/** How long a dropped request or a late answer is remembered. */
const SHEDDING_MS = 5000;

/** A request in flight. */
export interface Started {
  readonly atMs: number;
  /** How many requests it counts as. */
  readonly weight: number;
  /** The weight of all requests up to this one. */
  readonly sequence: number;
  /** The weight that was in flight before it. */
  readonly ahead: number;
}

/** A pure state machine. */
export class ConcurrencyLimit {
  #limit = NORMAL_LIMIT;
  #started = 0;
  /** The highest sequence that has ended. An earlier request that goes on is slow by itself, and is in nobody's way. */
  #ended = 0;
  #unqueuedMs = Infinity;
  #lateAtMs = -Infinity;
  #shedsUntilMs = -Infinity;

  hasRoom(nowMs: number): boolean {
    return this.#inFlight < Math.max(this.#limit, this.#lowest(nowMs));
  }

  /** True if so few are in flight that no limit applies. */
  get isNearlyIdle(): boolean {
    return this.#inFlight < LIMIT_MIN;
  }

  /** False while all answers are on time. The limit is then still growing to what the way can take. */
  isSaturated(nowMs: number): boolean {
    return nowMs - this.#lateAtMs < SHEDDING_MS;
  }

  /** True if a request was dropped lately. */
  isShedding(nowMs: number): boolean {
    return nowMs < this.#shedsUntilMs;
  }

  /** Records that a request was dropped. */
  shed(nowMs: number): void {
    this.#shedsUntilMs = nowMs + SHEDDING_MS;
  }

  start(nowMs: number, weight: number): Started {
    const ahead = this.#inFlight;
    return { atMs: nowMs, weight, sequence: (this.#started += weight), ahead };
  }

  /** @param isAnswered false if no server answered. Its time then says nothing about queues. */
  end(nowMs: number, request: Started, isAnswered: boolean): void {
    if (isAnswered) this.#adjust(nowMs, request);
    this.#ended = Math.max(this.#ended, request.sequence);
  }

  get #inFlight(): number {
    return this.#started - this.#ended;
  }

  #lowest(nowMs: number): number {
    return this.isShedding(nowMs) ? LIMIT_MIN : NORMAL_LIMIT;
  }

  /** A limit that is in use doubles in a round trip. A late answer cuts it to what would have been on time. */
  #adjust(nowMs: number, { atMs, weight, ahead }: Started): void {
    const latencyMs = nowMs - atMs;
    if (ahead < LIMIT_MIN || latencyMs < this.#unqueuedMs) this.#unqueuedMs = latencyMs;
    const onTimeMs = Math.min(2 * this.#unqueuedMs + QUEUE_MS, this.isShedding(nowMs) ? SLOW_MS : Infinity);
    const limit = Math.max(this.#limit, this.#lowest(nowMs));
    if (latencyMs > onTimeMs) {
      this.#limit = Math.min(limit, (ahead * onTimeMs) / latencyMs);
      this.#lateAtMs = nowMs;
    } else if (this.#inFlight >= limit && latencyMs <= SLOW_MS) this.#limit = limit + weight;
  }
}

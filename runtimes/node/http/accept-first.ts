// Lets a busy port accept the connections that wait for it. libuv accepts one in each turn of the event loop, so a new
// client would wait a long turn for each one ahead of it, and its heartbeat could come too late. While connections
// arrive in every turn, other work therefore waits, which keeps the turns short.
import { setImmediate } from "node:timers";
import { ACCEPTS_ONE_AT_A_TIME } from "../workarounds.ts";

/** A connection in each of this many turns shows that more are waiting. */
const QUEUE_TURNS = 3;
/**
 * Other work waits for this many turns, and twice as many each time that connections are left over. A limit in time
 * would let no connection in on a starved machine.
 */
const FIRST_TURNS = 64;
const TURNS_MAX = 256;
const READ_AHEADS_MAX = 32;

/** Accepts in rounds, between which other work goes on. */
export class AcceptRounds {
  readonly #onEnded: () => void;
  #turns = 0;
  #turnsAllowed = FIRST_TURNS;
  #hasAccepted = false;
  #isCounting = false;

  constructor(onEnded: () => void) {
    this.#onEnded = onEnded;
  }

  /** True while other work should wait. */
  get isAccepting(): boolean {
    return this.#turns >= QUEUE_TURNS;
  }

  /** Reports a connection that was accepted in this turn. */
  noteAccepted(): void {
    if (!ACCEPTS_ONE_AT_A_TIME) return;
    if (!this.#isCounting) setImmediate(this.#endTurn);
    this.#isCounting = this.#hasAccepted = true;
  }

  /**
   * Reports a request that came through `node:http`. That buffers a request's body while it waits, so each such request
   * shortens the round, and only a few can pile up in one.
   */
  noteReadAhead(): void {
    if (this.isAccepting) this.#turns += TURNS_MAX / READ_AHEADS_MAX;
  }

  readonly #endTurn = (): void => {
    const hasMore = this.#hasAccepted;
    this.#hasAccepted = false;
    this.#turns += 1;
    this.#isCounting = hasMore && this.#turns < this.#turnsAllowed;
    if (this.#isCounting) return void setImmediate(this.#endTurn);
    this.#turnsAllowed = hasMore ? Math.min(TURNS_MAX, 2 * this.#turnsAllowed) : FIRST_TURNS;
    this.#turns = 0;
    this.#onEnded();
  };
}

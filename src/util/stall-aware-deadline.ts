// The rule that an agent's own delay does not count against those whom it waits for. A timer fires before the sockets
// are read, so after a stall a plain timeout would fire although the answer is waiting there. The time is therefore
// counted in ticks, each in its own turn of the event loop, and a late tick moves the deadline by as much.

/** The ticks of one deadline: more than the turns that a name lookup, a TLS handshake and a request need together. */
const TICKS = 20;
/** A tick that is at most this late does not move the deadline. The timers of a healthy agent are this late too. */
export const JITTER_MS = 10;
/** The most that delays add besides the longest one, so that an agent that is always late still decides. */
const EXCUSED_MS_MAX = 30_000;
/** A renewal needs nothing from the agent but to be read, so only this last part of a TTL is counted in ticks. */
export const RENEWAL_WATCH_MS = 2000;

/** A deadline that moves while the agent is delayed. All times are monotonic milliseconds. */
export class StallAwareDeadline {
  /** When it passes, if there is no further delay. */
  at: number;
  readonly #tickMs: number;
  /** How many ticks follow the next one. */
  #ticksLeft = TICKS - 1;
  #excusedMs = 0;
  #longestMs = 0;
  /** Set once the agent has been given a last tick in which to read its sockets. The deadline then moves no more. */
  #hasListened = false;

  /** @param watchMs counts only this last part of `limitMs` in ticks. */
  constructor(now: number, limitMs: number, watchMs: number = limitMs) {
    this.at = now + limitMs;
    this.#tickMs = Math.min(limitMs, watchMs) / TICKS;
  }

  /** When `tick` is due. */
  get tickAt(): number {
    return this.at - this.#ticksLeft * this.#tickMs;
  }

  /** Returns true if the deadline has passed. */
  tick(now: number): boolean {
    const lateMs = now - this.tickAt;
    if (lateMs <= JITTER_MS || this.#hasListened) return this.#ticksLeft-- === 0;
    this.#excusedMs += lateMs;
    this.#longestMs = Math.max(this.#longestMs, lateMs);
    // A late last tick gets one more, in which the agent reads what has arrived.
    this.#hasListened = this.#ticksLeft === 0 || this.#excusedMs - this.#longestMs > EXCUSED_MS_MAX;
    if (this.#hasListened) {
      this.at = Math.max(this.at, now + this.#tickMs);
      this.#ticksLeft = 0;
    } else {
      this.at += lateMs;
      this.#ticksLeft -= 1;
    }
    return false;
  }
}

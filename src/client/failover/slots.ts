// Idempotency keys in the strict form, in which a write goes to `/v1/once/` with a key, a sequence number and its start
// time. A key is a slot that is reused, as in NFSv4.1 (RFC 8881, 2.10.6): the next write in it releases the last
// result, so the store keeps one for each call in flight, however many calls there are.
//
// The store refuses a start time that does not fit its own clock, so this also learns that clock from the replies.
import type { Clock } from "../clock.ts";
import { SKEW_MS, SLOT_IDLE_MS } from "../retries-and-timeouts.ts";
import { VERDICT_HEADER } from "./verdict.ts";

/** What all attempts of one write carry. */
export interface Slot {
  readonly key: string;
  readonly sequence: number;
  /** In epoch milliseconds, by the store's clock as far as that is known. */
  readonly startMs: number;
}

/** Returns 128 random bits as text. */
export const randomKey = (clock: Clock): string =>
  Array.from({ length: 4 }, () => Math.floor(clock.random() * 2 ** 32).toString(36)).join("");

/** Returns the URL of a write in the strict form. @param target its path and query below "/v1/" */
export const strictUrl = (address: string, target: string, { key, startMs, sequence }: Slot): string =>
  `${address}/v1/once/${target}${target.includes("?") ? "&" : "?"}once-key=${key}&once-start=${startMs}&once-sequence=${sequence}`;

/** The slots of a process. */
export class Slots {
  readonly #clock: Clock;
  readonly #free: Slot[] = [];
  #made = 0;
  #offsetMs = 0;
  /** Whether the store has accepted or refused a start. */
  #isTested = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  take(): Slot {
    const startMs = Math.floor(this.#clock.wall() + this.#offsetMs);
    const last = this.#free.pop();
    if (last && Math.abs(startMs - last.startMs) < SLOT_IDLE_MS)
      return { key: last.key, sequence: last.sequence + 1, startMs };
    // The count keeps slots apart if a test's `random` is constant.
    return { key: `${randomKey(this.#clock)}-${this.#made++}`, sequence: 1, startMs };
  }

  /** The store refuses a late attempt of this write once the slot has had its next one. */
  release(slot: Slot): void {
    this.#free.push(slot);
  }

  /** Learns the store's time from a reply that took `tookMs`. Slots that are in use keep their start. */
  learn({ headers }: Response, tookMs: number): void {
    const said = headers?.get(VERDICT_HEADER);
    const wallMs = this.#clock.wall();
    if (said === "expired") {
      const storeMs = Number(headers.get("X-Proconsul-Time"));
      if (storeMs) this.#offsetMs = storeMs - wallMs;
      // The free slots are dropped, because a clone of this process may be using them too.
      this.#free.length = 0;
    }
    this.#isTested ||= said === "expired" || said === "honoured";
    // `Date` is only a first guess, since it may be a cache's, a proxy's or a follower's.
    if (this.#isTested || !headers?.get("X-Proconsul-Cluster") || headers.get("Age")) return;
    const errorMs = Date.parse(headers.get("Date") ?? "") - wallMs - this.#offsetMs;
    if (errorMs > SKEW_MS || errorMs < -SKEW_MS - tookMs) this.#offsetMs += errorMs;
  }

  /** The error of a write in doubt whose start the store has refused. */
  expiredError(): Error {
    const ms = Math.abs(this.#offsetMs);
    const why =
      ms > SKEW_MS
        ? `this machine's clock is ${Math.round(ms / 1000)} s ${this.#offsetMs < 0 ? "ahead of" : "behind"} theirs`
        : "a clock has jumped, the process was paused, or they were restored";
    return new Error(`a reply was lost, and the servers refused the repeat: ${why}`);
  }
}

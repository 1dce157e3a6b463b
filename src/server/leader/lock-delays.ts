// The lock delays that start below format 6, where the store cannot record them. Only this leader knows them.
import type { StoredTimes } from "../../host/stored-times.ts";
import type { ReleasedLock } from "../../state/lock-delay-rules.ts";
import { nsPerMs } from "../../util/duration.ts";

/** Expired delays are swept when the table has doubled since the last sweep and has at least this size. */
const SWEEP_MIN = 1024;

export class LockDelays {
  readonly #untilMs = new Map<string, number>();
  #sweepAt = SWEEP_MIN;
  readonly #times: StoredTimes | null;

  /** @param times storage that lets delays survive a sleep, or null to keep them in memory. */
  constructor(times: StoredTimes | null = null) {
    this.#times = times;
  }

  /** True while `key` may not be locked. @param now monotonic milliseconds. */
  delayed(key: string, now: number): boolean {
    const until = this.#times === null ? this.#untilMs.get(key) : this.#times.get(key);
    if (until === undefined || until === null) return false;
    if (now < until) return true;
    this.#forget(key);
    return false;
  }

  /** Starts the delays for locks whose session ended. */
  note(released: readonly ReleasedLock[], now: number): void {
    const delays = this.#times ?? this.#untilMs;
    for (const { key, lockDelayNs } of released) delays.set(key, now + lockDelayNs / nsPerMs);
    if (delays.size < this.#sweepAt) return;
    for (const [key, until] of delays.entries()) if (until <= now) this.#forget(key);
    this.#sweepAt = Math.max(SWEEP_MIN, delays.size * 2);
  }

  #forget(key: string): void {
    this.#untilMs.delete(key);
    this.#times?.delete(key);
  }

  /** The number of tracked keys, including those whose delay has expired. */
  get size(): number {
    return (this.#times ?? this.#untilMs).size;
  }

  /** Drops the in-memory delays when leadership is lost. */
  clear(): void {
    this.#untilMs.clear();
  }
}

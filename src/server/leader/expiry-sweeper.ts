// Deletes overdue keys through the log. Reads and writes already treat them as absent, so a late sweep only delays
// watchers. Sweeps run at multiples of their period on the wall clock. So they stay that far apart without a stored
// time, and a server that sleeps shares the wake-up with its rounds of checks (check/round-clock.ts).
import type { Timer, Timers } from "../../host/timers.ts";
import { backoffMs } from "../../util/backoff.ts";

const PERIOD_MS = 1000;
/** Where the server sleeps, each sweep may cost a wake-up. */
const SLEEPING_PERIOD_MS = 10_000;
/** Keys per entry. Deleting this many blocks every server for a few milliseconds. */
const SWEPT_AT_ONCE = 2048;
/** Timers follow the monotonic clock, so a long wait is split to notice a step of the wall clock. */
const WAIT_MS_MAX = 60_000;
/** The longest delay after a failed sweep. A full disk or a quota may refuse for hours. */
const RETRY_MAX_MS = 60_000;

/** What the sweeper needs from the leader. */
export interface SweeperHost {
  readonly timers: Timers;
  /** True if the server sleeps when idle. Its alarm follows the wall clock. */
  readonly sleeps: boolean;
  wall(): number;
  /** The earliest deadline, or Infinity if there is nothing to sweep. */
  firstDeadlineMs(): number;
  /** Proposes deleting at most `limit` overdue keys. */
  sweep(limit: number): Promise<unknown>;
}

/** Runs on the leader, with one timer for all keys. */
export class ExpirySweeper {
  readonly #host: SweeperHost;
  readonly #periodMs: number;
  #timer: Timer | null = null;
  /** The time on the wall clock that the timer waits for. It is -Infinity during a sweep and before a retry. */
  #dueMs = Infinity;
  #failures = 0;
  /** Tells a sweep that the leadership in which it began has ended. */
  #stops = 0;

  constructor(host: SweeperHost) {
    this.#host = host;
    this.#periodMs = host.sleeps ? SLEEPING_PERIOD_MS : PERIOD_MS;
  }

  /** Sets the timer if the earliest deadline has moved ahead of it. An early timer finds nothing and is set again. */
  schedule(): void {
    const dueMs = Math.ceil(this.#host.firstDeadlineMs() / this.#periodMs) * this.#periodMs;
    if (dueMs >= this.#dueMs) return;
    const { timers, sleeps } = this.#host;
    const waitMs = Math.ceil(dueMs - this.#host.wall());
    timers.cancel(this.#timer);
    this.#dueMs = dueMs;
    this.#timer = timers.after(sleeps ? waitMs : Math.min(waitMs, WAIT_MS_MAX), () => this.#fire(), true);
  }

  stop(): void {
    this.#host.timers.cancel(this.#timer);
    this.#dueMs = Infinity;
    this.#failures = 0;
    this.#stops += 1;
  }

  #fire(): void {
    const nowMs = this.#host.wall();
    if (nowMs >= this.#dueMs && nowMs >= this.#host.firstDeadlineMs()) return void this.#sweep();
    this.#dueMs = Infinity;
    this.schedule();
  }

  /** A backlog goes on in further entries, with other writes between them. */
  async #sweep(): Promise<void> {
    const stops = this.#stops;
    this.#dueMs = -Infinity;
    const isDone = await this.#host.sweep(SWEPT_AT_ONCE).then(
      () => true,
      () => false,
    );
    if (stops !== this.#stops) return;
    if (isDone) {
      this.#failures = 0;
      this.#dueMs = Infinity;
      this.schedule();
    } else {
      const delayMs = backoffMs(this.#failures++, this.#periodMs, RETRY_MAX_MS);
      this.#timer = this.#host.timers.after(delayMs, () => this.#fire(), true);
    }
  }
}

// Timers that end something, such as a session, unless it is renewed in time. A server that sleeps stores their
// deadlines, and resumes from those when it wakes. It may be started anew for every request, so timers that began again
// at each start would never fire.
import type { StoredTimes } from "../../host/stored-times.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import { WorkQueue } from "../../host/work-queue.ts";
import { isOverQuota } from "../../types/error.ts";
import { backoffMs } from "../../util/backoff.ts";
import { wasMissed } from "../../util/missed-deadline.ts";
import { RENEWAL_WATCH_MS } from "../../util/stall-aware-deadline.ts";

/** The first and the longest retry delay for a failed expiry. */
const RETRY_MS = 10_000;
const RETRY_MAX_MS = 640_000;
/** Expiries per event loop turn. A new leader restarts all timers, so abandoned ones expire together. */
const ENDS_A_TURN = 64;

/** The leader's timers of one kind, by ID. */
export class RenewedTimers {
  readonly #timers: Timers;
  readonly #expire: (id: string) => Promise<unknown>;
  readonly #running = new Map<string, Timer>();
  readonly #times: StoredTimes | null;
  readonly #ends: WorkQueue;

  /** @param expire is retried until it succeeds. @param times storage that lets deadlines survive a sleep. */
  constructor(timers: Timers, expire: (id: string) => Promise<unknown>, times: StoredTimes | null) {
    this.#timers = timers;
    this.#expire = expire;
    this.#times = times;
    this.#ends = new WorkQueue(timers, { costMax: ENDS_A_TURN });
  }

  get size(): number {
    return this.#running.size;
  }

  /** When the first timer fires, or Infinity. */
  get firstAt(): number {
    let first = Infinity;
    for (const { at } of this.#running.values()) first = Math.min(first, at);
    return first;
  }

  /** The time until a timer fires, or null if there is none. */
  leftMs(id: string): number | null {
    const timer = this.#running.get(id);
    return timer === undefined ? null : Math.max(0, Math.round(timer.at - this.#timers.now));
  }

  /**
   * Starts a timer anew.
   * @param slackMs a stored deadline stays if it is this close, which saves rows. The timer follows that deadline,
   * so that it fires at the same time whether the server sleeps or not.
   */
  renew(id: string, limitMs: number, slackMs: number): void {
    this.#cancel(id);
    const storedMs = (this.#times?.get(id) ?? -Infinity) - this.#timers.now;
    const isMoved = Math.abs(limitMs - storedMs) > slackMs;
    const timer = this.#start(id, isMoved ? limitMs : storedMs, 0);
    if (isMoved) this.#times?.set(id, timer.at);
  }

  /** Starts a timer anew, in memory only. A stored deadline is deleted, because it would be too early. */
  renewUnstored(id: string, limitMs: number): void {
    this.#cancel(id);
    if ((this.#times?.get(id) ?? null) !== null) this.#times!.delete(id);
    this.#start(id, limitMs, 0);
  }

  /** Resumes a timer from its stored deadline. False if that is absent or was missed. A running timer stays. */
  resume(id: string, now: number, stored?: number): boolean {
    if (this.#running.has(id)) return true;
    const at = stored ?? this.#times?.get(id) ?? null;
    if (at === null || wasMissed(at, now)) return false;
    this.#start(id, Math.max(0, at - now), 0);
    return true;
  }

  remove(id: string): void {
    this.#cancel(id);
    this.#times?.delete(id);
  }

  /** Cancels all timers, and deletes their stored deadlines. */
  removeAll(): void {
    this.clear();
    this.#times?.clear();
  }

  #cancel(id: string): void {
    this.#timers.cancel(this.#running.get(id) ?? null);
    this.#running.delete(id);
  }

  /** Cancels all timers. */
  clear(): void {
    for (const timer of this.#running.values()) this.#timers.cancel(timer);
    this.#running.clear();
  }

  #start(id: string, delayMs: number, retries: number): Timer {
    const end = (): number => {
      // It was renewed at the last moment, or this server is no longer leader.
      if (this.#running.get(id) !== timer) return 1;
      void this.#expire(id).catch((error: unknown) => {
        if (this.#running.get(id) !== timer) return;
        // A quota may refuse for hours, and the locks should be free soon after.
        this.#start(id, backoffMs(retries, RETRY_MS, RETRY_MAX_MS), isOverQuota(error) ? 0 : retries + 1);
      });
      return 1;
    };
    const timer = this.#timers.afterExcludingStalls(
      delayMs,
      () => this.#ends.runOrAdd({ run: end }),
      true,
      RENEWAL_WATCH_MS,
    );
    this.#running.set(id, timer);
    return timer;
  }
}

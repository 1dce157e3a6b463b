// The leader's timers for sessions with a TTL. A session expires between one and two TTLs after its last renewal
// (https://developer.hashicorp.com/consul/docs/automate/session). The timer is set to twice the TTL and restarts on a
// new leader, so an election never expires a session early. A server that wakes from sleep resumes its timers instead:
// it may be started for every request, so restarted timers would never fire.
import type { StoredTimes } from "../../host/stored-times.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import { WorkQueue } from "../../host/work-queue.ts";
import { isOverQuota } from "../../types/error.ts";
import type { Session } from "../../types/records.ts";
import { backoffMs } from "../../util/backoff.ts";
import { nsPerMs, parseDuration } from "../../util/duration.ts";
import { wasMissed } from "../../util/missed-deadline.ts";
import { RENEWAL_WATCH_MS } from "../../util/patient-deadline.ts";

const TTL_FACTOR = 2;
/**
 * Where deadlines are stored, a renewal moves one only by more than this fraction of the TTL, which saves rows. The
 * timer follows the stored deadline, so that a session ends at the same time whether the server sleeps or not.
 */
const WRITTEN_SHARE = 0.5;
/** The first and the longest retry delay for a failed expiry. The locks stay held until it succeeds. */
const RETRY_MS = 10_000;
const RETRY_MAX_MS = 640_000;
/** Expiries per event loop turn. A new leader restarts all timers, so abandoned sessions expire together. */
const ENDS_A_TURN = 64;

export class SessionTimers {
  /** Starts the timers that were put off. */
  beforeReading: (() => void) | null = null;
  readonly #timers: Timers;
  readonly #expire: (id: string) => Promise<unknown>;
  readonly #running = new Map<string, Timer>();
  readonly #times: StoredTimes | null;
  readonly #ends: WorkQueue;

  /** @param expire destroys a session through the log. @param times storage that lets deadlines survive a sleep. */
  constructor(timers: Timers, expire: (id: string) => Promise<unknown>, times: StoredTimes | null = null) {
    this.#timers = timers;
    this.#expire = expire;
    this.#times = times;
    this.#ends = new WorkQueue(timers, { costMax: ENDS_A_TURN });
  }

  /** How many sessions have a timer. */
  get active(): number {
    this.beforeReading?.();
    return this.#running.size;
  }

  /** When the first timer fires, or Infinity. */
  get firstAt(): number {
    let first = Infinity;
    for (const { at } of this.#running.values()) first = Math.min(first, at);
    return first;
  }

  /** The time until a session's timer fires, or null if it has none. */
  leftMs(id: string): number | null {
    this.beforeReading?.();
    const timer = this.#running.get(id);
    return timer === undefined ? null : Math.max(0, Math.round(timer.at - this.#timers.now));
  }

  /** Starts or renews a session's timer, if it has a TTL. */
  renew(session: Session): void {
    this.#cancel(session.ID);
    const ttlMs = sessionTtlMs(session);
    if (ttlMs === 0) return;
    const storedMs = (this.#times?.get(session.ID) ?? -Infinity) - this.#timers.now;
    const isMoved = ttlMs * TTL_FACTOR - storedMs > ttlMs * WRITTEN_SHARE;
    const timer = this.#start(session.ID, isMoved ? ttlMs * TTL_FACTOR : storedMs, 0);
    if (isMoved) this.#times?.set(session.ID, timer.at);
  }

  /** Resumes a timer from its stored deadline, or renews it if that is absent or was missed. A running timer stays. */
  resume(session: Session, now: number): void {
    if (this.#running.has(session.ID)) return;
    const at = this.#times?.get(session.ID) ?? null;
    if (at === null || wasMissed(at, now)) this.renew(session);
    else this.#start(session.ID, Math.max(0, at - now), 0);
  }

  remove(id: string): void {
    this.#cancel(id);
    this.#times?.delete(id);
  }

  #cancel(id: string): void {
    this.#timers.cancel(this.#running.get(id) ?? null);
    this.#running.delete(id);
  }

  /** Restarts every session's timer from now. */
  restart(sessions: readonly Session[]): void {
    this.clear();
    this.#times?.clear();
    for (const session of sessions) this.renew(session);
  }

  /** Cancels all timers. */
  clear(): void {
    for (const timer of this.#running.values()) this.#timers.cancel(timer);
    this.#running.clear();
  }

  #start(id: string, delayMs: number, retries: number): Timer {
    const end = (): number => {
      // The session was renewed at the last moment, or this server is no longer leader.
      if (this.#running.get(id) !== timer) return 1;
      void this.#expire(id).catch((error: unknown) => {
        if (this.#running.get(id) !== timer) return;
        // A quota may refuse for hours, and the locks should be free soon after.
        this.#start(id, backoffMs(retries, RETRY_MS, RETRY_MAX_MS), isOverQuota(error) ? 0 : retries + 1);
      });
      return 1;
    };
    const timer = this.#timers.patiently(delayMs, () => this.#ends.runOrAdd({ run: end }), true, RENEWAL_WATCH_MS);
    this.#running.set(id, timer);
    return timer;
  }
}

/** The session's TTL in milliseconds, 0 for none. The store holds only TTLs that parse. */
function sessionTtlMs(session: Session): number {
  return session.TTL === "" ? 0 : parseDuration(session.TTL) / nsPerMs;
}

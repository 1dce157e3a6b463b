// The leader's timers for sessions with a TTL. A session expires between one and two TTLs after its last renewal
// (https://developer.hashicorp.com/consul/docs/automate/session). The timer is set to twice the TTL and restarts on a
// new leader, so an election never expires a session early.
import type { StoredTimes } from "../../host/stored-times.ts";
import type { Timers } from "../../host/timers.ts";
import type { Session } from "../../types/records.ts";
import { nsPerMs, parseDuration } from "../../util/duration.ts";
import { RenewedTimers } from "./renewed-timers.ts";

const TTL_FACTOR = 2;
/** Where deadlines are stored, a renewal moves one only by more than this fraction of the TTL. */
const WRITTEN_SHARE = 0.5;

export class SessionTimers {
  /** Starts the timers that were put off. */
  beforeReading: (() => void) | null = null;
  readonly #running: RenewedTimers;

  /** @param expire destroys a session through the log. @param times storage that lets deadlines survive a sleep. */
  constructor(timers: Timers, expire: (id: string) => Promise<unknown>, times: StoredTimes | null = null) {
    this.#running = new RenewedTimers(timers, expire, times);
  }

  /** How many sessions have a timer. */
  get active(): number {
    this.beforeReading?.();
    return this.#running.size;
  }

  /** When the first timer fires, or Infinity. */
  get firstAt(): number {
    return this.#running.firstAt;
  }

  /** The time until a session's timer fires, or null if it has none. */
  leftMs(id: string): number | null {
    this.beforeReading?.();
    return this.#running.leftMs(id);
  }

  /** Starts or renews a session's timer, if it has a TTL. The store holds only TTLs that parse. */
  renew({ ID, TTL }: Session): void {
    const ttlMs = TTL === "" ? 0 : parseDuration(TTL) / nsPerMs;
    if (ttlMs > 0) this.#running.renew(ID, ttlMs * TTL_FACTOR, ttlMs * WRITTEN_SHARE);
  }

  /** Resumes a timer from its stored deadline, or renews it if that is absent or was missed. A running timer stays. */
  resume(session: Session, now: number): void {
    if (!this.#running.resume(session.ID, now)) this.renew(session);
  }

  remove(id: string): void {
    this.#running.remove(id);
  }

  /** Restarts every session's timer from now. */
  restart(sessions: readonly Session[]): void {
    this.#running.removeAll();
    for (const session of sessions) this.renew(session);
  }

  /** Cancels all timers. */
  clear(): void {
    this.#running.clear();
  }
}

// The leader's timers for sessions with a TTL. A session expires between one and two TTLs after its last renewal
// (https://developer.hashicorp.com/consul/docs/automate/session). The timer is set to twice the TTL and restarts on a
// new leader, so an election never expires a session early. A strict TTL is not doubled: see "Strict TTLs" in
// ../DESIGN.md.
import type { StoredTimes } from "../../host/stored-times.ts";
import type { Timers } from "../../host/timers.ts";
import { strictLimitMs } from "../../state/lock-delay-rules.ts";
import type { Session } from "../../types/records.ts";
import { nsPerMs, parseDuration } from "../../util/duration.ts";
import { RenewedTimers } from "./renewed-timers.ts";

const TTL_FACTOR = 2;
/** Where deadlines are stored, a renewal moves one only by more than this fraction of the TTL. */
const WRITTEN_SHARE = 0.5;

/** The store holds only TTLs that parse. */
const ttlMsOf = ({ TTL }: Session): number => (TTL === "" ? 0 : parseDuration(TTL) / nsPerMs);

export class SessionTimers {
  /** A server that wakes may not have loaded its sessions yet (deferred-sessions.ts). This starts their timers. */
  beforeReading: (() => void) | null = null;
  readonly #running: RenewedTimers;
  /** The sessions whose expiry is on its way through the log. */
  readonly #expiring = new Set<string>();

  /** @param expire destroys a session through the log. @param times storage that lets deadlines survive a sleep. */
  constructor(timers: Timers, expire: (id: string) => Promise<unknown>, times: StoredTimes | null = null) {
    const end = (id: string): Promise<unknown> => {
      this.#expiring.add(id);
      return expire(id).finally(() => this.#expiring.delete(id));
    };
    this.#running = new RenewedTimers(timers, end, times);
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

  /** Starts or renews a session's timer, if it has a TTL. False if that is strict, and the session is expiring. */
  renew(session: Session): boolean {
    const { ID, StrictTTL } = session;
    const ttlMs = ttlMsOf(session);
    if (StrictTTL === true) this.#running.renewUnstored(ID, strictLimitMs(ttlMs));
    else if (ttlMs > 0) this.#running.renew(ID, ttlMs * TTL_FACTOR, ttlMs * WRITTEN_SHARE);
    return StrictTTL !== true || !this.#expiring.has(ID);
  }

  /** Resumes a timer from its stored deadline, or renews it if that is absent or was missed. A running timer stays. */
  resume(session: Session, now: number): void {
    if (this.#running.resume(session.ID, now)) return;
    // This deadline is stored until the next renewal, or a server that starts for each alarm would never reach it.
    if (session.StrictTTL === true) this.#running.renew(session.ID, strictLimitMs(ttlMsOf(session)), 0);
    else this.renew(session);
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

// Saves a server that sleeps from loading all its sessions at each wake-up, only to set their TTL timers. It stores one
// time, that of the earliest expiry, and leaves the sessions on storage until then.
//
// The time is stored under the index of the last change to any session. A write of a session changes that index,
// whichever version of Proconsul makes it, so an outdated time is never found.
import type { StoredTimes } from "../../host/stored-times.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import { OperationalError } from "../../types/error.ts";

/** Loading fewer sessions costs less than storing the time. */
const SESSIONS_MIN = 16;
/** The time is stored after this much quiet, which is before an idle agent stops its timers. */
const QUIET_MS = 250;

/** The sessions of a leader. */
export interface DeferredHost {
  readonly times: StoredTimes;
  readonly timers: Timers;
  /** The index of the last change to any session. */
  index(): number;
  /** Loads the sessions, and starts the timers of those that have none. */
  resume(): void;
  /** How many sessions there are, and the first of the running timers, or Infinity. */
  running(): { count: number; firstAt: number };
}

/** Stands in for the timers of the sessions that are not loaded. */
export class DeferredSessions {
  readonly #host: DeferredHost;
  /** No session that lacks a timer expires earlier. Null once all have their timers. */
  #firstAt: number | null = null;
  #due: Timer | null = null;
  #quiet: Timer | null = null;

  constructor(host: DeferredHost) {
    this.#host = host;
  }

  start(): void {
    const { times, timers, index } = this.#host;
    const at = (this.#firstAt = times.get(String(index())) ?? timers.now);
    if (at <= timers.now) this.resume();
    else if (at < Infinity) this.#due = timers.at(at, () => this.resume(), true);
  }

  /** Gives every session its timer now. */
  resume(): void {
    if (this.#firstAt === null) return;
    this.stop();
    this.#host.resume();
    this.changed();
  }

  /** All timers have restarted, maybe for other sessions with the same index. */
  restarted(): void {
    this.stop();
    this.#host.times.clear();
    this.changed();
  }

  changed(): void {
    const { timers } = this.#host;
    if (this.#quiet?.pending !== true) this.#quiet = timers.after(QUIET_MS, () => this.#store());
  }

  stop(): void {
    for (const timer of [this.#due, this.#quiet]) this.#host.timers.cancel(timer);
    this.#firstAt = null;
  }

  #store(): void {
    const { times, timers, index, running } = this.#host;
    const { count, firstAt } = running();
    const name = String(index());
    if (count < SESSIONS_MIN || (times.get(name) ?? -Infinity) > timers.now) return;
    try {
      for (const [old] of times.entries()) if (old !== name) times.delete(old);
      times.set(name, Math.min(firstAt, this.#firstAt ?? Infinity));
    } catch (error) {
      // Without the time, the next start loads the sessions.
      if (!(error instanceof OperationalError)) throw error;
    }
  }
}

// Reaps tombstones after 15 minutes, which gives clients with an older index time to catch up (Consul: tombstone_ttl).
// It runs every 30 seconds and writes through the log, so that all servers reap the same ones.
import type { StoredTimes } from "../../host/stored-times.ts";
import type { Timer, Timers } from "../../host/timers.ts";

const TTL_MS = 15 * 60_000;
const GRANULARITY_MS = 30_000;
/** Tombstones per entry. Reaping this many blocks every server for a few milliseconds. */
const REAPED_AT_ONCE = 4096;

export interface ReaperHost {
  /** Storage that lets tombstone ages survive a sleep. Null on platforms that do not sleep. */
  readonly times: StoredTimes | null;
  readonly timers: Timers;
  now(): number;
  /** The index is 0 if there are none. */
  tombstones(): { maxIndex: number };
  /** Proposes reaping at most `limit` tombstones up to `index`. Resolves to the number reaped. */
  reap(index: number, limit: number): Promise<unknown>;
}

/** Runs on the leader. A new leader restarts the clock, so tombstones may live longer but never shorter. */
export class TombstoneReaper {
  readonly #host: ReaperHost;
  /** Samples of the highest tombstone index over time, oldest first. */
  readonly #seen: { index: number; at: number }[] = [];
  #timer: Timer | null = null;
  /** Wakes a sleeping server when the next reap is due. */
  #alarm: Timer | null = null;

  constructor(host: ReaperHost) {
    this.#host = host;
  }

  start(): void {
    if (this.#timer !== null) return;
    this.#schedule();
    if (this.#host.times === null) return;
    const before = this.#host.times.entries().map(([index, at]) => ({ index: Number(index), at }));
    this.#seen.push(...before.sort((a, b) => a.index - b.index));
    this.#look();
  }

  stop(): void {
    this.#host.timers.cancel(this.#timer);
    this.#host.timers.cancel(this.#alarm);
    this.#timer = null;
    this.#seen.length = 0;
  }

  /** The store has changed. A server that sleeps may be gone before it would look by itself. */
  changed(): void {
    if (this.#host.times !== null && this.#seen.length === 0) this.#look();
  }

  #schedule(): void {
    this.#timer = this.#host.timers.after(GRANULARITY_MS, () => {
      this.#look();
      this.#schedule();
    });
  }

  #look(): void {
    const now = this.#host.now();
    const { times, timers } = this.#host;
    let due = 0;
    while (this.#seen[0] !== undefined && this.#seen[0].at + TTL_MS <= now) {
      due = (this.#seen.shift() as { index: number }).index;
      times?.delete(String(due));
    }
    // A stored sample costs rows and a wake-up, so there is one at a time. Tombstones then live up to twice as long.
    const maxIndex = times === null || this.#seen.length === 0 ? this.#host.tombstones().maxIndex : 0;
    if (maxIndex > (this.#seen.at(-1)?.index ?? due)) {
      this.#seen.push({ index: maxIndex, at: now });
      times?.set(String(maxIndex), now);
    }
    timers.cancel(this.#alarm);
    const [next] = this.#seen;
    this.#alarm = times === null || next === undefined ? null : timers.at(next.at + TTL_MS, () => this.#look(), true);
    if (due > 0) void this.#reap(due);
  }

  async #reap(index: number): Promise<void> {
    try {
      while (this.#timer !== null && Number(await this.#host.reap(index, REAPED_AT_ONCE)) >= REAPED_AT_ONCE);
    } catch {
      // The next reap has a higher index and covers these too.
    }
  }
}

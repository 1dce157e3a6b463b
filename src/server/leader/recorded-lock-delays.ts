// Enforces lock delays: after a session has ended, its keys cannot be locked for a while. From format 6 the store
// records each delay with the time that remains, so that it outlasts an election. The leader counts that time down, and
// writes checkpoints of what is left, as etcd does for leases. See "Lock delays" in state/DESIGN.md.
import type { Timers } from "../../host/timers.ts";
import { traitsOf } from "../../host/traits.ts";
import type { Platform } from "../../platform.ts";
import type { Command } from "../../state/command.ts";
import { LOCK_DELAY_MAX_MS } from "../../state/lock-delay-rules.ts";
import type { DelayedKeys } from "../../state/tables/lock-delays.ts";
import { ExpirySweeper } from "./expiry-sweeper.ts";

/** The time between two checkpoints. The next leader goes on from the last one, so it repeats up to this much. */
const CHECKPOINT_MS = 5000;

/** Its times are on the monotonic clock. */
interface Running {
  readonly keys: readonly string[];
  readonly endMs: number;
  /** When its row is written next. */
  dueMs: number;
}

/** The delays, as one leader counts them. */
export class RecordedLockDelays {
  readonly #sleeps: boolean;
  readonly #platform: Pick<Platform, "now" | "wall">;
  readonly #write: (command: Command) => Promise<unknown>;
  readonly #sweeper: ExpirySweeper;
  readonly #rows = new Map<string, Running>();
  readonly #endsByKey = new Map<string, number>();
  #firstDueMs = Infinity;

  constructor(
    platform: Pick<Platform, "now" | "wall" | "tables">,
    timers: Timers,
    write: (command: Command) => Promise<unknown>,
  ) {
    this.#sleeps = traitsOf(platform).sleeps;
    this.#platform = platform;
    this.#write = write;
    this.#sweeper = new ExpirySweeper({
      timers,
      sleeps: this.#sleeps,
      wall: () => platform.wall(),
      firstDeadlineMs: () => this.#firstDueMs - platform.now() + platform.wall(),
      sweep: (limit) => this.#checkpoint(limit),
    });
  }

  /** True while the key's delay runs. */
  has(key: string): boolean {
    const endMs = this.#endsByKey.get(key);
    if (endMs === undefined || this.#platform.now() < endMs) return endMs !== undefined;
    // The row must go before the next lock is in the log, or a later leader would repeat the delay.
    this.#checkpoint(Infinity).catch(() => {});
    return false;
  }

  /** Starts to count a row down. */
  add({ ID, Keys, RemainingMs, AtMs }: DelayedKeys): void {
    const nowMs = this.#platform.now();
    // Only the wall clock runs during a sleep. Such a server is alone, so the row has that same clock's time.
    const ageMs = this.#sleeps ? this.#platform.wall() - AtMs : 0;
    const endMs = nowMs - Math.max(0, ageMs) + Math.min(RemainingMs, LOCK_DELAY_MAX_MS);
    // A row from the future would start anew at each wake-up, so it is rewritten.
    const dueMs = ageMs < 0 ? nowMs : this.#nextDueMs(endMs, nowMs);
    this.#rows.set(ID, { keys: Keys, endMs, dueMs });
    for (const key of Keys) this.#endsByKey.set(key, Math.max(endMs, this.#endsByKey.get(key) ?? endMs));
    this.#firstDueMs = Math.min(this.#firstDueMs, dueMs);
    this.#sweeper.schedule();
  }

  /** Forgets what it has counted, and starts again with these rows. */
  reset(rows: readonly DelayedKeys[]): void {
    this.#sweeper.stop();
    this.#rows.clear();
    this.#endsByKey.clear();
    this.#firstDueMs = Infinity;
    for (const row of rows) this.add(row);
  }

  #nextDueMs(endMs: number, nowMs: number): number {
    return this.#sleeps ? endMs : Math.min(endMs, nowMs + CHECKPOINT_MS);
  }

  async #checkpoint(limit: number): Promise<void> {
    const nowMs = this.#platform.now();
    const due = [...this.#rows].filter(([, { dueMs }]) => dueMs <= nowMs).slice(0, limit);
    const delays = due.map(([id, { endMs }]) => ({ id, remainingMs: Math.max(0, Math.ceil(endMs - nowMs)) }));
    await this.#write({ type: "lock-delay.checkpoint", delays });
    for (const [id, row] of due) {
      row.dueMs = this.#nextDueMs(row.endMs, nowMs);
      if (row.endMs > nowMs || this.#rows.get(id) !== row) continue;
      this.#rows.delete(id);
      for (const key of row.keys) if (this.#endsByKey.get(key)! <= nowMs) this.#endsByKey.delete(key);
    }
    this.#firstDueMs = Infinity;
    for (const { dueMs } of this.#rows.values()) this.#firstDueMs = Math.min(this.#firstDueMs, dueMs);
  }
}

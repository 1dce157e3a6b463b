// Decides when the leader starts the checks of URLs, and when it writes their results. Each running check takes a
// place, and the checks' share of the memory sets the number of places. Checks rest while the event loop is busy.
import type { Timers } from "../../host/timers.ts";
import { type CacheLimits, memoryShare } from "../../util/memory-budget.ts";

/** What a run holds while it waits for its URL, with a TLS connection. */
const RUN_BYTES = 128 * 1024;
const PLACES_MIN = 16;
/** Results that go together share a commit. */
const WRITES_A_TURN = 16;
/** After a turn of the event loop that took longer than this, checks rest for a multiple of the excess. */
const IDLE_TURN_MS = 1;
const REST_FACTOR = 2;
/** So that checks go on, however busy the leader is. */
const REST_MS_MAX = 250;

/** A run that waits for its turn. */
export interface WaitingRun {
  /**
   * The groups that the run counts towards, such as its service, or all slow checks. No group gets over half of the
   * places, so the checks outside it still run on time.
   */
  readonly groups: readonly string[];
  /** It has its place until the promise settles. It must not reject. */
  start(): Promise<void>;
}

/** The turns of one checker. */
export class UrlTurns {
  readonly #timers: Timers;
  readonly #places: number;
  readonly #runs = new Set<WaitingRun>();
  readonly #writes: (() => void)[] = [];
  /** The places that each group has. */
  readonly #taken = new Map<string, number>();
  #running = 0;
  #isAwake = false;

  constructor(timers: Timers, limits: CacheLimits) {
    this.#timers = timers;
    this.#places = Math.max(PLACES_MIN, Math.floor(memoryShare(limits, "checks") / RUN_BYTES));
  }

  /** Queues a run. One whose signal aborts meanwhile never starts. */
  add(run: WaitingRun, signal: AbortSignal): void {
    this.#runs.add(run);
    signal.addEventListener("abort", () => this.#runs.delete(run));
    this.#wake();
  }

  /** Resolves when a result may be written, which is never while an entry is applied. */
  toWrite(): Promise<void> {
    this.#wake();
    return new Promise((resolve) => this.#writes.push(resolve));
  }

  #wake(): void {
    if (this.#isAwake) return;
    this.#isAwake = true;
    this.#timers.after(0, () => this.#turn());
  }

  #turn(): void {
    const timers = this.#timers;
    const startedMs = timers.now;
    const writes = this.#writes.splice(0, WRITES_A_TURN);
    const hasRoom = ({ groups }: WaitingRun): boolean =>
      groups.every((group) => (this.#taken.get(group) ?? 0) < this.#places / 2);
    const run = this.#running < this.#places ? this.#runs.values().find(hasRoom) : undefined;
    this.#isAwake = run !== undefined || writes.length > 0;
    if (!this.#isAwake) return;
    for (const write of writes) write();
    if (run !== undefined) void this.#start(run);
    // The turn is long if requests are being served, earlier runs are ending, or the process is short of CPU.
    timers.after(0, () => {
      const restMs = Math.min(REST_MS_MAX, REST_FACTOR * (timers.now - startedMs - IDLE_TURN_MS));
      if (restMs < 1) this.#turn();
      else timers.after(restMs, () => this.#turn());
    });
  }

  async #start(run: WaitingRun): Promise<void> {
    this.#runs.delete(run);
    this.#count(run, 1);
    await run.start();
    this.#count(run, -1);
    if (this.#runs.size > 0) this.#wake();
  }

  #count({ groups }: WaitingRun, change: number): void {
    this.#running += change;
    for (const group of groups) {
      const count = (this.#taken.get(group) ?? 0) + change;
      if (count === 0) this.#taken.delete(group);
      else this.#taken.set(group, count);
    }
  }
}

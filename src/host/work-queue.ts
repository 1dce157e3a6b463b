// Spreads a burst of small jobs over turns of the event loop. Done in one turn, thousands of woken queries, expired
// sessions, gossip calls or xDS updates would hold up Raft's heartbeats, and could cause an election.
import type { Timers } from "./timers.ts";

const TURN_MS = 4;
/** With this many jobs waiting, `call` runs its work at once instead of queueing it. */
const CALLS_WAITING_MAX = 4096;

/** Work that is done once, however often it is added while it waits. */
export interface Job {
  /** Must not throw. In a queue with a `costMax`, it returns how much of that it used. */
  run(): number | void;
}

/** A turn ends at the first of these limits. */
export interface TurnLimits {
  readonly turnMs?: number;
  /**
   * The most that a turn's jobs may cost, by the numbers that they return. Unlike `turnMs`, it also holds in a Worker,
   * whose clock stands still.
   */
  readonly costMax?: number;
}

/** Runs jobs in the order of their arrival. */
export class WorkQueue {
  readonly #timers: Timers;
  readonly #turnMs: number;
  readonly #costMax: number;
  readonly #waiting = new Set<Job>();
  /** The work since the last pause. */
  #spentMs = 0;
  #cost = 0;
  #isAwake = false;

  constructor(timers: Timers, { turnMs = TURN_MS, costMax = Infinity }: TurnLimits = {}) {
    this.#timers = timers;
    this.#turnMs = turnMs;
    this.#costMax = costMax;
  }

  /** Queues a job. It never runs before this returns. */
  add(job: Job): void {
    this.#waiting.add(job);
    this.#wake();
  }

  /** Runs a job at once if none waits and the turn has room. Otherwise it queues the job. */
  runOrAdd(job: Job): void {
    if (this.#isFree) this.#run(job);
    else this.add(job);
  }

  /** Like `runOrAdd`, for work with a result. Only its synchronous part counts, and that must not throw. */
  call<T>(work: () => Promise<T>): Promise<T> {
    if (this.#waiting.size >= CALLS_WAITING_MAX) return work();
    return new Promise((resolve) => this.runOrAdd({ run: () => resolve(work()) }));
  }

  has(job: Job): boolean {
    return this.#waiting.has(job);
  }

  remove(job: Job): void {
    this.#waiting.delete(job);
  }

  get #isSpent(): boolean {
    return this.#spentMs >= this.#turnMs || this.#cost >= this.#costMax;
  }

  get #isFree(): boolean {
    return this.#waiting.size === 0 && !this.#isSpent;
  }

  #run(job: Job): void {
    const startedMs = this.#timers.now;
    const cost = job.run();
    this.#cost += cost ?? 0;
    this.#spentMs += this.#timers.now - startedMs;
    // Start a new turn even if nothing waits. That resets the budget, so the next job can run at once.
    if (this.#isSpent) this.#wake();
  }

  #wake(): void {
    if (this.#isAwake) return;
    this.#isAwake = true;
    this.#timers.after(0, () => this.#turn());
  }

  #turn(): void {
    this.#spentMs = 0;
    this.#cost = 0;
    for (const job of this.#waiting) {
      this.#waiting.delete(job);
      this.#run(job);
      if (this.#isSpent) break;
    }
    this.#isAwake = false;
    if (!this.#isFree) this.#wake();
  }
}

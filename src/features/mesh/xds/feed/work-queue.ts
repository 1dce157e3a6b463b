// Builds sources and updates streams in slices, so that one change for a thousand streams holds up nothing else.
import type { Timers } from "../../../../host/timers.ts";

const SLICE_MS = 4;

/** Work that is done once, however often it is asked for in the meantime. `run` must not throw. */
export interface Job {
  run(): void;
}

/** Runs jobs in the order of their arrival. */
export class WorkQueue {
  readonly #timers: Timers;
  readonly #jobs = new Set<Job>();
  #isAwake = false;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  add(job: Job): void {
    this.#jobs.add(job);
    if (!this.#isAwake) this.#goOn();
  }

  has(job: Job): boolean {
    return this.#jobs.has(job);
  }

  remove(job: Job): void {
    this.#jobs.delete(job);
  }

  #goOn(): void {
    this.#isAwake = true;
    this.#timers.after(0, () => {
      const endMs = this.#timers.now + SLICE_MS;
      for (const job of this.#jobs) {
        this.#jobs.delete(job);
        job.run();
        if (this.#timers.now >= endMs) break;
      }
      this.#isAwake = false;
      if (this.#jobs.size > 0) this.#goOn();
    });
  }
}

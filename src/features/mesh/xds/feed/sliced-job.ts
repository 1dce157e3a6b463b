// Work that is done again after each change, in slices of the feed's queue.
import type { Job, WorkQueue } from "../../../../host/work-queue.ts";
import type { Work } from "../../../../util/interruptible-work.ts";

/** After this many rows, the other jobs come first. */
const SLICE_ROWS = 128;

/** A change during a run does not interrupt it, so that steady changes cannot keep it from ending. */
export class SlicedJob implements Job {
  readonly #queue: WorkQueue;
  readonly #start: () => Work<void>;
  #work: Work<void> | null = null;
  #isDue = false;
  #isStopped = false;

  /** @param start its work must not throw. */
  constructor(queue: WorkQueue, start: () => Work<void>) {
    this.#queue = queue;
    this.#start = start;
  }

  /** True while a run is under way or waits. */
  get isPending(): boolean {
    return this.#isDue || this.#work !== null;
  }

  /** Asks for a run that starts after now. */
  request(): void {
    if (this.#isStopped) return;
    this.#isDue = true;
    this.#queue.add(this);
  }

  /** Ends it for good. A run ends with its current step. */
  stop(): void {
    this.#isStopped = true;
    this.#isDue = false;
    this.#work = null;
    this.#queue.remove(this);
  }

  run(): number {
    if (this.#work === null) {
      this.#isDue = false;
      this.#work = this.#start();
    }
    let rows = 1;
    while (this.#work !== null && rows < SLICE_ROWS) {
      const step = this.#work.next();
      if (step.done === true) this.#work = null;
      else rows += step.value;
    }
    if (this.isPending) this.#queue.add(this);
    return rows;
  }
}

/** Starts work that must not throw. What does not fit a slice is left to the queue. */
export function startNow(queue: WorkQueue, work: Work<void>): void {
  new SlicedJob(queue, () => work).run();
}

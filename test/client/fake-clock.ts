// A manual clock. Sleepers wake in order, and the work that each one triggers runs before time moves on.
import type { Clock } from "../../src/client/index.ts";
import { Heap } from "../../src/util/heap.ts";

/** Enough turns of the microtask queue for a chain of awaits. */
const TURNS = 30;

export class FakeClock implements Clock {
  #now = 0;
  #seed = 1;
  /** The wall clock's offset from the monotonic clock. */
  #epoch: number;
  readonly sleeps: Set<{ until: number; wake(): void }> = new Set();
  /** The same sleepers, by their deadlines. */
  #due = new Heap<() => void>();

  constructor(epoch = 1_700_000_000_000) {
    this.#epoch = epoch;
  }
  readonly now = (): number => this.#now;
  readonly wall = (): number => this.#epoch + this.#now;
  readonly random = (): number => {
    this.#seed = (Math.imul(this.#seed, 1_664_525) + 1_013_904_223) >>> 0;
    return this.#seed / 2 ** 32;
  };
  readonly sleep = (ms: number, signal?: AbortSignal): Promise<void> =>
    new Promise((resolve) => {
      const sleep = {
        until: this.#now + ms,
        wake: (): void => {
          this.sleeps.delete(sleep);
          this.#due.cancel(entry);
          signal?.removeEventListener("abort", sleep.wake);
          resolve();
        },
      };
      if (signal?.aborted) return resolve();
      signal?.addEventListener("abort", sleep.wake);
      this.sleeps.add(sleep);
      const entry = this.#due.push(sleep.until, sleep.wake);
    });

  /** Lets time pass without running any timer, as for a process that is stopped. */
  freeze(ms: number): void {
    this.#now += ms;
  }

  /** Makes all who sleep now sleep for ever, as when a runtime drops the timers of a request that has ended. */
  dropSleepers(): void {
    this.sleeps.clear();
    this.#due = new Heap();
  }

  /** Moves only the wall clock, as for a machine that is suspended. */
  suspend(ms: number): void {
    this.#epoch += ms;
  }

  /** Jumps to the next deadline, and wakes its sleeper. Returns false if nobody sleeps. */
  wakeNext(): boolean {
    const next = this.#due.peek();
    this.#now = Math.max(this.#now, next?.at ?? 0);
    next?.value();
    return !!next;
  }

  /** Advances time, stopping at each sleeper's deadline. */
  async advance(ms: number): Promise<void> {
    const end = this.#now + ms;
    await turns();
    while (this.#due.size > 0 && this.#due.peek()!.at <= end) {
      this.wakeNext();
      await turns();
      await settle(3);
    }
    this.#now = end;
  }
}

const { scheduler } = globalThis as { scheduler?: { postTask?(task: () => void): Promise<void> } };

/** Prefers `postTask`, because browsers delay short timers. */
function nextTask(): Promise<void> {
  if (scheduler?.postTask !== undefined) return scheduler.postTask(() => {});
  return new Promise((resolve) => setTimeout(resolve, 0));
}

async function turns(): Promise<void> {
  for (let turn = 0; turn < TURNS; turn += 1) await Promise.resolve();
}

/** Runs pending work without advancing time. Some runtimes need extra tasks to read response bodies. */
export async function settle(tasks = 6): Promise<void> {
  for (let task = 0; task < tasks; task += 1) await nextTask();
}

/** Polls until the condition holds. */
export async function until(condition: () => boolean): Promise<void> {
  for (let task = 0; !condition(); task += 1) {
    if (task > 5_000) throw new Error(`what was waited for did not happen: ${condition}`);
    await nextTask();
  }
}

/** Advances time until the promise settles, and returns its result. */
export async function whilst<T>(clock: FakeClock, stepMs: number, promise: Promise<T>): Promise<T> {
  let isDone = false;
  const done = promise.then(
    () => (isDone = true),
    () => (isDone = true),
  );
  for (let step = 0; ; step += 1) {
    if (isDone) break;
    if (step > 1_000) throw new Error("what was waited for did not happen");
    await settle();
    if (!isDone) await clock.advance(stepMs);
  }
  await done;
  return promise;
}

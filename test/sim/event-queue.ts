// The simulation's virtual time. Events run in time order, and ties run in the order in which they were scheduled.
// Promises settle between events and nothing else happens, so the events alone determine a run.
import process from "node:process";
import { Heap, type HeapEntry } from "../../src/util/heap.ts";

/** An event that can be cancelled. */
export type EventHandle = HeapEntry<() => void>;

const { nextTick } = process;

/** The callback form of `rest`, which creates no promises. */
export function whenRested(then: () => void): void {
  queueMicrotask(() => nextTick(then));
}

/**
 * Resolves once all pending microtasks have run. Node, Bun and Deno all process `nextTick` after the microtask queue is
 * empty, at a fifth of the cost of an event loop turn.
 */
export function rest(): Promise<void> {
  return new Promise((resolve) => nextTick(resolve));
}

export class EventQueue {
  /** Milliseconds since the start. */
  now = 0;
  /** Events so far. */
  count = 0;
  readonly #heap = new Heap<() => void>();

  /** Schedules `event`. A time in the past means now. */
  at(ms: number, event: () => void): EventHandle {
    return this.#heap.push(ms > this.now ? ms : this.now, event);
  }

  after(ms: number, event: () => void): EventHandle {
    return this.at(this.now + ms, event);
  }

  cancel(event: EventHandle | null): void {
    if (event !== null) this.#heap.cancel(event);
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.after(ms, resolve));
  }

  /** When the next event is; Infinity when there is none. */
  get nextAt(): number {
    return this.#heap.peek()?.at ?? Number.POSITIVE_INFINITY;
  }

  /** Advances to the next event and runs it. Returns false if none is due by `untilMs`. */
  step(untilMs: number): boolean {
    const next = this.#heap.peek();
    if (next === undefined || next.at > untilMs) return false;
    this.#heap.pop();
    this.now = next.at;
    this.count += 1;
    next.value();
    return true;
  }
}

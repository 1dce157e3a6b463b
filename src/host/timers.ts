// Multiplexes timers onto the platform's single timer, which is set to the earliest deadline in a heap. Machines and
// the rest of the agent share it, so an agent owns exactly one real timer on any runtime.
//
// In a Durable Object an idle agent sleeps: it is dropped from memory with its timers. A lasting timer also sets the
// platform's alarm, which starts the agent again.
import type { Platform } from "../platform.ts";
import { Heap, type HeapEntry } from "../util/heap.ts";
import { StallAwareDeadline } from "../util/stall-aware-deadline.ts";
import { type HostTraits, traitsOf } from "./traits.ts";

/** Long work waits at most this long for new connections, so that it goes on in a flood of them. */
const ARRIVALS_MS_MAX = 20;

/** A timer handle, for `Timers.cancel`. */
export interface Timer {
  /** Monotonic milliseconds. */
  readonly at: number;
  /** False once it has fired or was cancelled. */
  readonly pending: boolean;
}

class PendingTimer implements Timer {
  at: number;
  fire: (() => void) | null;
  entry: HeapEntry<PendingTimer> | null = null;
  /** Its entry in the heap of timers that must wake a sleeping agent. */
  lasting: HeapEntry<PendingTimer> | null = null;
  /**
   * Set by `afterExcludingStalls`. Such a timer wakes in ticks to notice stalls, and its `entry` is for the next tick.
   */
  deadline: StallAwareDeadline | null = null;

  constructor(at: number, fire: () => void) {
    this.at = at;
    this.fire = fire;
  }

  get pending(): boolean {
    return this.fire !== null;
  }
}

export class Timers {
  /** The platform's `turnRows`, for `long-work-turns.ts`. */
  readonly turnRows: number | undefined;
  /** The platform's traits, for those who have only the timers. */
  readonly traits: HostTraits;
  /** The platform's `memory`, `memoryBytes` and `cacheBytes`, for those who have only the timers. */
  readonly memory: Platform["memory"];
  readonly memoryBytes: Platform["memoryBytes"];
  readonly cacheBytes: Platform["cacheBytes"];
  readonly #platform: Pick<Platform, "now" | "wakeAt" | "alarmAt" | "accepted">;
  readonly #heap = new Heap<PendingTimer>();
  /** Timers that must wake a sleeping agent. Empty on platforms where agents never sleep. */
  readonly #lasting = new Heap<PendingTimer>();
  /** The time to which the platform's timer is set, or null if it is not set. */
  #armed: number | null = null;
  /** The earliest time from which `lateMs` counts. */
  #armedAtMs = 0;
  #firing = false;

  constructor(
    platform: Pick<
      Platform,
      "now" | "wakeAt" | "alarmAt" | "turnRows" | "accepted" | "memory" | "memoryBytes" | "cacheBytes"
    >,
  ) {
    this.#platform = platform;
    this.traits = traitsOf(platform);
    this.turnRows = platform.turnRows;
    this.memory = platform.memory;
    this.memoryBytes = platform.memoryBytes;
    this.cacheBytes = platform.cacheBytes;
  }

  /** Monotonic milliseconds. */
  get now(): number {
    return this.#platform.now();
  }

  /** Number of timers pending. */
  get pending(): number {
    return this.#heap.size;
  }

  /** The earliest deadline, in monotonic milliseconds; null when nothing is pending. */
  get next(): number | null {
    return this.#heap.peek()?.at ?? null;
  }

  /** How long the earliest timer has been kept waiting. One that was set for the past counts from when it was set. */
  get lateMs(): number | null {
    const { next } = this;
    return next === null ? null : Math.max(0, this.now - Math.max(next, this.#armedAtMs));
  }

  /**
   * Calls `fire` once, after at least `delayMs`.
   * @param lasting restarts a sleeping agent for this timer. The start-up code must then set the timer again.
   */
  after(delayMs: number, fire: () => void, lasting = false): Timer {
    return this.at(this.#platform.now() + Math.max(0, delayMs), fire, lasting);
  }

  /**
   * Like `after`, for a timeout that blames somebody else, such as a peer that does not reply. Time in which this agent
   * was itself stalled does not count. An agent that sleeps cannot tell stalls from its sleep, and gets a plain timer.
   * @param watchMs as in `StallAwareDeadline`.
   */
  afterExcludingStalls(limitMs: number, fire: () => void, lasting = false, watchMs: number = limitMs): Timer {
    if (this.traits.sleeps) return this.after(limitMs, fire, lasting);
    const deadline = new StallAwareDeadline(this.now, limitMs, watchMs);
    const timer = new PendingTimer(deadline.at, fire);
    timer.deadline = deadline;
    timer.entry = this.#heap.push(deadline.tickAt, timer);
    this.#arm();
    return timer;
  }

  /** Resolves after `delayMs`, or as soon as the signal aborts. */
  sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const done = (): void => {
        this.cancel(timer);
        signal?.removeEventListener("abort", done);
        resolve();
      };
      const timer = this.after(delayMs, done);
      if (signal?.aborted === true) done();
      else signal?.addEventListener("abort", done);
    });
  }

  /** Settles like `work`, but rejects with the error from `late` if that takes longer than `limitMs`. */
  within<T>(limitMs: number, work: Promise<T>, late: () => Error): Promise<T> {
    return new Promise((resolve, reject) => {
      const timer = this.after(limitMs, () => reject(late()));
      void work.then(resolve, reject).then(() => this.cancel(timer));
    });
  }

  /**
   * Like `after(0)`, but lets waiting connections in first. Where a turn of the event loop accepts only one, they would
   * otherwise queue up behind long work, each for a whole turn of it.
   */
  afterArrivals(fire: () => void, waitMsMax: number = ARRIVALS_MS_MAX): void {
    const latestMs = this.now + waitMsMax;
    const wait = (before: number | undefined): void =>
      void this.after(0, () => {
        const accepted = this.#platform.accepted?.();
        if (accepted === before || this.now >= latestMs) fire();
        else wait(accepted);
      });
    wait(this.#platform.accepted?.());
  }

  /** Calls `fire` once, at monotonic `at` or later. */
  at(at: number, fire: () => void, lasting = false): Timer {
    const timer = new PendingTimer(at, fire);
    timer.entry = this.#heap.push(at, timer);
    if (lasting && this.traits.sleeps) {
      timer.lasting = this.#lasting.push(at, timer);
      this.setAlarm();
    }
    this.#arm();
    return timer;
  }

  /** Sets the platform's alarm, if it has one, to the earliest lasting timer. */
  setAlarm(): void {
    this.#platform.alarmAt?.(this.#lasting.peek()?.at ?? null);
  }

  /** Does nothing if the timer has already fired. */
  cancel(timer: Timer | null): void {
    if (!(timer instanceof PendingTimer)) return;
    timer.fire = null;
    this.#forget(timer);
    if (timer.entry === null) return;
    this.#heap.cancel(timer.entry);
    timer.entry = null;
    this.#arm();
  }

  /** Fires all due timers. The runtime calls this, through the agent, when the platform's timer fires. */
  wake(): void {
    this.#armed = null;
    this.#firing = true;
    try {
      // A timer that a callback sets for "now" waits for the next wake-up.
      for (const timer of this.#due(this.#platform.now())) {
        const { fire, deadline } = timer;
        if (fire !== null && deadline?.tick(this.now) === false) {
          timer.at = deadline.at;
          timer.entry = this.#heap.push(deadline.tickAt, timer);
          continue;
        }
        timer.fire = null;
        this.#forget(timer);
        fire?.();
      }
    } finally {
      this.#firing = false;
      this.#arm();
    }
  }

  #forget(timer: PendingTimer): void {
    if (timer.lasting !== null) this.#lasting.cancel(timer.lasting);
    timer.lasting = null;
  }

  #due(now: number): PendingTimer[] {
    const due: PendingTimer[] = [];
    for (let next = this.#heap.peek(); next !== undefined && next.at <= now; next = this.#heap.peek()) {
      this.#heap.pop();
      next.value.entry = null;
      due.push(next.value);
    }
    return due;
  }

  #arm(): void {
    if (this.#firing) return;
    const next = this.#heap.peek()?.at ?? null;
    if (next === this.#armed) return;
    // A timer that is overdue already keeps its lateness.
    const { now } = this;
    this.#armedAtMs = this.#armed === null ? now : Math.min(now, Math.max(this.#armed, this.#armedAtMs));
    this.#armed = next;
    this.#platform.wakeAt(next);
  }
}

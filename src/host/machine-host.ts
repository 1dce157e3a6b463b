// Drives one machine (a class with `step(now, input) → effects` and `deadline`): feeds it inputs in order, performs its
// effects, and sets a timer for its deadline. A machine that throws has a bug, so the host stops it permanently and
// reports the error.
import type { Platform } from "../platform.ts";
import type { Timer, Timers } from "./timers.ts";

/** The contract of every machine: synchronous, no I/O, no clock, no global randomness. */
export interface StateMachine<Input, Effect> {
  step(now: number, input: Input): Effect[];
  /** When the next `timeout` input is due. Null if none is needed. */
  readonly deadline: number | null;
}

export interface MachineHostOptions<Input, Effect> {
  machine: StateMachine<Input, Effect>;
  platform: Pick<Platform, "now">;
  timers: Timers;
  /** The input to dispatch at the deadline. */
  timeout: Input;
  /** The deadline wakes a sleeping agent. The code that restarts the machine must restore the deadline. */
  lasting?: boolean;
  /** Performs one effect. Inputs that it dispatches are queued, so the effects of one step stay together. */
  perform(effect: Effect): void;
  /** Called once if the machine throws. */
  failed(error: unknown): void;
}

export class MachineHost<Input, Effect> {
  readonly #options: MachineHostOptions<Input, Effect>;
  readonly #queue: Input[] = [];
  #running = false;
  #stopped = false;
  #timer: Timer | null = null;

  constructor(options: MachineHostOptions<Input, Effect>) {
    this.#options = options;
  }

  get stopped(): boolean {
    return this.#stopped;
  }

  /** Feeds one input and performs its effects. If called from within an effect, it only queues the input. */
  dispatch(input: Input): void {
    if (this.#stopped) return;
    if (this.#running) {
      this.#queue.push(input);
      return;
    }
    this.#running = true;
    try {
      this.#step(input);
      for (let next = this.#queue.shift(); next !== undefined && !this.#stopped; next = this.#queue.shift())
        this.#step(next);
    } finally {
      this.#running = false;
    }
    this.#schedule();
  }

  /** Stops permanently: ignores further input and cancels the timer. */
  stop(): void {
    this.#stopped = true;
    this.#queue.length = 0;
    this.#options.timers.cancel(this.#timer);
    this.#timer = null;
  }

  #step(input: Input): void {
    const { machine, platform, perform } = this.#options;
    let effects: Effect[];
    try {
      effects = machine.step(platform.now(), input);
    } catch (error) {
      this.stop();
      this.#options.failed(error);
      return;
    }
    for (const effect of effects) {
      if (this.#stopped) return;
      perform(effect);
    }
  }

  #schedule(): void {
    const { machine, timers, timeout } = this.#options;
    const deadline = this.#stopped ? null : machine.deadline;
    if (this.#timer?.pending === true && this.#timer.at === deadline) return;
    timers.cancel(this.#timer);
    const lasting = this.#options.lasting ?? false;
    this.#timer = deadline === null ? null : timers.at(deadline, () => this.dispatch(timeout), lasting);
  }
}

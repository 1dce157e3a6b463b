// A virtual clock that jumps from one sleeper to the next. It is fast enough for minutes with thousands of sleepers.
import { setImmediate as drain } from "node:timers/promises";
import type { Clock } from "../../../src/client/index.ts";

export class InstantClock implements Clock {
  #now = 0;
  readonly #sleepers = new Map<number, Set<() => void>>();
  readonly random: () => number;

  constructor(random: () => number) {
    this.random = random;
  }
  readonly now = (): number => this.#now;
  readonly wall = (): number => 1_700_000_000_000 + this.#now;
  readonly sleep = (ms: number, signal?: AbortSignal): Promise<void> =>
    new Promise((resolve) => {
      if (signal?.aborted) return resolve();
      const at = this.#now + Math.max(1, Math.ceil(ms));
      const due = this.#sleepers.get(at) ?? new Set();
      const wake = (): void => {
        due.delete(wake);
        signal?.removeEventListener("abort", wake);
        resolve();
      };
      this.#sleepers.set(at, due.add(wake));
      signal?.addEventListener("abort", wake);
    });

  async advance(ms: number): Promise<void> {
    await drain();
    for (const end = this.#now + ms; this.#now < end;) {
      const due = this.#sleepers.get(++this.#now);
      this.#sleepers.delete(this.#now);
      if (!due?.size) continue;
      for (const wake of due) wake();
      await drain();
    }
  }
}

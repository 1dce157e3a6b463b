// Lets the same code handle synchronous and asynchronous lookups. The code is a generator that yields the promises it
// must wait for. Usually there are none, and `drive` then runs it to completion synchronously.

import type { Awaitable } from "./source.ts";

/** Work that may have to wait. */
export type Steps<T> = Generator<Promise<unknown>, T, unknown>;

/** Waits for a value only if it is a promise: `const node = yield* wait(source.node(name))`. */
export function* wait<T>(value: Awaitable<T>): Steps<T> {
  return value instanceof Promise ? ((yield value) as T) : value;
}

/** Runs the steps. Returns a promise only if a step yields one. Errors propagate to the caller. */
export function drive<T>(steps: Steps<T>): Awaitable<T> {
  const first = steps.next();
  return first.done === true ? first.value : driveOn(steps, first.value);
}

async function driveOn<T>(steps: Steps<T>, first: Promise<unknown>): Promise<T> {
  let pending = first;
  for (;;) {
    let settled: { value: unknown } | { error: unknown };
    try {
      settled = { value: await pending };
    } catch (error) {
      settled = { error };
    }
    const turn = "error" in settled ? steps.throw(settled.error) : steps.next(settled.value);
    if (turn.done === true) return turn.value;
    pending = turn.value;
  }
}

// Lets a plain function that loops over long lists, such as a decoder, run in steps. At the end of a step the function
// is abandoned. The next step calls it again, and its loops go on where they were. So one decoder serves both small
// bodies, at full speed, and large ones, in turns.
import type { Work } from "./interruptible-work.ts";

/** How far one loop has come. */
interface Loop {
  at: number;
  readonly result: unknown;
  /** The loops that its current item has started, in order. */
  inner: Loop[];
}

/** The step that is running: how many items it may still handle, and which loop starts next. */
let step: { left: number; loops: Loop[]; next: number } | null = null;

const pause = (): Error => new Error("the step is over");

/**
 * Runs a function in steps of `size` items. It must do the same on every call, and must not change what its loops
 * return. @throws what the function throws
 */
export function* inSteps<T>(run: () => T, size: number): Work<T> {
  for (const loops: Loop[] = []; ; yield size) {
    const own = (step = { left: size, loops, next: 0 });
    try {
      const value = run();
      // The function may have caught the pause, or turned it into another error.
      if (own.left > 0) return value;
    } catch (error) {
      if (own.left > 0) throw error;
    } finally {
      step = null;
    }
  }
}

/**
 * Adds each item to `empty`, and returns that. Under `inSteps`, a step may end after any item, or in a loop of `add`.
 * So `add` must change the result only after its own loops, and must not recover from their errors.
 */
export function gather<T, R>(items: readonly T[], empty: R, add: (result: R, item: T, at: number) => void): R {
  if (step === null) {
    for (let at = 0; at < items.length; at += 1) add(empty, items[at] as T, at);
    return empty;
  }
  const { loops, next, left } = step;
  if (left <= 0) throw pause();
  const loop = (loops[next] ??= { at: 0, result: empty, inner: [] });
  try {
    while (loop.at < items.length) {
      step.loops = loop.inner;
      step.next = 0;
      add(loop.result as R, items[loop.at] as T, loop.at);
      loop.at += 1;
      loop.inner = [];
      if ((step.left -= 1) <= 0) throw pause();
    }
  } finally {
    step.loops = loops;
    step.next = next + 1;
  }
  return loop.result as R;
}

/** Like `items.map(each)`, for a function that may run under `inSteps`. */
export const mapInSteps = <T, U>(items: readonly T[], each: (item: T, at: number) => U): U[] =>
  step === null ? items.map(each) : gather(items, [] as U[], (results, item, at) => results.push(each(item, at)));

// Long computations that can be interrupted. They are generators, so they need no clock and no promises, and the same
// code can run in one go or in turns (`host/long-work-turns.ts`).

/** A computation that yields after each small step. It yields the number of rows that the step handled. */
export type Work<T> = Generator<number, T, void>;

/** Does all the work now. */
export function finish<T>(work: Work<T>): T {
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
  }
}

/** Work that is done once for all who wait for it. It advances only while somebody waits. */
export class SharedWork<T> {
  readonly #work: Work<T>;
  #outcome: { value: T } | { error: unknown } | null = null;

  constructor(work: Work<T>) {
    this.#work = work;
  }

  get isDone(): boolean {
    return this.#outcome !== null;
  }

  /** The result. Whatever is left to do is done now. @throws what the work threw */
  get value(): T {
    while (this.#outcome === null) this.#step();
    if ("error" in this.#outcome) throw this.#outcome.error;
    return this.#outcome.value;
  }

  /** Takes part until the work is done. */
  *join(): Work<T> {
    while (this.#outcome === null) yield this.#step();
    return this.value;
  }

  #step(): number {
    try {
      const step = this.#work.next();
      if (step.done !== true) return step.value;
      this.#outcome = { value: step.value };
    } catch (error) {
      this.#outcome = { error };
    }
    return 0;
  }
}

/** A step passes through several generators, which costs more than most tests. */
const TESTED_AT_ONCE = 8;

/** The rows that pass a test. */
export function* filtered<T>(rows: Iterable<T>, passes: (row: T) => boolean): Work<T[]> {
  const kept: T[] = [];
  let tested = 0;
  for (const row of rows) {
    if (passes(row)) kept.push(row);
    if ((tested += 1) % TESTED_AT_ONCE === 0) yield TESTED_AT_ONCE;
  }
  yield tested % TESTED_AT_ONCE;
  return kept;
}

/** A list this short is sorted in one step. */
const SORTED_AT_ONCE = 128;

/** A stable merge sort. */
export function* sorted<T>(rows: readonly T[], compare: (a: T, b: T) => number): Work<T[]> {
  if (rows.length <= SORTED_AT_ONCE) {
    yield rows.length;
    return rows.toSorted(compare);
  }
  const half = rows.length >>> 1;
  const left = yield* sorted(rows.slice(0, half), compare);
  const right = yield* sorted(rows.slice(half), compare);
  const merged: T[] = [];
  let l = 0;
  let r = 0;
  while (l < left.length && r < right.length) {
    if (merged.push(compare(left[l]!, right[r]!) <= 0 ? left[l++]! : right[r++]!) % SORTED_AT_ONCE === 0)
      yield SORTED_AT_ONCE;
  }
  return merged.concat(left.slice(l), right.slice(r));
}

/** Awaited between slices of work, so that a server can go on answering. */
export type Pause = () => Promise<void>;

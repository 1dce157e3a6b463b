// Checks whether a history is linearizable. It uses the search of Wing and Gong ("Testing and Verifying Concurrent
// Objects", 1993) with Lowe's memoisation ("Testing for linearizability", 2017) to find an order in which each
// operation takes effect between its call and its return. An operation with an unknown outcome may take effect at any
// time after its call, or never. The memo key is the set of placed operations and the resulting state.
//
// Each independent object (key) has its own search. `checkAll` runs them in turn with growing budgets, so that an
// endless search for one key cannot hide a violation in another. More models are in models.ts.

/** The sequential behaviour of one kind of object. */
export interface Model<S, O> {
  readonly initial: S;
  /**
   * Returns the possible states after the operation, or none if its result is impossible. If `isKnown` is false, no
   * reply came and the result must be ignored.
   */
  step(state: S, operation: O, isKnown: boolean): readonly S[];
  /** True if the operation, given its result, cannot have changed the state. */
  isRead(operation: O): boolean;
  /** A string that uniquely identifies a state. */
  key(state: S): string;
}

/** One operation of a history. */
export interface Call<O = Operation> {
  operation: O;
  /** The call and return times, in any increasing unit. A null return time means that the outcome is unknown. */
  calledMs: number;
  returnedMs: number | null;
}

/** A register operation. Null means absent. `cas` replaces `expected` with `value`, and `ok` says whether it did. */
export type Operation =
  | { kind: "put"; value: string }
  | { kind: "delete" }
  | { kind: "get"; result: string | null }
  | { kind: "cas"; expected: string | null; value: string; ok: boolean }
  /** Deletes `expected`; `ok` also when there is nothing to delete. */
  | { kind: "delete-cas"; expected: string; ok: boolean };

/** Null means that the budget ran out. */
export type Verdict = "linearizable" | "violation" | null;

/** A search step that can be undone when backtracking. */
interface Frame<S> {
  /** The position in `#calls` of the operation that this step placed. */
  readonly at: number;
  readonly before: S;
  /** Its possible resulting states, and the one being tried. */
  readonly outcomes: readonly S[];
  outcome: number;
  /** The first unplaced operation before this step. */
  readonly first: number;
  /** True for a read that is valid here. Placing it is always safe, so no alternatives are tried. */
  readonly isForced: boolean;
}

/** A resumable search through one history. */
export class Search<S, O> {
  readonly #model: Model<S, O>;
  /** Operations with a known outcome, then the others. Each part is sorted by call time. */
  readonly #calls: readonly Call<O>[];
  readonly #known: number;
  readonly #done: Uint8Array;
  readonly #seen = new Set<string>();
  readonly #stack: Frame<S>[] = [];
  #state: S;
  #left: number;
  #first = 0;
  /** Where to look for the next operation to try. */
  #from = 0;
  /** The earliest return among the unplaced operations. Nothing that was called later can come next. */
  #bound: number;
  #verdict: Verdict = null;
  /** Operations tried so far. */
  steps = 0;

  constructor(model: Model<S, O>, history: readonly Call<O>[]) {
    const byCall = (a: Call<O>, b: Call<O>): number => a.calledMs - b.calledMs;
    const known = history.filter(({ returnedMs }) => returnedMs !== null).sort(byCall);
    this.#model = model;
    this.#known = known.length;
    this.#calls = [...known, ...history.filter(({ returnedMs }) => returnedMs === null).sort(byCall)];
    this.#done = new Uint8Array(this.#calls.length);
    this.#state = model.initial;
    this.#left = known.length;
    this.#bound = this.#boundNow();
  }

  /** Continues for at most `budget` steps. */
  run(budget: number): Verdict {
    const until = this.steps + budget;
    while (this.#verdict === null && this.steps < until) this.#advance();
    return this.#verdict;
  }

  #advance(): void {
    if (this.#left === 0) {
      this.#verdict = "linearizable";
      return;
    }
    const read = this.#from === this.#first ? this.#read() : -1;
    const at = read >= 0 ? read : this.#candidate();
    if (at < 0) {
      if (!this.#back()) this.#verdict = "violation";
      return;
    }
    this.steps += 1;
    const before = this.#state;
    const isKnown = at < this.#known;
    const outcomes = this.#model.step(before, this.#calls[at]!.operation, isKnown);
    const news = isKnown ? outcomes : outcomes.filter((state) => state !== before);
    this.#try({ at, before, outcomes: news, outcome: 0, first: this.#first, isForced: read >= 0 });
  }

  /** Finds a read that can come next, or returns -1. */
  #read(): number {
    const calls = this.#calls;
    for (let at = this.#first; at < this.#known && calls[at]!.calledMs <= this.#bound; at += 1) {
      const { operation } = calls[at]!;
      if (this.#done[at] === 1 || !this.#model.isRead(operation)) continue;
      if (this.#model.step(this.#state, operation, true).length > 0) return at;
    }
    return -1;
  }

  /** Finds the next candidate operation, or returns -1. */
  #candidate(): number {
    const calls = this.#calls;
    let at = this.#from;
    for (; at < this.#known; at += 1) {
      if (calls[at]!.calledMs > this.#bound) {
        at = this.#known;
        break;
      }
      if (this.#done[at] === 0) return at;
    }
    // Try operations with an unknown outcome last, because they are rarely needed.
    for (; at < calls.length; at += 1) {
      if (calls[at]!.calledMs > this.#bound) return -1;
      if (this.#done[at] === 0) return at;
    }
    return -1;
  }

  /** Places the operation next, using its first outcome that has not been explored. */
  #try(frame: Frame<S>): void {
    const { at, outcomes, first } = frame;
    this.#done[at] = 1;
    this.#first = first;
    while (this.#first < this.#known && this.#done[this.#first] === 1) this.#first += 1;
    for (; frame.outcome < outcomes.length; frame.outcome += 1) {
      const state = outcomes[frame.outcome]!;
      const key = this.#key(state);
      if (this.#seen.has(key)) continue;
      this.#seen.add(key);
      this.#state = state;
      this.#stack.push(frame);
      if (at < this.#known) this.#left -= 1;
      this.#bound = this.#boundNow();
      this.#from = this.#first;
      return;
    }
    this.#done[at] = 0;
    this.#first = first;
    this.#state = frame.before;
    this.#from = frame.isForced ? this.#calls.length : at + 1;
  }

  /** Undoes the last step, and tries another outcome or operation. Returns false if the search is exhausted. */
  #back(): boolean {
    const frame = this.#stack.pop();
    if (frame === undefined) return false;
    if (frame.at < this.#known) this.#left += 1;
    this.#done[frame.at] = 0;
    this.#first = frame.first;
    this.#bound = this.#boundNow();
    if (frame.isForced) {
      this.#state = frame.before;
      this.#from = this.#calls.length;
      return true;
    }
    frame.outcome += 1;
    this.#try(frame);
    return true;
  }

  #boundNow(): number {
    let bound = Infinity;
    for (let at = this.#first; at < this.#known; at += 1) {
      const { calledMs, returnedMs } = this.#calls[at]!;
      if (calledMs > bound) break;
      if (this.#done[at] === 0 && returnedMs! < bound) bound = returnedMs!;
    }
    return bound;
  }

  /** Encodes the placed operations as the first unplaced position, followed by each placed position after it. */
  #key(state: S): string {
    let key = `${this.#first}`;
    for (let at = this.#first; at < this.#calls.length; at += 1) {
      if (this.#done[at] === 1) key += `,${at}`;
      // No operation with a known outcome can have been placed beyond the bound.
      else if (at < this.#known && this.#calls[at]!.calledMs > this.#bound) at = this.#known - 1;
    }
    return `${key}:${this.#model.key(state)}`;
  }
}

const NONE: readonly never[] = [];

/** One key: put, delete, get, compare-and-swap. */
export const REGISTER: Model<string | null, Operation> = {
  initial: null,
  step(value, operation, isKnown) {
    switch (operation.kind) {
      case "put":
        return [operation.value];
      case "delete":
        return [null];
      case "get":
        return !isKnown || operation.result === value ? [value] : NONE;
      case "cas": {
        const isMatch = operation.expected === value;
        if (isKnown && isMatch !== operation.ok) return NONE;
        return [isMatch ? operation.value : value];
      }
      case "delete-cas": {
        const isGone = value === null || value === operation.expected;
        if (isKnown && isGone !== operation.ok) return NONE;
        return [isGone ? null : value];
      }
    }
  },
  isRead: (operation) => operation.kind === "get" || ("ok" in operation && !operation.ok),
  key: (value) => (value === null ? "" : `=${value}`),
};

/** True when the history of one register, absent at first, is linearizable. */
export function isLinearizable(history: readonly Call[]): boolean {
  return new Search(REGISTER, history).run(Infinity) === "linearizable";
}

const BUDGETS_FROM = 1000;
const BUDGETS_GROW = 10;

/**
 * Searches independent histories in turn, with growing budgets. Returns those that are not linearizable, and those
 * still undecided after `stepsMax` steps each.
 */
export function checkAll<K>(
  searches: ReadonlyMap<K, Pick<Search<never, never>, "run" | "steps">>,
  stepsMax = 1_000_000,
): { violations: K[]; undecided: K[] } {
  let open = [...searches];
  const violations: K[] = [];
  for (let budget = BUDGETS_FROM; open.length > 0; budget *= BUDGETS_GROW) {
    const next: typeof open = [];
    for (const [key, search] of open) {
      const verdict = search.run(Math.min(budget, stepsMax - search.steps));
      if (verdict === "violation") violations.push(key);
      else if (verdict === null) next.push([key, search]);
    }
    open = next;
    if (violations.length > 0 || open.every(([, search]) => search.steps >= stepsMax)) break;
  }
  return { violations, undecided: open.map(([key]) => key) };
}

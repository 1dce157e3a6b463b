// Bounds how long regular expressions hold the thread. A match costs up to the pattern's size times the text's length,
// but nearly always far less. So this counts the steps that RE2 really takes, and refuses nothing that is quick.
import type { RE2JS } from "re2js";
import { refused } from "../types/error.ts";

const STEPS_MAX = 2_000_000;
/** What an instruction counts as when a state of the DFA is built, and when the NFA runs it. */
const BUILD_STEPS = 3;
const RUN_STEPS = 2;
/** The NFA also copies the places of all groups. This many count as one more step. */
const GROUPS_A_STEP = 8;

/**
 * The part of re2js's program that its engines read at each step, unless that step takes constant time.
 * It is not public, so package.json names an exact version.
 */
interface Program {
  inst: readonly unknown[];
  getInst(at: number): unknown;
}

/**
 * Counts the steps that some patterns take together. The count starts again when the running code returns or awaits.
 */
export class MatchBudget {
  #spent = 0;

  /** From now on, a match that exceeds the budget throws the OperationalError `refused`. */
  charge(pattern: RE2JS, findsGroups: boolean): RE2JS {
    const program = (pattern.re2() as unknown as { prog: Program }).prog;
    const { inst } = program;
    const steps = RUN_STEPS + (findsGroups ? pattern.groupCount() / GROUPS_A_STEP : 0);
    Object.defineProperty(program, "inst", { get: () => (this.#spend(steps), inst) });
    program.getInst = (at) => (this.#spend(BUILD_STEPS), inst[at]);
    return pattern;
  }

  #spend(steps: number): void {
    // A long list is filtered in turns, and each turn has the whole budget.
    if (this.#spent === 0) void Promise.resolve().then(() => (this.#spent = 0));
    if ((this.#spent += steps) > STEPS_MAX)
      throw refused(
        `A regular expression takes more than ${STEPS_MAX} steps on these values: ` +
          "use smaller counts in {n,m}, start it with ^, or match a shorter text",
      );
  }
}

// The clients and checkers of a run with `--slow-links`.
import { boundChecker, boundWorkload } from "../federation/suite.ts";
import type { Parties } from "../simulate.ts";
import { createSuite, type SuiteOptions } from "../suite.ts";
import type { World } from "../world.ts";
import type { SlowLinks } from "./plan.ts";
import { ENDS, Transfers } from "./transfers.ts";

/** Each step of a transfer has a much shorter limit of its own. */
const ALL_MS = 7_200_000;

export function createSlowLinksSuite(worlds: readonly World[], plan: SlowLinks, options: SuiteOptions): Parties {
  const places = worlds.map((world) => ({ world, suite: createSuite({ workloads: ["register"], ...options }) }));
  const transfers = new Transfers(worlds[0]!, plan);
  return {
    workloads: [
      ...places.flatMap(({ world, suite }) => suite.workloads.map((w) => boundWorkload(world, w))),
      transfers,
    ],
    checkers: [...places.flatMap(({ world, suite }) => suite.checkers.map((c) => boundChecker(world, c))), transfers],
    operations: () => places.reduce((sum, { suite }) => sum + suite.operations(), transfers.answered),
    demands: {
      healed: [{ checker: ENDS, withinMs: ALL_MS, problem: () => transfers.doing }],
      writable: [],
      converged: [],
    },
  };
}

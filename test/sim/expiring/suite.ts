// The clients and checkers of a run with `--expiring`.
import type { Demand, Parties } from "../simulate.ts";
import { createSuite, type SuiteOptions } from "../suite.ts";
import type { World } from "../world.ts";
import { Codes } from "./codes.ts";
import { Counters } from "./counters.ts";

/** The longest TTL of a code, and the minute in which a leader notices a jump of its clock. */
const SWEPT_MS = 75_000;
/** Each of the two workloads has four clients, and makes about half of the requests. */
const PAUSES_MS = 8000;

export function createExpiringSuite(world: World, options: SuiteOptions & { opsPerSecond: number }): Parties {
  const suite = createSuite({ workloads: ["register", "lock"], ...options });
  const { reference } = suite;
  const codes = new Codes(world, reference, PAUSES_MS / options.opsPerSecond);
  const counters = new Counters(PAUSES_MS / options.opsPerSecond);
  // A code that was written under a clock that ran ahead may be due much later.
  const unswept = (): string | null => {
    const leftMs = reference.state.kvFirstDeadlineMs - (world.leader?.clock.wall() ?? Infinity);
    return leftMs > 0 ? null : `a key is overdue by ${-leftMs} ms`;
  };
  const converged: Demand[] = [{ checker: "overdue keys are swept", withinMs: SWEPT_MS, problem: unswept }];
  return {
    workloads: [...suite.workloads, codes, counters],
    checkers: [...suite.checkers, codes],
    operations: () => suite.operations() + codes.answered + counters.answered,
    demands: { healed: [], writable: [], converged },
  };
}

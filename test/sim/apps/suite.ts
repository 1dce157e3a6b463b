// The clients and checkers of a run with `--apps`.
import type { Demand, Parties } from "../simulate.ts";
import { createSuite, type SuiteOptions } from "../suite.ts";
import type { World } from "../world.ts";
import { Copies } from "./copies.ts";
import { copiesIn } from "./faults.ts";
import { LEADER, Rules, SERVICE } from "./rules.ts";

/** A dead leader's session ends after two TTLs. The lock delay and a contender's pause follow. */
const LEAD_MS = 60_000;
/** A TTL, and two rounds of anti-entropy. */
const LISTED_MS = 90_000;
/** Less than a TTL, so that expiry cannot do the work of `close`. */
const CLOSE_MS = 8000;

export function createAppsSuite(world: World, options: SuiteOptions): Parties {
  const suite = createSuite({ workloads: ["register"], ...options });
  const { reference } = suite;
  const rules = new Rules(world, reference);
  const copies = new Copies(world, rules);
  copiesIn.set(world, copies);

  const misListed = (): string | null => {
    const listed = reference.state
      .healthService(SERVICE)
      .value.filter(({ Checks }) => Checks.every(({ Status }) => Status === "passing"))
      .map(({ Service }) => Service.Address);
    const live = copies.running.map(({ address }) => address);
    return listed.sort().join() === live.sort().join() ? null : `${listed.join()} pass, but ${live.join()} run`;
  };
  const notLed = (): string | null => (rules.leaders.length === 1 ? null : `${rules.leaders.length} copies lead`);
  let closed: string[] = [];
  const left = (): string | null => {
    if (copies.closing.size > 0) return `${copies.closing.size} copies are still closing`;
    // The catalog may lag, because an agent pauses after a failed sync. A later check compares the two.
    for (const { name, running } of world.nodes)
      for (const { check } of running?.agent.local.state.checks.values() ?? [])
        if (check.Status === "passing" && closed.includes(check.Notes.split(" ")[2]!))
          return `${name} still has ${check.CheckID}`;
    return reference.state.kvGet(LEADER).value?.Session === undefined ? null : "the lock is held";
  };
  const closeAll = (): void => {
    closed = copies.running.map(({ address }) => `${address}:80`);
    while (copies.running.length > 0) copies.close(copies.running[0]!);
  };
  const repairing = (): string | null => {
    if (!world.operator.isIdle) return "the operator is at work";
    // Such a copy is about to crash, and cannot release anything.
    return copies.running.every(({ node }) => world.nodes.includes(node)) ? null : "a copy's machine is gone";
  };
  // The later checks of services expect that nobody sends heartbeats.
  const writable: Demand[] = [
    { checker: "progress", withinMs: LISTED_MS, problem: repairing },
    { checker: "exactly the live copies pass", withinMs: LISTED_MS, problem: misListed },
    { checker: "a copy leads", withinMs: LEAD_MS, problem: notLed },
    { checker: "copies that close leave nothing", withinMs: CLOSE_MS, begin: closeAll, problem: left },
  ];
  return {
    workloads: [...suite.workloads, copies],
    checkers: [...suite.checkers, rules],
    operations: () => suite.operations() + rules.updates,
    demands: { healed: [], writable, converged: [] },
  };
}

// The clients and checkers of a run with `--failover`.
import type { Demand, Parties } from "../simulate.ts";
import { between } from "../streams.ts";
import { createSuite, type SuiteOptions } from "../suite.ts";
import type { Workload } from "../types.ts";
import type { World } from "../world.ts";
import { Callers } from "./callers.ts";
import { callersIn } from "./faults.ts";
import { ShortLocks } from "./short-locks.ts";

/** A lost holder's session ends after two TTLs. The lock delay and a contender's silent wait follow. */
const RECOVER_MS = 120_000;
const STREAK = 10;
const UPGRADE_MS = 500;

export function createFailoverSuite(world: World, options: SuiteOptions & { opsPerSecond: number }): Parties {
  const suite = createSuite({ workloads: [], ...options });
  const callers = new Callers(world, suite.reference, options.opsPerSecond);
  callersIn.set(world, callers);
  let locks: number | undefined;
  const recovery: Demand = {
    checker: "every application recovers",
    withinMs: RECOVER_MS,
    begin() {
      locks = world.fired.get("lock-held");
      for (const app of callers.apps) app.streak = 0;
    },
    problem() {
      const failing = callers.apps.find(({ streak }) => streak < STREAK);
      if (failing !== undefined) return `calls of ${failing.name} fail`;
      return world.fired.get("lock-held") === locks ? "nobody gets the lock" : null;
    },
  };
  const short = world.scenario.shortLocks === true ? [new ShortLocks(world, callers.front, suite.reference)] : [];
  return {
    workloads: [...suite.workloads, oldAgentOf(world), callers, ...short],
    checkers: suite.checkers,
    operations: () => suite.operations() + callers.answered,
    demands: { healed: [], writable: [recovery, ...short.map((each) => each.recovery)], converged: [] },
  };
}

/** An old client agent stays. An old server is upgraded during the faults, so the format rises under running calls. */
function oldAgentOf(world: World): Workload {
  const { oldAgent, chaosMs } = world.scenario;
  const upgrade = (): void => {
    for (const server of world.servers.filter(({ isReleased }) => isReleased)) {
      server.isReleased = false;
      world.crash(server, UPGRADE_MS);
    }
  };
  return {
    name: "old agent",
    start() {
      if (oldAgent === "client") world.start(Object.assign(world.add("client"), { isReleased: true }));
      if (oldAgent === "server") world.at(between(world.random("upgrade"), 0.2, 0.8) * chaosMs, upgrade);
    },
    stop() {},
    settled: () => true,
    finish() {},
  };
}

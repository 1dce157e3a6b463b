// A run's clients and checkers, from suite.ts, at the scenario's request rate. With several datacenters, each has its
// own, and there are cross-datacenter ones too.
import { createAlertsSuite } from "./alerts/suite.ts";
import { createAppsSuite } from "./apps/suite.ts";
import { Disasters } from "./backup/disasters.ts";
import { createExpiringSuite } from "./expiring/suite.ts";
import { createFailoverSuite } from "./failover/suite.ts";
import { createFederationSuite } from "./federation/suite.ts";
import { createFormingSuite } from "./forming/suite.ts";
import type { Scenario } from "./scenario.ts";
import { createSetupSuite } from "./setup/suite.ts";
import type { Parties } from "./simulate.ts";
import { createSlowLinksSuite } from "./slow-links/suite.ts";
import { createSuite } from "./suite.ts";
import type { World } from "./world.ts";
import { Access } from "./check/access.ts";
import { Journals } from "./check/journals.ts";
import { ReadReplicas } from "./check/read-replicas.ts";
import { Past } from "./workload/past.ts";
import { Tokens } from "./workload/tokens.ts";
import { WideReads } from "./workload/wide.ts";

/** Creates fresh clients and checkers for a run. */
export function parties(scenario: Scenario, worlds: readonly World[]): Parties {
  const usual = usualParties(scenario, worlds);
  if (scenario.readReplicas === undefined) return usual;
  return { ...usual, checkers: [...usual.checkers, ...worlds.map((world) => new ReadReplicas(world))] };
}

function usualParties(
  { opsPerSecond, workloads, acl, alerts, apps, expiring, expects, backup, turnRows, slowLinks }: Scenario,
  worlds: readonly World[],
): Parties {
  const options = { opsPerSecond, ...(workloads === undefined ? {} : { workloads }) };
  if (slowLinks !== undefined) return createSlowLinksSuite(worlds, slowLinks, options);
  if (worlds.length > 1) return createFederationSuite(worlds, options);
  const [first] = worlds as [World];
  if (first.setup !== null) return createSetupSuite(first, first.setup, options);
  if (alerts !== undefined) return createAlertsSuite(first, alerts, options);
  if (apps === true) return createAppsSuite(first, options);
  if (first.scenario.failover === true) return createFailoverSuite(first, options);
  if (expiring === true) return createExpiringSuite(first, options);
  if (expects !== undefined) return createFormingSuite(first, options);
  const suite = createSuite(options);
  if (backup !== undefined) {
    const { difference, rebuild } = new Disasters(first, suite.reference);
    return { ...suite, difference, epilogue: rebuild };
  }
  if (workloads === undefined) {
    suite.workloads.push(new Past(suite.reference));
    suite.checkers.push(new Journals(first, suite.reference));
  }
  if (turnRows !== undefined) suite.workloads.push(new WideReads(suite.reference));
  if (acl === undefined) return suite;
  const access = new Access(first, suite.reference, acl);
  const tokens = new Tokens(access);
  return {
    workloads: [...suite.workloads, tokens],
    checkers: [...suite.checkers, access],
    operations: () => suite.operations() + tokens.answered,
  };
}

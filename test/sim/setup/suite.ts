// The clients and checkers of a run with `--setup`.
import type { Parties } from "../simulate.ts";
import { createSuite, type SuiteOptions } from "../suite.ts";
import type { World } from "../world.ts";
import { Certificates } from "./certificates.ts";
import { Races } from "./races.ts";
import { RevokedAccess } from "./revoked-access.ts";
import type { SecureSite } from "./site.ts";

/** `init` may try for a minute, and a person repeats it. */
const RACES_END_MS = 300_000;

export function createSetupSuite(world: World, site: SecureSite, options: SuiteOptions): Parties {
  const hasRestores = world.scenario.restores === true;
  // A restore takes keys back, which no register may do.
  const suite = createSuite({ workloads: hasRestores ? [] : ["register"], ...options });
  site.ledger.follow(suite.reference);
  const races = new Races(world, site);
  const certificates = new Certificates(world, site, suite.reference);
  const revoked = hasRestores ? [new RevokedAccess(world, site, suite.reference)] : [];
  const racesEnd = {
    checker: "progress",
    withinMs: RACES_END_MS,
    begin: () => races.stop(),
    problem: () => (races.settled() ? null : "init is still running"),
  };
  return {
    workloads: [...suite.workloads, races, ...revoked],
    checkers: [...suite.checkers, site.ledger],
    operations: () => suite.operations() + races.answered + (revoked[0]?.answered ?? 0),
    demands: {
      healed: [certificates.ofServers],
      writable: [racesEnd, certificates.ofAll],
      converged: [...revoked.map(({ refusals }) => refusals), ...certificates.nextRenewal],
    },
  };
}

// Manual recovery after a permanent loss of quorum. No vote can decide this, so the thesis does not cover it. On an
// operator's command, one server appends a configuration with itself as the only voter, in an unused term, and becomes
// leader. Its whole log then counts as committed. DESIGN.md ("Recovery by hand") gives the safety conditions.
import { encodeConfiguration, isConfiguration, makeConfiguration } from "./configuration.ts";
import type { RaftCore } from "./core.ts";
import { restartElectionTimer } from "./election-timer.ts";
import { campaign } from "./election.ts";
import { becomeFollower } from "./role.ts";
import type { Configuration } from "./types.ts";

/** Handles the `recover` input. */
export function onRecover(core: RaftCore, configuration: Configuration, term: number): void {
  const isAlone =
    isConfiguration(configuration) && configuration.servers.length === 1 && configuration.servers[0]!.id === core.id;
  const leadsOthers = core.leadership !== null && !core.isSoleVoter;
  if (!isAlone || leadsOthers || core.log.lastIndex === 0 || !Number.isSafeInteger(term) || term < 0)
    return core.drop("unexpected");
  becomeFollower(core, Math.max(term, core.term) + 1, null);
  const next = makeConfiguration(configuration.servers, core.configuration.cluster);
  const index = core.log.lastIndex + 1;
  core.append({ index, term: core.term, kind: "config", data: encodeConfiguration(next) });
  core.members.append(next, index);
  core.emitConfiguration();
  // Entries that other servers committed beyond this log are abandoned.
  core.leaderCommit = 0;
  restartElectionTimer(core);
  campaign(core);
}

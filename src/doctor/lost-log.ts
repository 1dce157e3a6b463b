// Finds a voter that has lost its Raft log, or only the end of it, as when its disk is put back to an earlier state. A
// voter notices the loss of the whole log itself. A lost end shows only to the leader, which knows what the voter has
// acknowledged.
import { LOST_ENTRIES } from "../types/health-reasons.ts";
import { JOIN_AS_NEW_FILE } from "../types/join-as-new.ts";
import { forShell } from "../util/shell-word.ts";
import { type AgentFacts, type Facts, Unknown } from "./facts.ts";
import { type Finding, RESTART, type CheckVerdict } from "./finding.ts";

const REMEDY = "Let it join as a new server. It then copies the data from the leader of the others.";
const IF_SET = ", if its settings or flags have one";

const namedByLeader = ({ group }: Facts): string[] =>
  group instanceof Unknown ? [] : group.Servers.filter(({ Reason }) => Reason === LOST_ENTRIES).map(({ Name }) => Name);

const lostEntries = (name: string): string =>
  `${name} has lost entries of its Raft log, as when a disk is put back to an earlier state. The leader sends it no data, and a restart does not help.`;

/** The finding for the agent that was asked, if it is such a voter. */
export function ownLostLog({ Node, DataDir, LostLog, LostEntries }: AgentFacts): Finding | null {
  if (!LostLog && !LostEntries) return null;
  return {
    Severity: "critical",
    Problem: LostLog
      ? `${Node} has lost its Raft log and kept its ID, so it gets no data and cannot vote.`
      : lostEntries(Node),
    Remedy: `${REMEDY} Remove its node_id first${DataDir === "" ? "" : IF_SET}.`,
    Commands: DataDir === "" ? [RESTART] : [`touch ${forShell(`${DataDir}/${JOIN_AS_NEW_FILE}`)}`, RESTART],
  };
}

/** The findings for other servers. Null if there are none. */
export function lostLogs(facts: Facts): CheckVerdict | null {
  const findings = namedByLeader(facts).map((name): Finding => ({
    Severity: "critical",
    Problem: lostEntries(name),
    Remedy: `${REMEDY} Remove its node_id first${IF_SET}. Run this on ${name}.`,
    Commands: [`touch <data directory>/${JOIN_AS_NEW_FILE}`, RESTART],
  }));
  return findings.length === 0 ? null : findings;
}

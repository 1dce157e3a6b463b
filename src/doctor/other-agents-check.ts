// The check of client agents that are alive, but announce that they cannot do their work.
import { type Facts, Unknown } from "./facts.ts";
import { some, type CheckVerdict } from "./finding.ts";

/**
 * Null unless another agent has the gossip tag `trouble`. The agent that is asked is left out, because other checks
 * report its problems, with the remedy.
 */
export function otherAgents({ agent, members }: Facts): CheckVerdict | null {
  if (agent instanceof Unknown || members instanceof Unknown) return null;
  const names = (members.troubled ?? []).filter((name) => name !== agent.Node);
  if (names.length === 0) return null;
  const Problem = `A client agent has lost its address, its route to the servers or a token: ${some(names)}.`;
  return [{ Severity: "critical", Problem, Remedy: "Run doctor there.", Commands: [] }];
}

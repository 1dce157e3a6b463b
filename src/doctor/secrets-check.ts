// The check of agents that were started with `PROCONSUL_SECRET`. If one loses its disk, it joins again with that
// secret. This finds outdated secrets, and servers that would form a second cluster instead.
import { type RecoveryFileFacts, Unknown } from "./facts.ts";
import { type Finding, some, type CheckVerdict } from "./finding.ts";

/** Null unless an agent was started with a secret. */
export function secrets(facts: RecoveryFileFacts | Unknown | undefined): CheckVerdict | null {
  if (facts instanceof Unknown || facts?.Secrets === undefined) return null;
  const { Outdated, ExpectTooFew, Servers } = facts.Secrets;
  const findings: Finding[] = [];
  if (Outdated.length > 0)
    findings.push({
      Severity: "warning",
      Problem: `These agents were started with a wrong or outdated secret, so they could not join again with an empty disk: ${some(Outdated)}.`,
      Remedy: "Save the current secrets, give them to those agents, and restart one at a time.",
      Commands: ["proconsul secrets save <folder>"],
    });
  if (ExpectTooFew.length > 0)
    findings.push({
      Severity: "warning",
      Problem: `There are ${Servers} servers, but these expect fewer: ${some(ExpectTooFew)}. If they lost their disks while the others were down, they would form a second cluster.`,
      Remedy: `Set -bootstrap-expect=${Servers} on every server, and restart one at a time.`,
      Commands: [],
    });
  return findings;
}

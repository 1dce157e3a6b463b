// The check that a datacenter from `init` could be rebuilt.
import { type RecoveryFileFacts, Unknown } from "./facts.ts";
import type { Verdict } from "./finding.ts";

/** Null unless `init` set the agent up. */
export function recoveryFile(facts: RecoveryFileFacts | Unknown | undefined): Verdict | null {
  if (facts === undefined) return null;
  if (facts instanceof Unknown) return [facts];
  if (facts.SavedMs !== null && facts.Changed.length === 0) return [];
  const Problem =
    facts.SavedMs === null
      ? "No recovery file has been saved. If every server is lost, a backup alone cannot bring the datacenter back."
      : `The recovery file is outdated. This has changed: ${facts.Changed.join(", ")}.`;
  const Remedy = "Save it, and move it away from the servers. It holds the datacenter's keys.";
  return [{ Severity: "warning", Problem, Remedy, Commands: ["proconsul recovery-file save proconsul.recovery"] }];
}

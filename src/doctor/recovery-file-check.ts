// The check that a datacenter from `init` could be rebuilt if every server were lost. A backup alone is not enough for
// that. It also takes a current recovery file, which holds the datacenter's keys and which the operator keeps away from
// the servers.
import { type RecoveryFileFacts, Unknown } from "./facts.ts";
import { RESTART, type CheckVerdict } from "./finding.ts";

/** Null unless `init` set the agent up. */
export function recoveryFile(facts: RecoveryFileFacts | Unknown | undefined): CheckVerdict | null {
  if (facts === undefined) return null;
  if (facts instanceof Unknown) return [facts];
  if (facts.SavedMs !== null && facts.Changed.length === 0) return [];
  if (facts.LosesBackup === true)
    return [
      {
        Severity: "warning",
        Problem: "The saved recovery file has a backup's URL or key that the leader lacks.",
        Remedy:
          "Keep that file: it may be the only way to read the archive. Give the servers its backup block and key, and restart them one at a time. This gets both from the file.",
        Commands: ["proconsul recovery-file backup -key-file=backup.key <recovery file>", RESTART],
        Otherwise: {
          Remedy: "If you stopped using that archive or key on purpose, save a new file beside the old one.",
          Commands: ["proconsul recovery-file save -force proconsul-new.recovery"],
        },
      },
    ];
  const Problem =
    facts.SavedMs === null
      ? "No recovery file has been saved. If every server is lost, a backup alone cannot bring the datacenter back."
      : `The recovery file is outdated. This has changed: ${facts.Changed.join(", ")}.`;
  const Remedy = "Save it, and move it away from the servers. It holds the datacenter's keys.";
  return [{ Severity: "warning", Problem, Remedy, Commands: ["proconsul recovery-file save proconsul.recovery"] }];
}

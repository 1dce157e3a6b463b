// The check of read replicas. They have no vote, so the checks of the group do not miss them.
import { forShell } from "../util/shell-word.ts";
import { type Facts, Unknown } from "./facts.ts";
import { RESTART, some, type CheckVerdict } from "./finding.ts";
import { isLeaderless } from "./first-causes.ts";

/** Null unless one has failed. Also null without a leader, because to an agent that is cut off all seem to have. */
export function readReplicas(facts: Facts): CheckVerdict | null {
  const { failedReadReplicas: failed = [] } = facts.members instanceof Unknown ? {} : facts.members;
  const [first] = failed;
  if (first === undefined || isLeaderless(facts)) return null;
  return [
    {
      Severity: "warning",
      Problem: `A read replica does not answer: ${some(failed)}.`,
      Remedy: "Run this there. If it runs already, run doctor there first.",
      Commands: [RESTART],
      Otherwise: {
        Remedy: "If it is gone for good, remove it.",
        Commands: [`proconsul force-leave -prune ${forShell(first)}`],
      },
    },
  ];
}

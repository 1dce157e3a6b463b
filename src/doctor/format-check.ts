// Who keeps the datacenter from the newest format version.
import type { FormatHoldUp } from "../types/format-hold-up.ts";
import { type Facts, Unknown } from "./facts.ts";
import type { Verdict } from "./finding.ts";

function wordsFor({ Witness, Cause }: FormatHoldUp): [why: string, remedy: string] {
  if (Cause === "setting")
    return [
      "has max_format_version",
      "Once you no longer need to downgrade, remove that setting and reload, or force-leave the server if it is gone.",
    ];
  if (Cause === "silent") return ["does not answer the leader", "Start it, or remove it from the cluster."];
  return ["runs an older version", Witness ? "Deploy its Worker with the new version." : "Upgrade it."];
}

/** Null unless somebody does. */
export function formatVersion({ agent }: Facts): Verdict | null {
  const holdUps = agent instanceof Unknown ? [] : (agent.FormatHoldUps ?? []);
  if (holdUps.length === 0) return null;
  return holdUps.map((each) => {
    const [why, Remedy] = wordsFor(each);
    const who = each.Witness ? "the witness" : `the server ${each.Name}`;
    const Problem = `The datacenter cannot move to the newest format version, because ${who} ${why}.`;
    return { Severity: "warning", Problem, Remedy, Commands: [] };
  });
}

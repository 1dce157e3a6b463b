// The check that large values do not crowd a server's journal.
import type { AgentFacts } from "./facts.ts";
import { RESTART, some, type Verdict } from "./finding.ts";

function nameOf(folder: string | null): string {
  if (folder === null) return "a folder that this token may not list (see the server's log)";
  return folder === "" ? "keys outside any folder" : JSON.stringify(folder);
}

/** Null unless the journal has dropped such values lately. */
export function crowdedHistory({ CrowdedFolders, OnWorkers }: AgentFacts): Verdict | null {
  if (CrowdedFolders === undefined) return null;
  const then = OnWorkers ? "Deploy the Worker again." : "Do so on all servers, and restart them one at a time.";
  return [
    {
      Severity: "warning",
      Problem: `In the last day, large values filled the journal, so their older versions can no longer be read or restored. The heaviest were in ${some(CrowdedFolders.map(nameOf))}.`,
      Remedy: `If they need no history, add their prefix to journal.exclude, which also erases the past of small values under it. Otherwise raise journal.max_size. ${then}`,
      Commands: OnWorkers ? [] : [RESTART],
    },
  ];
}

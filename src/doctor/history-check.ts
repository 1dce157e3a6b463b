// The check of the journal, which keeps the history of changes. A server may fail to fetch its older part from the
// others. Or large values may fill it, so that their old versions are dropped.
import type { AgentFacts } from "./facts.ts";
import { type Finding, RESTART, some, type CheckVerdict } from "./finding.ts";

function nameOf(folder: string | null): string {
  if (folder === null) return "a folder that this token may not list (see the server's log)";
  return folder === "" ? "keys outside any folder" : JSON.stringify(folder);
}

/** Null unless the journal has dropped old versions of large values in the last day. */
export function crowdedHistory({ CrowdedFolders, OnWorkers }: AgentFacts): CheckVerdict | null {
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

/** Null unless something is wrong. */
export function history(agent: AgentFacts): CheckVerdict | null {
  const missing = agent.Paces.flatMap(({ Node, Pace }): Finding[] => {
    if (Pace?.MissingHistory === undefined) return [];
    const { Index, Error } = Pace.MissingHistory;
    const Problem = `${Node} keeps failing to fetch the history before index ${Index} from the other servers, so it cannot read or restore that past. Its error: ${Error}`;
    const Remedy = "It keeps trying. Start or remove the server that the error names, or mend the link to it.";
    return [{ Severity: "warning", Problem, Remedy, Commands: [] }];
  });
  const crowded = crowdedHistory(agent);
  return missing.length === 0 ? crowded : [...missing, ...(crowded ?? [])];
}

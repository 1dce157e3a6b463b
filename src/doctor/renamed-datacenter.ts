// An agent that runs under another datacenter's name than the one that `init` gave it.
import { forShell } from "../util/shell-word.ts";
import type { AgentFacts } from "./facts.ts";
import { type Finding, RESTART } from "./finding.ts";

/** Null if the name is unchanged, or if the agent's token works under the new name, which shows that it was meant. */
export function renamedDatacenter({ Node, Datacenter, SetUpFor, Server, Tokens }: AgentFacts): Finding | null {
  if (SetUpFor === undefined || SetUpFor === Datacenter || Tokens.Agent === "good") return null;
  const wanName = `${Node}.${Datacenter}`;
  return {
    Severity: "critical",
    Problem: `${Node} runs in datacenter ${Datacenter}, but was set up for ${SetUpFor}. Its tokens and the other agents know only that name.`,
    Remedy:
      `Restore the name: remove -datacenter from the agent's command, set datacenter = "${SetUpFor}" in its files, and restart it.` +
      (Server ? ` If "proconsul members -wan" at any server then lists ${wanName}, run the second command there.` : ""),
    Commands: [RESTART, ...(Server ? [`proconsul force-leave -prune -wan ${forShell(wanName)}`] : [])],
  };
}

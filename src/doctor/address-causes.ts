// Finds that the agent's machine has lost the agent's address, or has a new one. Either explains why other agents are
// silent, so it is reported in place of causes such as a lost quorum or a blocked port.
import { forShell } from "../util/shell-word.ts";
import { type AgentFacts, type Facts, type LostAddress, Unknown } from "./facts.ts";
import { type Finding, RESTART, some, writeSecret } from "./finding.ts";
import type { Cause } from "./first-causes.ts";

const configDir = ({ ConfigDir }: AgentFacts): string => (ConfigDir ? forShell(ConfigDir) : "<config directory>");

/**
 * Returns `causes` (the root causes that doctor has found), with a lost or changed address in place of those that it
 * explains.
 */
export function withAddressCause({ agent }: Facts, causes: Cause[]): Cause[] {
  if (agent instanceof Unknown) return causes;
  if (agent.LostAddress !== undefined) {
    const others = causes.filter(({ Check }) => Check !== "quorum" && Check !== "peer-ports");
    return [{ Check: "address", Severity: "critical", ...lost(agent, agent.LostAddress) }, ...others];
  }
  const ports = agent.Reach?.Servers.flatMap(({ Ports }) => Ports) ?? [];
  // A server that refuses the connection is more likely to be off than to have moved.
  const isAlone = ports.some(({ Fault }) => Fault === "silent") && ports.every(({ Fault }) => Fault !== "");
  if (agent.MovedTo === undefined || !isAlone) return causes;
  return causes.map((cause) => (cause.Check === "quorum" ? { ...cause, Check: "address", ...stranded(agent) } : cause));
}

function lost(agent: AgentFacts, { Address, Given, Had, Present }: LostAddress): Omit<Finding, "Severity"> {
  const why = Had
    ? "which this machine no longer has"
    : "which this machine does not have, and other agents cannot reach";
  const Problem = `${agent.Node} uses the address ${Address}, ${why}. It has ${some(Present) || "no other"}.`;
  const wait = Present.length === 0 ? "Bring the network up first. " : "";
  if (!Given) return { Problem, Remedy: `${wait}The agent finds the new one when it starts.`, Commands: [RESTART] };
  const replace = `s/"${Address.replaceAll(".", "\\.")}"/"${Present.length === 1 ? Present[0] : "<new address>"}"/g`;
  return {
    Problem,
    Remedy: `${wait}The address was set explicitly, so replace it in the configuration, and in the agent's flags if they have it. If NAT should forward it to this machine, fix that instead.`,
    Commands: [
      `grep -rlF ${forShell(`"${Address}"`)} ${configDir(agent)} | xargs -d '\\n' sed -i ${forShell(replace)}`,
      RESTART,
    ],
  };
}

/** The finding for an agent that has a new address and reaches no server, as when all machines have moved. */
function stranded(agent: AgentFacts): Omit<Finding, "Severity"> {
  const write = writeSecret('retry_join = ["<server address>"]', `${configDir(agent)}/zz-join.hcl`, agent.DataDir);
  return {
    Problem: `${agent.Node} has the new address ${agent.MovedTo}, and no server answers where it was. If all addresses have changed, no agent knows where the others are.`,
    Remedy:
      "Choose one server, and add its new address to retry_join on every other machine, as below. Nothing is lost. If the servers have not moved, start them, and check the network.",
    Commands: [write, RESTART],
  };
}

// Whether the agent that was asked has shed requests lately.
import type { AgentFacts } from "./facts.ts";
import type { CheckVerdict } from "./finding.ts";

/** Null if it has shed none. */
export function overload({ Shed }: AgentFacts): CheckVerdict | null {
  if (Shed === undefined) return null;
  const { DNS, Abandoned, Memory, AgoMs } = Shed;
  const kinds = [
    DNS > 0 && `DNS queries: ${DNS}`,
    Abandoned > 0 && `requests whose clients gave up: ${Abandoned}`,
    Memory > 0 && `bodies without memory: ${Memory}`,
  ].filter(Boolean);
  return [
    {
      Severity: "warning",
      Problem: `The agent was overloaded ${Math.round(AgoMs / 1000)} s ago, and shed work (${kinds.join(", ")}).`,
      Remedy: `Send fewer requests, or give this agent and its servers more CPU${Memory > 0 ? " and memory" : ""}.${DNS > 0 ? " With dns_config.service_ttl, resolvers can cache answers." : ""} This finding ends 15 minutes after the overload.`,
      Commands: [],
    },
  ];
}

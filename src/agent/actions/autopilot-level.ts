// Raises the group's level when one of autopilot's Enterprise settings is first given a value.
import { toWrite } from "../../acl/rights.ts";
import { ENTERPRISE_LEVEL } from "../../state/tables/autopilot.ts";
import type { Uint64 } from "../../types/records.ts";
import { LEVELS } from "../../version.ts";
import type { Agent } from "../agent.ts";
import { highestLevel } from "../pool/member-tags.ts";
import type { AgentAction } from "./action.ts";

/** The highest level that all servers of the group advertise, including those that are down. */
export function commonLevel({ server, lan }: Agent): number {
  const ids = new Set(server.raft.configuration.servers.map(({ id }) => id));
  const tags = lan.pool.members.map((member) => member.tags).filter(({ id = "" }) => ids.has(id));
  return Math.min(LEVELS.max, ...tags.map(highestLevel));
}

/**
 * Lets the store keep those settings, as the leader. With an older server it only warns, and the level stays as it is.
 * @throws OperationalError if a server does not answer.
 */
export async function allowEnterpriseSettings(agent: Agent): Promise<void> {
  if (commonLevel(agent) >= ENTERPRISE_LEVEL)
    await agent.serverRole.forming.reachLevel(ENTERPRISE_LEVEL, "storing autopilot's Enterprise settings");
  else agent.log.warn("autopilot's Enterprise settings are dropped until all servers are upgraded");
}

/** Runs before a write of those settings. Its argument is the write's `cas`. */
export const autopilotAllow: AgentAction<Uint64 | null, void> = {
  kind: "action",
  at: "leader",
  isWrite: true,
  name: "operator.autopilot-allow",
  gateway: { route: "/v1/operator/autopilot/configuration", values: null },
  needs: () => [toWrite("operator")],
  async run(agent, cas) {
    // A write that will fail must not end the way back to an older version.
    if (cas === null || cas === agent.server.state.autopilotConfig().value?.ModifyIndex)
      await allowEnterpriseSettings(agent);
  },
};

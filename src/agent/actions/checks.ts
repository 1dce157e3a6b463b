// Actions on the agent's own checks: https://developer.hashicorp.com/consul/api-docs/agent/check
import { type Need, toWrite } from "../../acl/rights.ts";
import type { ParsedCheck } from "../../config/definitions/check-definition.ts";
import { checkOwner } from "../../endpoint/catalog-permissions.ts";
import { anyToken } from "../../endpoint/endpoint.ts";
import type { CheckStatus } from "../../types/records.ts";
import { userMap } from "../../util/user-map.ts";
import type { Agent } from "../agent.ts";
import { agentChecks } from "../local/local-api-replies.ts";
import { type AgentAction, type KeyedListing, loadLocal, LOCAL_READ, LOCAL_WRITE, visibleById } from "./action.ts";
import { requireNotes } from "./check-notes.ts";
import { checkIdNeeds, tokenToStore } from "./registration-permissions.ts";
import { localServiceNeeds } from "./services.ts";
import { loadIfItFits, removeUnloaded } from "./unloaded-removal.ts";

type ShownCheck = ReturnType<typeof agentChecks>[string];

/** An unknown ID needs no permission: every token gets "not found". */
function writesCheck(id: string, { local }: Agent): Need[] {
  const record = local.state.checks.get(id);
  return record === undefined ? [] : [checkOwner(record.check)];
}

/** Lists the agent's checks. */
export const localCheckList: AgentAction<null, KeyedListing<ShownCheck>> = {
  ...LOCAL_READ,
  name: "agent.checks",
  load: loadLocal,
  needs: anyToken,
  withoutCatalog: { byId: userMap(), isFiltered: true },
  visible: visibleById((check, rights) => rights.meets({ ...checkOwner(check), access: "read" })),
  run: ({ local }) => ({ byId: agentChecks(local.state) }),
};

/** Registers a check. */
export const localCheckRegister: AgentAction<ParsedCheck, void> = {
  ...LOCAL_WRITE,
  name: "agent.check-register",
  load: loadLocal,
  needs: ({ id, name, serviceId }, agent) => [
    ...(serviceId === "" ? [toWrite("node", agent.config.nodeName)] : localServiceNeeds(agent, serviceId, "write")),
    ...checkIdNeeds(agent, id || name),
  ],
  run: (agent, definition, { token }) =>
    agent.local.registerCheck({ ...definition, token: tokenToStore(agent, token) || definition.token }),
};

/** Removes a check. */
export const localCheckDeregister: AgentAction<string, void> = {
  ...LOCAL_WRITE,
  name: "agent.check-deregister",
  load: loadIfItFits,
  needs: (id, agent) => (agent.local.onDemand?.oversized ? [] : writesCheck(id, agent)),
  async run(agent, id, { token }) {
    const { local, platform } = agent;
    platform.tables?.requireWritable?.();
    if (local.onDemand?.oversized) return removeUnloaded(agent, "check", id, token);
    local.state.removeCheck(id, true, tokenToStore(agent, token));
    await local.saved("the deregistration", { check: id });
  },
};

/** Renews a TTL check. */
export const localCheckUpdate: AgentAction<
  { id: string; status: CheckStatus; output: string; ifNotes?: string },
  void
> = {
  ...LOCAL_WRITE,
  name: "agent.check-update",
  load: loadLocal,
  needs: ({ id }, agent) => writesCheck(id, agent),
  run(agent, { id, status, output, ifNotes }, { token }) {
    requireNotes(agent, id, ifNotes);
    agent.local.checks.updateTtl(id, status, output);
    agent.local.tokens.heartbeat(id, tokenToStore(agent, token));
  },
};

// Actions on the agent's own services: https://developer.hashicorp.com/consul/api-docs/agent/service
import { type Access, type Need, toRead, toWrite } from "../../acl/rights.ts";
import type { ServiceDefinition } from "../../config/definitions/service-definition.ts";
import { anyToken } from "../../endpoint/endpoint.ts";
import { seesService } from "../../endpoint/acl-filter.ts";
import { askedBy, newRequest } from "../../rpc/request.ts";
import { userMap } from "../../util/user-map.ts";
import type { Agent } from "../agent.ts";
import {
  agentServices,
  type hashedAgentService,
  serviceHealth,
  serviceHealthByName,
} from "../local/local-api-replies.ts";
import { type AgentAction, type KeyedListing, loadLocal, LOCAL_READ, LOCAL_WRITE, visibleById } from "./action.ts";
import { requireOwnId } from "./check-notes.ts";
import { definitionNeeds, sidecarNeeds, tokenToStore } from "./registration-permissions.ts";
import { readLocalService } from "./service-read.ts";
import { loadIfItFits, removeUnloaded } from "./unloaded-removal.ts";

type ShownService = ReturnType<typeof agentServices>[string];
type HashedService = ReturnType<typeof hashedAgentService>;
type InstancesHealth = ReturnType<typeof serviceHealthByName>;

/** The permissions needed to access a local service. An unknown ID needs none: every token gets "not found". */
export function localServiceNeeds({ local }: Agent, id: string, access: Access): Need[] {
  const record = local.state.services.get(id);
  return record === undefined ? [] : [{ resource: "service", name: record.service.Service, access }];
}

/** Lists the agent's services. */
export const localServiceList: AgentAction<null, KeyedListing<ShownService>> = {
  ...LOCAL_READ,
  name: "agent.services",
  load: loadLocal,
  needs: anyToken,
  withoutCatalog: { byId: userMap(), isFiltered: true },
  visible: visibleById(({ Service }, rights) => seesService(rights, Service)),
  run: ({ local, datacenter }) => ({ byId: agentServices(local.state, datacenter) }),
};

/** Reads one service. It blocks while the service's content has the given hash. */
export const localServiceGet: AgentAction<{ id: string; hash: string }, HashedService> = {
  ...LOCAL_READ,
  name: "agent.service",
  load: loadLocal,
  needs: ({ id }, agent) => localServiceNeeds(agent, id, "read"),
  run: (agent, { id, hash }, { read }) => readLocalService(agent, id, hash, read),
};

/** The health of the service with an ID, or null. */
export const localHealthById: AgentAction<string, InstancesHealth[number] | null> = {
  ...LOCAL_READ,
  name: "agent.health-by-id",
  load: loadLocal,
  needs: (id, agent) => localServiceNeeds(agent, id, "read"),
  run: ({ local, datacenter }, id) => serviceHealth(local.state, id, datacenter),
};

/** The health of the local instances of a service. */
export const localHealthByName: AgentAction<string, InstancesHealth> = {
  ...LOCAL_READ,
  name: "agent.health-by-name",
  load: loadLocal,
  needs: (name) => [toRead("service", name)],
  run: ({ local, datacenter }, name) => serviceHealthByName(local.state, name, datacenter),
};

interface Registering {
  readonly definition: ServiceDefinition;
  readonly replaceChecks: boolean;
  /** The notes that the check `service:ID` must have, if it exists. */
  readonly ifNotes?: string;
}

const sidecarToken = ({ connect }: ServiceDefinition): string => connect?.sidecarService?.token ?? "";

/** The second step of a registration, which the sidecar's token must allow. */
const registerWithSidecar: AgentAction<Registering, void> = {
  ...LOCAL_WRITE,
  name: "agent.sidecar-register",
  load: loadLocal,
  needs: ({ definition }, agent) => sidecarNeeds(agent, definition),
  run: ({ local }, { definition, replaceChecks }) => local.registerService(definition, replaceChecks),
};

/** Registers a service with its checks. They are synced with the request's token. A sidecar can have its own token. */
export const localServiceRegister: AgentAction<Registering, void> = {
  ...LOCAL_WRITE,
  name: "agent.service-register",
  load: loadLocal,
  needs: ({ definition }, agent) => [
    ...definitionNeeds(agent, definition),
    ...(sidecarToken(definition) === "" ? sidecarNeeds(agent, definition) : []),
  ],
  run(agent, { definition: given, replaceChecks, ifNotes }, { token }) {
    requireOwnId(agent, given, ifNotes);
    const definition = { ...given, token: tokenToStore(agent, token) || given.token };
    if (sidecarToken(given) === "") return agent.local.registerService(definition, replaceChecks);
    return agent.route.act(
      newRequest(registerWithSidecar, { definition, replaceChecks }, askedBy(sidecarToken(given))),
    );
  },
};

/** Removes a service. */
export const localServiceDeregister: AgentAction<string, void> = {
  ...LOCAL_WRITE,
  name: "agent.service-deregister",
  load: loadIfItFits,
  needs: (id, agent) => (agent.local.onDemand?.oversized ? [] : localServiceNeeds(agent, id, "write")),
  async run(agent, id, { token }) {
    const { local, platform } = agent;
    platform.tables?.requireWritable?.();
    if (local.onDemand?.oversized) return removeUnloaded(agent, "service", id, token);
    local.state.removeService(id, true, tokenToStore(agent, token));
    await local.saved("the deregistration", { service: id });
  },
};

/** Turns maintenance mode on or off for a service, or for the node if the ID is empty. */
export const localMaintenance: AgentAction<{ id: string; enable: boolean; reason: string }, void> = {
  ...LOCAL_WRITE,
  name: "agent.maintenance",
  load: loadLocal,
  needs: ({ id }, agent) =>
    id === "" ? [toWrite("node", agent.config.nodeName)] : localServiceNeeds(agent, id, "write"),
  run(agent, { id, enable, reason }, { token }) {
    const { local } = agent;
    if (enable) return local.enableMaintenance(id, reason, tokenToStore(agent, token));
    agent.platform.tables?.requireWritable?.();
    return local.disableMaintenance(id, tokenToStore(agent, token));
  },
};

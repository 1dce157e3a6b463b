// The permissions for registering services and checks with the agent. Taking over an ID needs write access to its
// current owner. IDs are compared case-insensitively, because the catalog ignores case and the agent deregisters with
// its own token.
import { type TokenSecret, type Need, toRegister, toWrite } from "../../acl/rights.ts";
import { nodeMaintenanceId, serviceMaintenanceId } from "../../types/maintenance.ts";
import { serviceChecks, type ServiceDefinition } from "../../config/definitions/service-definition.ts";
import { checkOwner } from "../../endpoint/catalog-permissions.ts";
import { fold } from "../../state/row-key.ts";
import type { Agent } from "../agent.ts";
import { sidecarDefinition } from "../local/sidecar.ts";

/** The IDs of checks that belong to the node even while the agent does not have them. */
const NODE_CHECKS: ReadonlySet<string> = new Set(["serfHealth", nodeMaintenanceId].map(fold));

function withId<T>(records: ReadonlyMap<string, T>, id: string): T[] {
  const folded = fold(id);
  const found: T[] = [];
  for (const [other, record] of records) if (fold(other) === folded) found.push(record);
  return found;
}

const serviceIdNeeds = ({ local }: Agent, id: string): Need[] =>
  withId(local.state.services, id).map(({ service }) => toWrite("service", service.Service));

/** The permissions needed to use a check ID. */
export function checkIdNeeds(agent: Agent, id: string): Need[] {
  const maintenance = serviceMaintenanceId("");
  return [
    ...withId(agent.local.state.checks, id).map(({ check }) => checkOwner(check)),
    ...(NODE_CHECKS.has(fold(id)) ? [toWrite("node", agent.config.nodeName)] : []),
    ...(fold(id).startsWith(maintenance) ? serviceIdNeeds(agent, id.slice(maintenance.length)) : []),
  ];
}

/** The permissions needed to register a service with its checks, but without its sidecar. */
export function definitionNeeds(agent: Agent, definition: ServiceDefinition): Need[] {
  const { id, name, kind, proxy } = definition;
  return [
    toRegister(name),
    ...serviceIdNeeds(agent, id || name),
    ...(kind === "connect-proxy" ? [toRegister(proxy?.DestinationServiceName ?? "")] : []),
    ...serviceChecks(definition).flatMap((check) => checkIdNeeds(agent, check.id)),
  ];
}

/** The permissions needed to register a service's sidecar. */
export function sidecarNeeds(agent: Agent, definition: ServiceDefinition): Need[] {
  // The port does not affect the permissions.
  const sidecar = sidecarDefinition(definition, { pick: () => 1 });
  return sidecar === null ? [] : definitionNeeds(agent, sidecar);
}

/** The token to store with a registration. The default token is not stored, so that it can be replaced later. */
export const tokenToStore = ({ tokens }: Agent, token: TokenSecret): string => (token === tokens.default ? "" : token);

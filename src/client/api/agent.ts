// The local agent's services and checks: https://developer.hashicorp.com/consul/api-docs/agent
import type { Read, ReadOptions, RequestOptions, Transport } from "../transport.ts";
import { segment } from "../transport.ts";
import type {
  AgentSelf,
  AgentService,
  CheckRegistration,
  CheckStatus,
  HealthCheck,
  ServiceRegistration,
  UserMap,
} from "../types.ts";

/** The agent methods that a service needs. */
export interface AgentArea {
  self(options?: ReadOptions): Promise<Read<AgentSelf>>;
  /** Returns the services, keyed by id. */
  services(options?: ReadOptions): Promise<Read<UserMap<AgentService>>>;
  /** Null if the service does not exist. To block, pass the previous answer's `contentHash` as `hash`. */
  service(id: string, options?: ReadOptions & { hash?: string }): Promise<Read<AgentService | null>>;
  /** Returns the checks, keyed by id. */
  checks(options?: ReadOptions): Promise<Read<UserMap<HealthCheck>>>;
  registerService(
    service: ServiceRegistration,
    options?: RequestOptions & { replaceExistingChecks?: boolean },
  ): Promise<void>;
  deregisterService(id: string, options?: RequestOptions): Promise<void>;
  serviceMaintenance(id: string, enable: boolean, reason?: string, options?: RequestOptions): Promise<void>;
  registerCheck(check: CheckRegistration, options?: RequestOptions): Promise<void>;
  deregisterCheck(id: string, options?: RequestOptions): Promise<void>;
  /** Sets a TTL check's status and resets its TTL. */
  updateCheck(id: string, status: CheckStatus, output?: string, options?: RequestOptions): Promise<void>;
}

/**
 * Creates the agent methods.
 * @param urls the IDs of the services that were registered as URLs. The servers keep those, so an agent must ask them
 * before it calls such an ID unknown.
 */
export function agentArea(transport: Transport, urls?: Set<string>): AgentArea {
  const put = (
    path: string,
    options?: RequestOptions,
    query?: Record<string, string | boolean | undefined>,
    body?: object,
  ): Promise<void> => transport.write("PUT", `agent/${path}`, options, query, body);
  const ifUrl = (id: string) => ({ "prefer-servers": urls?.has(id) || undefined });
  return {
    self: (options) => transport.read("agent/self", options),
    services: (options) => transport.read("agent/services", options),
    service: (id, options) => transport.read(`agent/service/${segment(id)}`, options, { hash: options?.hash }, null),
    checks: (options) => transport.read("agent/checks", options),
    registerService: (service, { replaceExistingChecks, ...options } = {}) =>
      put("service/register", options, { "replace-existing-checks": replaceExistingChecks && "true" }, service),
    deregisterService: (id, options) =>
      put(`service/deregister/${segment(id)}`, options, ifUrl(id)).then(() => void urls?.delete(id)),
    serviceMaintenance: (id, enable, reason, options) =>
      put(`service/maintenance/${segment(id)}`, options, { enable: String(enable), reason, ...ifUrl(id) }),
    registerCheck: (check, options) => put("check/register", options, {}, check),
    deregisterCheck: (id, options) => put(`check/deregister/${segment(id)}`, options),
    updateCheck: (id, status, output = "", options) =>
      put(`check/update/${segment(id)}`, options, {}, { Status: status, Output: output }),
  };
}

// Agent administration: https://developer.hashicorp.com/consul/api-docs/agent
import type { XdsClient, XdsClientDetail, XdsServiceStatus } from "../../types/xds.ts";
import { parseJson } from "../json.ts";
import {
  ClientError,
  type Read,
  type ReadOptions,
  type RequestOptions,
  segment,
  type Transport,
} from "../transport.ts";
import type { AgentMember, AgentServiceHealth, UserMap } from "../types.ts";

/** The agent methods that only operators need. */
export interface AgentAdminArea {
  /** Returns the health of one local service, or null if it does not exist. */
  serviceHealth(id: string, options?: ReadOptions): Promise<AgentServiceHealth | null>;
  /** Returns the health of all local services with this name. The list may be empty. */
  serviceHealthByName(name: string, options?: ReadOptions): Promise<AgentServiceHealth[]>;
  host(options?: ReadOptions): Promise<Read<UserMap<unknown>>>;
  version(options?: ReadOptions): Promise<Read<UserMap>>;
  metrics(options?: ReadOptions): Promise<Read<UserMap<unknown>>>;
  members(options?: ReadOptions & { wan?: boolean; segment?: string }): Promise<Read<AgentMember[]>>;
  maintenance(enable: boolean, reason?: string, options?: RequestOptions): Promise<void>;
  join(address: string, options?: RequestOptions & { wan?: boolean }): Promise<void>;
  leave(options?: RequestOptions): Promise<void>;
  forceLeave(node: string, options?: RequestOptions & { prune?: boolean; wan?: boolean }): Promise<void>;
  reload(options?: RequestOptions): Promise<void>;
  /** `kind` is default, agent, agent_recovery, replication, config_file_service_registration or dns. */
  setToken(kind: string, token: string, options?: RequestOptions): Promise<void>;
  /** Streams log lines until the signal is aborted. */
  monitor(options?: RequestOptions & { logLevel?: string; logJson?: boolean }): Promise<ReadableStream<Uint8Array>>;
  /** Sets the maintenance mode of any node with an agent, or of one of its service instances. Not in Consul. */
  maintenanceAt(
    node: string,
    enable: boolean,
    options?: RequestOptions & { serviceId?: string; reason?: string },
  ): Promise<void>;
  /** Lists the agent's sidecars and other xDS clients. Not in Consul. */
  xdsClients(options?: ReadOptions): Promise<Read<XdsClient[]>>;
  /** Returns what one of them was sent, by its ID or name. Not in Consul. */
  xdsClient(id: string, options?: ReadOptions): Promise<Read<XdsClientDetail>>;
  /** Asks all agents of the datacenter, or one node's, for a service's sidecars and callers. Not in Consul. */
  xdsService(service: string, options?: ReadOptions & { node?: string }): Promise<Read<XdsServiceStatus>>;
}

/** Creates the agent administration methods. */
export function agentAdminArea(transport: Transport): Required<AgentAdminArea> {
  const put = (
    path: string,
    options?: RequestOptions,
    query?: Record<string, string | boolean | undefined>,
  ): Promise<void> => transport.write("PUT", `agent/${path}`, options, query);
  const health = async <T>(path: string, options: ReadOptions | undefined, missing: T): Promise<T> => {
    // The HTTP status reports the health: 429 is warning and 503 is critical.
    const outcomes = [404, 429, 503];
    const { response, text } = await transport.ask({
      method: "GET",
      path: `agent/health/service/${path}`,
      options,
      outcomes,
    });
    return response.status === 404 ? missing : (parseJson(text) as T);
  };
  return {
    serviceHealth: (id, options) => health(`id/${segment(id)}`, options, null),
    serviceHealthByName: (name, options) => health(`name/${segment(name)}`, options, []),
    host: (options) => transport.read("agent/host", options),
    version: (options) => transport.read("agent/version", options),
    metrics: (options) => transport.read("agent/metrics", options),
    members: (options) => transport.read("agent/members", options, { wan: options?.wan, segment: options?.segment }),
    maintenance: (enable, reason, options) => put("maintenance", options, { enable: String(enable), reason }),
    async maintenanceAt(node, enable, { serviceId, reason, ...options } = {}) {
      // Consul ignores `node`, and would put its own node into maintenance. So first send a request with an empty
      // `node` and no `enable`: only Proconsul refuses it with "Missing node name".
      const probe = await transport.ask({
        method: "PUT",
        path: "agent/maintenance",
        query: { node: true },
        options,
        outcomes: [400],
      });
      if (!probe.text.startsWith("Missing node name"))
        throw new ClientError(501, "Maintenance at another node needs an agent of Proconsul");
      const path = serviceId === undefined ? "maintenance" : `service/maintenance/${segment(serviceId)}`;
      await put(path, options, { node: node || true, enable: String(enable), reason });
    },
    join: (address, { wan, ...options } = {}) => put(`join/${segment(address)}`, options, { wan: wan && "1" }),
    leave: (options) => put("leave", options),
    forceLeave: (node, { prune, wan, ...options } = {}) =>
      put(`force-leave/${segment(node)}`, options, { prune: prune && "1", wan: wan && "1" }),
    reload: (options) => put("reload", options),
    setToken: (kind, token, options) =>
      transport.write("PUT", `agent/token/${segment(kind)}`, options, {}, { Token: token }),
    xdsClients: (options) => transport.read("agent/xds/clients", options),
    xdsClient: (id, options) => transport.read(`agent/xds/client/${segment(id)}`, options),
    xdsService: (name, options) => transport.read(`xds/service/${segment(name)}`, options, { node: options?.node }),
    async monitor({ logLevel, logJson, ...options } = {}) {
      const query = { loglevel: logLevel, logjson: logJson };
      const response = await transport.send({ method: "GET", path: "agent/monitor", query, options });
      return response.body ?? new ReadableStream();
    },
  };
}

// Builds the replies of `/v1/agent/services`, `/service/:id`, `/checks` and `/health/service/*` from the local state,
// without modifying its records.
import { sha256 } from "@noble/hashes/sha2.js";
import { type AggregateStatus, aggregateStatus } from "../../check/status-and-thresholds.ts";
import { defaultPort } from "../../types/default-port.ts";
import type { HealthCheck, NodeService, ServiceAddress, ServicePort, UserMap, Weights } from "../../types/records.ts";
import { utf8 } from "../../util/bytes.ts";
import { stringifyJson } from "../../util/json.ts";
import { userMap } from "../../util/user-map.ts";
import type { LocalState } from "./local-state.ts";

/** A service in the agent API. Indexes and empty optional fields are omitted. */
export interface AgentServiceReply {
  Kind?: string;
  ID: string;
  Service: string;
  Tags: string[];
  Meta: UserMap;
  Port: number;
  Ports?: ServicePort[];
  Address: string;
  SocketPath?: string;
  TaggedAddresses?: UserMap<ServiceAddress>;
  Weights: Weights;
  EnableTagOverride: boolean;
  ContentHash?: string;
  Proxy?: UserMap<unknown>;
  Connect?: { Native: true };
  Datacenter: string;
  Locality?: UserMap;
}

/** The kinds whose Proxy settings are shown. */
const proxyKinds = new Set(["connect-proxy", "mesh-gateway", "terminating-gateway", "ingress-gateway", "api-gateway"]);

/** Converts a service to its agent API shape. */
function agentService(service: NodeService, datacenter: string): AgentServiceReply {
  const { Kind, Ports, SocketPath, TaggedAddresses, Locality } = service;
  const shown: AgentServiceReply = {
    ...(Kind === "" ? null : { Kind }),
    ID: service.ID,
    Service: service.Service,
    Tags: service.Tags,
    Meta: service.Meta ?? userMap<string>(),
    Port: defaultPort(service),
    ...(Ports === null || Ports.length === 0 ? null : { Ports }),
    Address: service.Address,
    ...(SocketPath === "" ? null : { SocketPath }),
    ...(TaggedAddresses === null || Object.keys(TaggedAddresses).length === 0 ? null : { TaggedAddresses }),
    Weights: { Passing: service.Weights.Passing > 0 ? service.Weights.Passing : 1, Warning: service.Weights.Warning },
    EnableTagOverride: service.EnableTagOverride,
    ...(proxyKinds.has(Kind) ? { Proxy: service.Proxy } : null),
    ...(service.Connect["Native"] === true ? { Connect: { Native: true as const } } : null),
    Datacenter: datacenter,
    ...(Locality === null ? null : { Locality }),
  };
  return shown;
}

/** Returns the service with its content hash (16 hex digits), which `?hash=` blocks on. */
export function hashedAgentService(
  service: NodeService,
  datacenter: string,
): AgentServiceReply & { ContentHash: string } {
  const shown = agentService(service, datacenter);
  const hash = sha256(utf8(stringifyJson(shown)))
    .subarray(0, 8)
    .toHex();
  return { ...shown, ContentHash: hash };
}

/** The last list of each agent, and the services that it shows. A change replaces a service's object. */
const lastLists = new WeakMap<LocalState, { services: readonly NodeService[]; shown: UserMap<AgentServiceReply> }>();

/** `/v1/agent/services`: keyed by id, sorted like Go's JSON maps. It is the same object until a service changes. */
export function agentServices(local: LocalState, datacenter: string): UserMap<AgentServiceReply> {
  const services: NodeService[] = [];
  for (const { service } of local.services.values()) services.push(service);
  const last = lastLists.get(local);
  if (last?.services.length === services.length && last.services.every((service, at) => service === services[at]))
    return last.shown;
  const shown = userMap<AgentServiceReply>();
  for (const id of [...local.services.keys()].sort()) {
    const record = local.services.get(id);
    if (record !== undefined) shown[id] = agentService(record.service, datacenter);
  }
  lastLists.set(local, { services, shown });
  return shown;
}

/** `/v1/agent/checks`: the live records, keyed by id, sorted like Go's JSON maps. */
export function agentChecks(local: LocalState): UserMap<HealthCheck> {
  const shown = userMap<HealthCheck>();
  for (const id of [...local.checks.keys()].sort()) {
    const record = local.checks.get(id);
    if (record !== undefined) shown[id] = record.check;
  }
  return shown;
}

/** A check in the agent's health routes. As in Consul, these return only some of its fields. */
export type AgentHealthCheck = Pick<
  HealthCheck,
  | "Node"
  | "CheckID"
  | "Name"
  | "Status"
  | "Notes"
  | "Output"
  | "ServiceID"
  | "ServiceName"
  | "Type"
  | "ExposedPort"
  | "Definition"
  | "CreateIndex"
  | "ModifyIndex"
> & { ServiceTags: string[] | null };

/** A service with the aggregated status of its own checks and the node's. */
export interface LocalServiceHealth {
  AggregatedStatus: AggregateStatus;
  Checks: AgentHealthCheck[];
  Service: AgentServiceReply;
}

/** The health of one local service: its own checks and the node's. Null when there is no such service. */
export function serviceHealth(local: LocalState, serviceId: string, datacenter: string): LocalServiceHealth | null {
  const record = local.services.get(serviceId);
  if (record === undefined) return null;
  // They are sorted, because the order of registration does not survive a restart or a Worker's sleep.
  const checks = [serviceId, ""].flatMap((id) =>
    Array.from(local.checksOf(id), ({ check }) => check).sort((a, b) => (a.CheckID < b.CheckID ? -1 : 1)),
  );
  return healthOf(record.service, checks, datacenter);
}

/** The same for any instance, with these checks. */
export function healthOf(
  service: Parameters<typeof agentService>[0],
  checks: readonly HealthCheck[],
  datacenter: string,
): LocalServiceHealth {
  return {
    AggregatedStatus: aggregateStatus(checks),
    Checks: checks.map(agentHealthCheck),
    Service: agentService(service, datacenter),
  };
}

/** Returns the health of every local instance of the named service, sorted by id. */
export function serviceHealthByName(local: LocalState, name: string, datacenter: string): LocalServiceHealth[] {
  const ids: string[] = [];
  for (const [id, { service }] of local.services) if (service.Service === name) ids.push(id);
  return ids.sort().map((id) => serviceHealth(local, id, datacenter) as LocalServiceHealth);
}

/** Maps a status to its HTTP code: 200 passing, 429 warning, 503 critical and maintenance. */
export function healthStatusCode(status: AggregateStatus): number {
  return status === "passing" ? 200 : status === "warning" ? 429 : 503;
}

/** Returns the worst status among one or more instances. */
export function worstHealth(healths: readonly LocalServiceHealth[]): AggregateStatus {
  let worst: AggregateStatus = "passing";
  for (const { AggregatedStatus } of healths) {
    if (healthStatusCode(AggregatedStatus) > healthStatusCode(worst)) worst = AggregatedStatus;
  }
  return worst;
}

function agentHealthCheck(check: HealthCheck): AgentHealthCheck {
  return {
    Node: check.Node,
    CheckID: check.CheckID,
    Name: check.Name,
    Status: check.Status,
    Notes: check.Notes,
    Output: check.Output,
    ServiceID: check.ServiceID,
    ServiceName: check.ServiceName,
    ServiceTags: check.ServiceTags.length === 0 ? null : check.ServiceTags,
    Type: "",
    Definition: emptyDefinition(),
    ExposedPort: 0,
    CreateIndex: 0,
    ModifyIndex: 0,
  };
}

/** Consul returns a definition here with every field set to its zero value. */
function emptyDefinition(): UserMap<unknown> {
  return {
    HTTP: "",
    Header: null,
    Method: "",
    Body: "",
    TLSServerName: "",
    TLSSkipVerify: false,
    TCP: "",
    TCPUseTLS: false,
    UDP: "",
    GRPC: "",
    OSService: "",
    GRPCUseTLS: false,
    Interval: "0s",
    Timeout: "0s",
    DeregisterCriticalServiceAfter: "0s",
  };
}

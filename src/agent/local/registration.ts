// Converts service and check definitions into registrations, filling in ids, names and addresses as Consul does. Pure.
// https://developer.hashicorp.com/consul/api-docs/agent/service
import { nodeMaintenanceReason, serviceMaintenanceReason } from "../../check/status-and-thresholds.ts";
import { maintenanceId } from "../../types/maintenance.ts";
import { checkSpec } from "../../check/spec-from-definition.ts";
import type { CheckSpec } from "../../check/spec.ts";
import type { ParsedCheck } from "../../config/definitions/check-definition.ts";
import { proxyRecord } from "../../config/definitions/proxy-definition.ts";
import { type ServiceDefinition, serviceChecks } from "../../config/definitions/service-definition.ts";
import type { CheckStatus, HealthCheck, NodeService, ServiceAddress, UserMap } from "../../types/records.ts";
import { parseIp } from "../../util/ip-address.ts";
import { toUserMap, userMap } from "../../util/user-map.ts";

/** Where a definition came from: a configuration file (`local`) or the API (`remote`). */
export type DefinitionSource = "local" | "remote";

/** A check to register, with its id and name resolved. */
export interface LocalCheckRegistration {
  id: string;
  name: string;
  notes: string;
  /** The check's service, or "" for a node check. */
  serviceId: string;
  /** The status until the first result; "" means critical. */
  status: CheckStatus | "";
  /** For display: Go durations, or "". */
  interval: string;
  timeout: string;
  spec: CheckSpec;
}

/** A service to register, with its checks. */
export interface LocalServiceRegistration {
  service: NodeService;
  checks: readonly LocalCheckRegistration[];
  token: string;
  source: DefinitionSource;
  /** Removes the service's checks that are not among `checks`. */
  replaceExistingChecks: boolean;
  /** Registered as another service's sidecar, and removed with that service. */
  isSidecar?: boolean;
}

/** Converts a service definition into a registration. `token` is used if the definition has none. */
export function serviceRegistration(
  definition: ServiceDefinition,
  source: DefinitionSource,
  token = "",
  replaceExistingChecks = false,
): LocalServiceRegistration {
  const { ports, locality, connect } = definition;
  const Connect = userMap<unknown>();
  if (connect !== null && connect.native) Connect["Native"] = true;
  const service: NodeService = {
    Node: "",
    Kind: definition.kind,
    ID: definition.id,
    Service: definition.name,
    Tags: definition.tags,
    Address: definition.address,
    TaggedAddresses: definition.taggedAddresses,
    Meta: definition.meta,
    // Clients that expect a single port get the default port.
    Port: ports.find(({ Default }) => Default)?.Port ?? definition.port,
    Ports: ports.length === 0 ? null : ports,
    SocketPath: definition.socketPath,
    Weights: definition.weights,
    EnableTagOverride: definition.enableTagOverride,
    Proxy: proxyRecord(definition.proxy),
    Connect,
    Locality: locality === null ? null : toUserMap(Object.entries({ Region: locality.region, Zone: locality.zone })),
    PeerName: "",
    CreateIndex: 0,
    ModifyIndex: 0,
  };
  const checks = serviceChecks(definition).map(({ id, name, check }) => ({
    ...checkRegistration(check),
    id,
    name,
    serviceId: definition.id,
    interval: check.interval,
    timeout: check.timeout,
  }));
  return { service, checks, token: definition.token || token, source, replaceExistingChecks };
}

/** Converts a standalone check definition, for the node or for a service, into a registration. */
export function checkRegistration(definition: ParsedCheck): LocalCheckRegistration {
  const { id, name, notes, serviceId, status } = definition;
  return {
    id: id === "" ? name : id,
    name,
    notes,
    serviceId,
    status,
    // Consul shows "0s" here, and "" for the checks that come with a service.
    interval: definition.interval || "0s",
    timeout: definition.timeout || "0s",
    spec: checkSpec(definition),
  };
}

/** Returns a blank check record for the node or one of its services. */
export function emptyCheck(nodeName: string, service: NodeService | null): HealthCheck {
  return {
    Node: nodeName,
    CheckID: "",
    Name: "",
    Status: "critical",
    Notes: "",
    Output: "",
    ServiceID: service?.ID ?? "",
    ServiceName: service?.Service ?? "",
    ServiceTags: service === null ? [] : [...service.Tags],
    Type: "",
    Interval: "",
    Timeout: "",
    ExposedPort: 0,
    Definition: userMap<unknown>(),
    CreateIndex: 0,
    ModifyIndex: 0,
  };
}

/** The check that stands for the maintenance mode of a service, or of the node. */
export const maintenanceCheck = (nodeName: string, service: NodeService | null, reason: string): HealthCheck => ({
  ...emptyCheck(nodeName, service),
  CheckID: maintenanceId(service?.ID ?? ""),
  Name: service === null ? "Node Maintenance Mode" : "Service Maintenance Mode",
  Notes: reason || (service === null ? nodeMaintenanceReason : serviceMaintenanceReason),
  Type: "maintenance",
});

/** Fills in a service's node, id and derived tagged addresses, as Consul does. */
export function completeService(given: NodeService, nodeName: string): NodeService {
  const ID = given.ID === "" ? given.Service : given.ID;
  const TaggedAddresses = withOwnAddress(given);
  return { ...given, Node: nodeName, ID, TaggedAddresses, CreateIndex: 0, ModifyIndex: 0 };
}

/** Adds the tagged addresses that Consul derives from a service's own address; null when there are none at all. */
function withOwnAddress(service: NodeService): UserMap<ServiceAddress> | null {
  const given = Object.entries(service.TaggedAddresses ?? {});
  const family = parseIp(service.Address)?.family;
  if (family === undefined) return given.length === 0 ? null : toUserMap(given);
  const addresses = toUserMap(given);
  const own: ServiceAddress = { Address: service.Address, Port: service.Port };
  addresses[`lan_ipv${family}`] ??= own;
  addresses[`wan_ipv${family}`] ??= { ...own };
  return addresses;
}

/** The id of a service's sidecar. */
export function sidecarId(serviceId: string): string {
  return `${serviceId}-sidecar-proxy`;
}

// Builds a service's sidecar proxy from `connect.sidecar_service` and Consul's defaults. The sidecar is registered and
// removed with its service.
// https://developer.hashicorp.com/consul/docs/reference/proxy/sidecar
import {
  type ParsedCheck,
  decodeCheckDefinition,
  type ServiceDefinition,
} from "../../config/definitions/service-definition.ts";
import { type ProxyDefinition, proxyFields } from "../../config/definitions/proxy-definition.ts";
import { OperationalError } from "../../types/error.ts";
import { joinHostPort } from "../../util/ip-address.ts";
import type { LocalState } from "./local-state.ts";
import { sidecarId } from "./registration.ts";

const LOCAL_ADDRESS = "127.0.0.1";

/** The inclusive range from `ports.sidecar_min_port` to `sidecar_max_port`. 0 or less disables port assignment. */
export interface SidecarPortRange {
  sidecarMin: number;
  sidecarMax: number;
}

/** Assigns sidecar ports for one registration or one configuration. */
export class SidecarPorts {
  readonly #range: SidecarPortRange;
  /** Ports of existing services and of those being registered, by service id. */
  readonly #ports = new Map<string, number>();

  constructor(local: Pick<LocalState, "services">, range: SidecarPortRange) {
    this.#range = range;
    for (const [id, { service }] of local.services) this.#ports.set(id, service.Port);
  }

  /** Reserves the port of a service that is registered together with the sidecars. */
  reserve(serviceId: string, port: number): void {
    this.#ports.set(serviceId, port);
  }

  /** Returns the sidecar's previous port, or the lowest free one. @throws OperationalError `invalid-request` */
  pick(id: string): number {
    const { sidecarMin, sidecarMax } = this.#range;
    if (sidecarMin <= 0 || sidecarMax <= 0)
      throw invalid("no port provided for sidecar_service and auto-assignment disabled in config");
    const before = this.#ports.get(id) ?? 0;
    if (before >= sidecarMin && before <= sidecarMax) return before;
    const taken = new Set(this.#ports.values());
    let port = sidecarMin;
    while (taken.has(port)) port += 1;
    if (port > sidecarMax) {
      const configured = `[${sidecarMin}, ${sidecarMax}]`;
      throw invalid(`no port provided for sidecar_service and none left in the configured range ${configured}`);
    }
    this.#ports.set(id, port);
    return port;
  }
}

/**
 * Returns a service's sidecar definition with defaults applied, or null if it has no sidecar.
 * @throws OperationalError `invalid-request` if no port is available.
 */
export function sidecarDefinition(
  service: ServiceDefinition,
  ports: Pick<SidecarPorts, "pick">,
): ServiceDefinition | null {
  const given = service.connect?.sidecarService ?? null;
  if (given === null) return null;
  const id = sidecarId(service.id);
  const proxy = proxyOf(given.proxy ?? proxyFields(undefined, ""), service);
  const port = given.port > 0 || given.socketPath !== "" ? given.port : ports.pick(id);
  const address = given.address === "" ? service.address : given.address;
  return {
    ...given,
    kind: "connect-proxy",
    id,
    name: given.name === "" ? sidecarId(service.name) : given.name,
    tags: given.tags.length === 0 ? service.tags : given.tags,
    meta: Object.keys(given.meta).length === 0 ? service.meta : given.meta,
    address,
    port,
    token: given.token === "" ? service.token : given.token,
    locality: given.locality ?? service.locality,
    proxy,
    connect: null,
    checks:
      given.checks.length > 0 ? given.checks : defaultChecks(service.id, address || proxy.LocalServiceAddress, port),
  };
}

/** By default, a sidecar proxies to its own service over loopback. */
function proxyOf(given: ProxyDefinition, service: ServiceDefinition): ProxyDefinition {
  const isSocket = given.LocalServiceSocketPath !== "";
  return {
    ...given,
    DestinationServiceName: given.DestinationServiceName === "" ? service.name : given.DestinationServiceName,
    DestinationServiceID: given.DestinationServiceID === "" ? service.id : given.DestinationServiceID,
    LocalServiceAddress: isSocket || given.LocalServiceAddress !== "" ? given.LocalServiceAddress : LOCAL_ADDRESS,
    LocalServicePort: isSocket || given.LocalServicePort > 0 ? given.LocalServicePort : service.port,
  };
}

/** Returns a TCP check of the sidecar's port and an alias check of its service. */
function defaultChecks(serviceId: string, address: string, port: number): ParsedCheck[] {
  const listening = { Name: "Connect Sidecar Listening", TCP: joinHostPort(address, port), Interval: "10s" };
  const aliasing = { Name: `Connect Sidecar Aliasing ${serviceId}`, AliasService: serviceId };
  // Leave the ids empty, so that they are numbered like a service's other checks.
  return [listening, aliasing].map((check) => ({ ...decodeCheckDefinition(check, { source: "http" }), id: "" }));
}

const invalid = (why: string): OperationalError =>
  new OperationalError("invalid-request", `Invalid SidecarService: ${why}`);

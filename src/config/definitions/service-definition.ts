// Decodes service definitions from files, `services register` and `PUT /v1/agent/service/register` into one record
// type, with Consul's rules and messages. https://developer.hashicorp.com/consul/docs/reference/service
import { quote } from "../../util/quote.ts";
import {
  bool,
  type Decoded,
  type Decoder,
  int,
  list,
  map,
  nullable,
  object,
  optional,
  raw,
  string,
} from "../../util/decode-json.ts";
import { isUnspecified, parseIp } from "../../util/ip-address.ts";
import { invalid, OperationalError } from "../../types/error.ts";
import type { ServiceAddress, ServicePort, UserMap, Weights } from "../../types/records.ts";
import { acceptStatus, type ParsedCheck, checkError, checkFault, checkFields } from "./check-definition.ts";
import { blocks, decodeDefinition, type DefinitionOptions, faultList, strictFields } from "./definition-decoder.ts";
import { metadataFault } from "../metadata-rules.ts";
import {
  gatewayProxyFaults,
  type ProxyDefinition,
  proxyFaults,
  proxyFields,
  proxyModeFaults,
} from "./proxy-definition.ts";

export { type ParsedCheck, decodeCheckDefinition } from "./check-definition.ts";
export type { DefinitionOptions } from "./definition-decoder.ts";

/** A service definition. Absent strings are ""; absent numbers are 0. */
export interface ServiceDefinition {
  /** "" for an ordinary service; `connect-proxy`, `mesh-gateway` and so on. */
  kind: string;
  /** Defaults to the name. */
  id: string;
  name: string;
  tags: string[];
  address: string;
  taggedAddresses: UserMap<ServiceAddress> | null;
  meta: UserMap;
  port: number;
  ports: ServicePort[];
  socketPath: string;
  weights: Weights;
  token: string;
  enableTagOverride: boolean;
  locality: { region: string; zone: string } | null;
  proxy: ProxyDefinition | null;
  connect: ServiceConnect | null;
  /** The order determines the generated check ids. */
  checks: ParsedCheck[];
}

export interface ServiceConnect {
  /** The service speaks mutual TLS itself. */
  native: boolean;
  /** A proxy to register with the service. If its id or name is "", the agent derives one. */
  sidecarService: ServiceDefinition | null;
}

const address = object({ Address: string, Port: int }, strictFields);
const port = object({ Name: string, Port: int, Default: bool }, strictFields);
const fieldsWith = (check: Decoder<ParsedCheck>) =>
  object(
    {
      Kind: string,
      ID: string,
      Name: string,
      Tags: list(string),
      Address: string,
      TaggedAddresses: nullable(map(address)),
      Meta: map(string),
      Port: optional(int),
      Ports: blocks(port),
      SocketPath: string,
      Check: optional(check),
      Checks: blocks(check),
      Weights: nullable(object({ Passing: optional(int), Warning: optional(int) }, strictFields)),
      Token: string,
      EnableTagOverride: bool,
      Locality: nullable(object({ Region: string, Zone: string }, strictFields)),
      Proxy: nullable(proxyFields),
      Connect: nullable(object({ Native: bool, SidecarService: raw, PeerMeta: raw }, strictFields)),
    },
    strictFields,
  );
type Fields = Decoded<ReturnType<typeof fieldsWith>>;
const fields = { http: fieldsWith(checkFields.http), file: fieldsWith(checkFields.file) };

/** The fields of a service in a request, for the OpenAPI document. */
export const serviceRequestFields: Decoder<unknown> = fields.http;

/** The known kinds. In a file, any other kind means an ordinary service. */
const kinds = new Set(["connect-proxy", "mesh-gateway", "terminating-gateway", "ingress-gateway", "api-gateway"]);

/**
 * Decodes a service: the body of `PUT /v1/agent/service/register`, or an item of `services` in a file.
 * @throws OperationalError `invalid-request` (or `refused`, where Consul replies 500) with Consul's message.
 */
export function decodeServiceDefinition(raw: unknown, options: DefinitionOptions): ServiceDefinition {
  const service = definitionOf(raw, options, 0);
  if (service.name === "") throw invalid("Missing service name");
  const ip = parseIp(service.address.replace(/^\[(.*)\]$/, "$1"));
  // Consul accepts an unspecified address in files.
  if (options.source === "http" && ip !== null && isUnspecified(ip)) throw invalid("Invalid service address");
  judge(service, options);
  const fault = taggedAddressFault(service);
  if (fault !== null) throw new OperationalError("refused", fault);
  return service;
}

/** @param depth 0 for the service itself, and 1 for its sidecar, which may not have a sidecar of its own. */
function definitionOf(raw: unknown, options: DefinitionOptions, depth: number): ServiceDefinition {
  const given = decodeDefinition(fields[options.source], raw, options);
  const fromFile = options.source === "file";
  if (fromFile && given.SocketPath !== "" && (given.Port !== undefined || given.Address !== "")) {
    throw invalid(`cannot have both socket path ${given.SocketPath} and address/port`);
  }
  let connect: ServiceConnect | null = null;
  if (given.Connect !== null) {
    const nested = given.Connect.SidecarService ?? null;
    connect = { native: given.Connect.Native, sidecarService: null };
    if (nested !== null) {
      if (depth > 0) throw nestedSidecar(fromFile);
      connect.sidecarService = definitionOf(nested, options, depth + 1);
      if (connect.sidecarService.id !== "") {
        throw fromFile
          ? invalid("sidecar_service can't specify an ID")
          : validationFailed(["A SidecarService cannot specify an ID as this is managed by the agent"]);
      }
    }
  }
  return {
    kind: fromFile && !kinds.has(given.Kind) ? "" : given.Kind,
    id: given.ID === "" && depth === 0 ? given.Name : given.ID,
    name: given.Name,
    tags: given.Tags,
    address: given.Address,
    taggedAddresses: given.TaggedAddresses,
    meta: given.Meta,
    port: given.Port ?? 0,
    ports: given.Ports,
    socketPath: given.SocketPath,
    weights: weightsOf(given.Weights, fromFile),
    token: given.Token,
    enableTagOverride: given.EnableTagOverride,
    locality: given.Locality === null ? null : { region: given.Locality.Region, zone: given.Locality.Zone },
    proxy: given.Proxy,
    connect,
    checks: checksOf(given, raw, fromFile),
  };
}

function nestedSidecar(fromFile: boolean): OperationalError {
  return fromFile
    ? invalid("sidecar_service can't have a nested sidecar_service")
    : validationFailed(["A SidecarService cannot have a nested SidecarService"]);
}

function validationFailed(faults: readonly string[]): OperationalError {
  return invalid(`Validation failed: ${faultList(faults)}`);
}

/** An omitted weight is 1 in a file and 0 in a request. Without a weights block, both are 1. */
function weightsOf(
  given: { Passing: number | undefined; Warning: number | undefined } | null,
  fromFile: boolean,
): Weights {
  const absent = given === null || fromFile ? 1 : 0;
  return { Passing: given?.Passing ?? absent, Warning: given?.Warning ?? absent };
}

/** The singular `check` comes last in files and first in requests. Requests ignore an empty one. */
function checksOf(given: Fields, raw: unknown, fromFile: boolean): ParsedCheck[] {
  if (given.Check === undefined) return given.Checks;
  if (fromFile) return [...given.Checks, given.Check];
  return isEmptyCheck(raw) ? given.Checks : [given.Check, ...given.Checks];
}

/** True if every field of the body's `Check` has its zero value. */
function isEmptyCheck(raw: unknown): boolean {
  for (const [key, value] of Object.entries(raw as UserMap<unknown>)) {
    if (key.toLowerCase() !== "check") continue;
    return Object.values(value as UserMap<unknown>).every(
      (field) => !field || (typeof field === "object" && Object.keys(field).length === 0),
    );
  }
  return true;
}

/** Validates a service in the same order as Consul. */
function judge(service: ServiceDefinition, options: DefinitionOptions): void {
  const fromFile = options.source === "file";
  const weights = weightsFault(service.weights);
  if (weights !== null)
    throw invalid(fromFile ? `Invalid weight definition: ${weights}` : `Invalid Weights: ${weights}`);
  const meta = metadataFault(service.meta, service.kind);
  if (meta !== null) throw invalid(fromFile ? `invalid meta: ${meta}` : `Invalid Service Meta: ${meta}`);
  const faults = serviceFaults(service);
  if (fromFile) faults.push(...proxyModeFaults(service.proxy));
  if (faults.length > 0) throw fromFile ? invalid(faults.join("; ")) : validationFailed(faults);
  judgeChecks(service.checks, options, "Invalid check: ");
  const sidecar = service.connect?.sidecarService ?? null;
  if (sidecar === null) return;
  if (service.ports.length > 0) throw invalid("MultiPort cannot be used with Consul Connect.");
  judgeChecks(sidecar.checks, options, "Invalid check in sidecar_service: ");
  const sidecarMeta = metadataFault(sidecar.meta, sidecar.kind);
  if (sidecarMeta !== null) throw invalid(`Invalid SidecarService: ${sidecarMeta}`);
}

/** Validates a service's checks. For files, the error names the check instead of starting with `prefix`. */
function judgeChecks(checks: readonly ParsedCheck[], options: DefinitionOptions, prefix: string): void {
  for (const check of checks) {
    const fault = checkFault(check);
    if (fault !== null && options.source === "file") throw checkError(check, `check ${quote(check.name)}: ${fault}`);
    if (fault !== null) throw invalid(prefix + fault);
  }
  for (const check of checks) {
    if (!acceptStatus(check, options))
      throw checkError(check, "Status for checks must 'passing', 'warning', 'critical'");
  }
}

/** Returns Consul's error message for invalid weights, or null. */
function weightsFault({ Passing, Warning }: Weights): string | null {
  if (Passing < 1) return "Passing must be greater than 0";
  if (Warning < 0) return "Warning must be greater or equal than 0";
  return Passing > 65_535 || Warning > 65_535 ? "DNS Weight must be between 0 and 65535" : null;
}

/** Returns Consul's error message for invalid ports of a multi-port service, or null. */
function portsFault(ports: readonly ServicePort[]): string | null {
  const names = new Set<string>();
  let hasDefault = false;
  for (const { Name, Port, Default } of ports) {
    if (Name.trim() === "") return "Ports.Name cannot be empty";
    if (Port <= 0) return "Ports.Port must be greater than zero";
    if (names.has(Name)) return `Ports.Name ${quote(Name)} has to be unique`;
    names.add(Name);
    if (hasDefault && Default) return "Only one port can be marked as default";
    hasDefault ||= Default;
  }
  return ports.length === 0 || hasDefault ? null : "One of the Ports must be marked as Default";
}

/** The service fields that the catalog validates. */
export type JudgedService = Pick<
  ServiceDefinition,
  | "kind"
  | "id"
  | "meta"
  | "port"
  | "ports"
  | "socketPath"
  | "taggedAddresses"
  | "weights"
  | "locality"
  | "proxy"
  | "connect"
>;

/** Validates a service in a catalog registration. Returns Consul's error message, or null. */
export function catalogServiceFault(node: string, service: JudgedService): string | null {
  const faults = serviceFaults(service);
  return storedServiceFault(node, service) ?? (faults.length > 0 ? faultList(faults) : taggedAddressFault(service));
}

/**
 * Checks only the metadata and weights: the part of `catalogServiceFault` that Consul also applies in a transaction.
 */
export function storedServiceFault(node: string, service: JudgedService): string | null {
  const meta = metadataFault(service.meta, service.kind);
  if (meta === null) return weightsFault(service.weights);
  return `failed inserting service: Invalid Service Meta for node ${node} and serviceID ${service.id}: ${meta}`;
}

function serviceFaults(service: Omit<JudgedService, "id">): string[] {
  const { kind, port, ports, proxy, connect, socketPath } = service;
  const faults: string[] = [];
  const isProxy = kind === "connect-proxy";
  if (service.locality !== null && service.locality.region === "" && service.locality.zone !== "") {
    faults.push("zone cannot be set without region");
  }
  if (isProxy && ports.length > 0) faults.push(`Ports cannot be set for a ${kind}`);
  if (isProxy && port === 0 && socketPath === "") faults.push(`Port or SocketPath must be set for a ${kind}`);
  if (isProxy) faults.push(...proxyFaults(proxy));
  if (isProxy && connect?.native === true) {
    faults.push("A Proxy cannot also be Connect Native, only typical services");
  }
  if (kind.endsWith("-gateway") && kinds.has(kind)) {
    if (ports.length > 0) faults.push(`Ports cannot be set for a ${kind}`);
    const portless = kind === "ingress-gateway" || kind === "api-gateway";
    if (port === 0 && !portless) faults.push(`Port must be non-zero for a ${kind}`);
    if (connect !== null && connect.sidecarService !== null) {
      faults.push(`A ${kind} cannot have a sidecar service defined`);
    }
    faults.push(...gatewayProxyFaults(kind, proxy));
  }
  if (connect?.native === true && port === 0 && socketPath === "") {
    faults.push("Port or SocketPath must be set for a Connect native service.");
  }
  if (ports.length > 0 && port !== 0) faults.push("Cannot set both Port and Ports");
  const fault = portsFault(ports);
  if (fault !== null) faults.push(fault);
  return faults;
}

/** The well-known tagged addresses must be of the family they name. */
function taggedAddressFault({ taggedAddresses }: Pick<ServiceDefinition, "taggedAddresses">): string | null {
  for (const tag of ["lan_ipv4", "wan_ipv4", "lan_ipv6", "wan_ipv6"]) {
    const tagged = taggedAddresses?.[tag];
    const family = tag.endsWith("4") ? 4 : 6;
    if (tagged !== undefined && parseIp(tagged.Address)?.family !== family) {
      return `Service tagged address ${quote(tag)} must be a valid ipv${family} address`;
    }
  }
  return null;
}

/** A service check with its final id and name. */
export interface NamedCheck {
  id: string;
  name: string;
  check: ParsedCheck;
}

/** Returns a service's checks. The default id is `service:<id>`, numbered from 1 if there are several. */
export function serviceChecks(service: ServiceDefinition): NamedCheck[] {
  return service.checks.map((check, index) => {
    const number = service.checks.length > 1 ? `:${index + 1}` : "";
    return {
      id: check.id === "" ? `service:${service.id}${number}` : check.id,
      name: check.name === "" ? `Service '${service.name}' check` : check.name,
      check,
    };
  });
}

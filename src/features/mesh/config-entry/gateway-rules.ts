// Validation for gateways, and for the routes and certificates of API gateways.
import type { UserMap } from "../../../types/records.ts";
import { quote } from "../../../util/quote.ts";
import { checkTlsVersions, PROTOCOLS, type TlsVersions } from "./field-rules.ts";
import { type EntryFields, items, WILDCARD } from "./rule-helpers.ts";

/** A listener of an `ingress-gateway`. */
export interface IngressListener {
  TLS?: TlsVersions;
  Port: number;
  Protocol: string;
  Services: { Name: string; Hosts: string[] | null }[] | null;
}

function checkGatewayTls(entry: EntryFields, faults: string[]): void {
  const { TLSMinVersion, TLSMaxVersion } = entry["TLS"] as TlsVersions;
  checkTlsVersions(TLSMinVersion, TLSMaxVersion, "TLS", faults);
}

/** A listener's protocol defaults to tcp. */
export function completeIngress(entry: EntryFields): void {
  for (const listener of items<IngressListener>(entry, "Listeners"))
    if (listener.Protocol === "") listener.Protocol = "tcp";
}

/** Validates an `ingress-gateway` entry. */
export function checkIngress(entry: EntryFields, faults: string[]): void {
  const ports = new Set<number>();
  checkGatewayTls(entry, faults);
  for (const { Port, Protocol, Services, TLS } of items<IngressListener>(entry, "Listeners")) {
    checkTlsVersions(TLS?.TLSMinVersion, TLS?.TLSMaxVersion, `listener on port ${Port}`, faults);
    const services = Services ?? [];
    if (ports.has(Port)) faults.push(`port ${Port} declared on two listeners`);
    ports.add(Port);
    if (!PROTOCOLS.includes(Protocol))
      faults.push(`protocol must be 'tcp', 'http', 'http2', or 'grpc'. '${Protocol}' is an unsupported protocol`);
    if (services.length === 0) faults.push(`No service declared for listener with port ${Port}`);
    if (Protocol === "tcp" && services.length > 1)
      faults.push(
        `Multiple services per listener are only supported for L7 protocols, 'tcp' listener on port ${Port} has ${services.length}`,
      );
    const seen = new Set<string>();
    for (const { Name, Hosts } of services) {
      if (Name === "") faults.push("Service name cannot be blank");
      if (Name === WILDCARD && Protocol === "tcp")
        faults.push("Wildcard service name is only valid for protocols 'http', 'http2' and 'grpc'");
      if (Name === WILDCARD && Hosts !== null && Hosts.length > 0)
        faults.push("Associating hosts to a wildcard service is not supported");
      if (Protocol === "tcp" && Hosts !== null && Hosts.length > 0)
        faults.push("Associating hosts to a service is not supported for the tcp protocol");
      if (seen.has(Name)) faults.push(`Service ${Name} cannot be added multiple times (listener on port ${Port})`);
      seen.add(Name);
    }
  }
}

/** Validates a `terminating-gateway` entry. */
export function checkTerminating(entry: EntryFields, faults: string[]): void {
  const seen = new Set<string>();
  for (const { Name = "", CAFile, CertFile, KeyFile } of items<UserMap>(entry, "Services")) {
    if (Name === "") faults.push("Service name cannot be blank.");
    if (seen.has(Name)) faults.push(`Service ${quote(Name)} was specified more than once within a namespace`);
    seen.add(Name);
    if ((CertFile === undefined) !== (KeyFile === undefined) || (CertFile !== undefined && CAFile === undefined))
      faults.push(`Service ${quote(Name)} must have a CertFile, CAFile, and KeyFile specified for TLS origination`);
  }
}

interface Reference {
  Kind: string;
  Name: string;
}

function completeReferences(references: Reference[] | null, kind: string): void {
  for (const each of references ?? []) if (each.Kind === "") each.Kind = kind;
}

interface ApiListener {
  Name: string;
  Hostname: string;
  Port: number;
  Protocol: string;
  TLS: { Certificates: Reference[] | null; MinVersion?: string; MaxVersion?: string };
}

/** The kind of a certificate reference defaults to `inline-certificate`. */
export function completeApiGateway(entry: EntryFields): void {
  for (const { TLS } of items<ApiListener>(entry, "Listeners"))
    completeReferences(TLS.Certificates, "inline-certificate");
}

/** Validates an `api-gateway` entry. */
export function checkApiGateway(entry: EntryFields, faults: string[]): void {
  checkGatewayTls(entry, faults);
  const listeners = items<ApiListener>(entry, "Listeners");
  if (listeners.length === 0) faults.push("api gateway must have at least one listener");
  const names = new Set<string>();
  const ports = new Map<number, string>();
  for (const { Name, Hostname, Port, Protocol, TLS } of listeners) {
    if (names.has(Name)) faults.push(`found multiple listeners with the name ${quote(Name)}`);
    names.add(Name);
    const serves = `${Protocol} ${Hostname}`;
    if ((ports.get(Port) ?? serves) !== serves) faults.push(`listeners on port ${Port} differ in Protocol or Hostname`);
    ports.set(Port, serves);
    if (Port <= 0 || Port > 65_535) faults.push(`listener port ${Port} not in the range 1-65535`);
    if (!PROTOCOLS.includes(Protocol))
      faults.push(`unsupported listener protocol ${quote(Protocol)}, must be one of 'tcp', 'http', 'http2', or 'grpc'`);
    checkTlsVersions(TLS.MinVersion, TLS.MaxVersion, `listener ${quote(Name)}`, faults);
    for (const { Kind, Name: certificate } of TLS.Certificates ?? []) {
      if (Kind !== "inline-certificate" && Kind !== "file-system-certificate")
        faults.push(
          `unsupported certificate kind: ${quote(Kind)}, must be 'inline-certificate' or 'file-system-certificate'`,
        );
      if (certificate === "") faults.push("certificate reference must have a name");
    }
  }
}

interface HttpRule {
  Matches: { Path: { Match: string; Value: string }; Method: string }[] | null;
  Services: { Name: string; Weight: number }[] | null;
}

/** Fills in defaults: parents are API gateways, paths match by prefix, and a negative weight is 1. */
export function completeHttpRoute(entry: EntryFields): void {
  completeReferences(entry["Parents"] as Reference[] | null, "api-gateway");
  for (const { Matches, Services } of items<HttpRule>(entry, "Rules")) {
    for (const { Path } of Matches ?? []) {
      if (Path.Match === "") Path.Match = "prefix";
      if (Path.Match === "prefix" && Path.Value === "") Path.Value = "/";
    }
    for (const service of Services ?? []) if (service.Weight < 0) service.Weight = 1;
  }
}

const HTTP_METHODS = ["", "CONNECT", "DELETE", "GET", "HEAD", "OPTIONS", "PATCH", "POST", "PUT", "TRACE"];

/** A parent's kind defaults to `api-gateway`. */
export function completeTcpRoute(entry: EntryFields): void {
  completeReferences(entry["Parents"] as Reference[] | null, "api-gateway");
}

/** Validates an `http-route` entry. */
export function checkHttpRoute(entry: EntryFields, faults: string[]): void {
  checkParents(entry, faults);
  for (const [at, { Matches }] of items<HttpRule>(entry, "Rules").entries()) {
    for (const [index, { Path, Method }] of (Matches ?? []).entries()) {
      const where = `Rule[${at}], Match[${index}]`;
      if (!["exact", "prefix", "regex"].includes(Path.Match))
        faults.push(`${where}, path type should be one of exact, prefix, or regex`);
      else if (Path.Match !== "regex" && !Path.Value.startsWith("/"))
        faults.push(`${where}, ${Path.Match} path match doesn't start with '/': ${quote(Path.Value)}`);
      if (!HTTP_METHODS.includes(Method.toUpperCase())) faults.push(`${where}, method ${quote(Method)} is not valid`);
    }
  }
}

/** Validates a `tcp-route` entry. */
export function checkTcpRoute(entry: EntryFields, faults: string[]): void {
  checkParents(entry, faults);
  if (items(entry, "Services").length > 1) faults.push("tcp-route currently only supports one service");
}

function checkParents(entry: EntryFields, faults: string[]): void {
  const seen = new Set<string>();
  for (const parent of items<Reference & { SectionName: string }>(entry, "Parents")) {
    if (parent.Kind !== "api-gateway")
      faults.push(`unsupported parent kind: ${quote(parent.Kind)}, must be 'api-gateway'`);
    const id = JSON.stringify([parent.Kind, parent.Name, parent.SectionName]);
    if (seen.has(id)) faults.push("route parents must be unique");
    seen.add(id);
  }
}

/** Checks that the key and the certificate of an `inline-certificate` are PEM. */
export function checkInlineCertificate(entry: EntryFields, faults: string[]): void {
  if (!/-----BEGIN [A-Z ]*PRIVATE KEY-----/.test(entry["PrivateKey"] as string))
    faults.push("failed to parse private key PEM");
  if (!(entry["Certificate"] as string).includes("-----BEGIN CERTIFICATE-----"))
    faults.push("failed to parse certificate PEM");
}

// A sidecar's registration with its central defaults, and the fields of it that are not supported.
// https://developer.hashicorp.com/consul/docs/reference/proxy/connect-proxy
import type { ProxyDefinition, UpstreamDefinition } from "../../../../../config/definitions/proxy-definition.ts";
import { NO_GATEWAYS } from "../../../../../types/no-gateways.ts";
import type { NodeService } from "../../../../../types/records.ts";
import { quote } from "../../../../../util/quote.ts";
import type { EnvoyJson, CheckExposure, Mesh, XdsResource, XdsSource } from "../source.ts";
import type { Listeners } from "./listeners.ts";
import type { SidecarWarnings, SidecarSettings } from "./settings.ts";
import type { TlsSettings } from "./tls.ts";

/** A record leaves out its empty fields. */
type Stored<T> = { [Field in keyof T]?: T[Field] extends (infer Item)[] ? Partial<Item>[] : Stored<T[Field]> };

/** One of `Proxy.Upstreams`. */
export type SidecarUpstream = Partial<UpstreamDefinition>;

/** The `Proxy` of a registration. */
export type Proxy = Stored<ProxyDefinition> & { MutualTLSMode?: string };

/** The `mesh` entry. */
export interface MeshEntry {
  TransparentProxy?: { MeshDestinationsOnly?: boolean };
  AllowEnablingPermissiveMutualTLS?: boolean;
  ValidateClusters?: boolean;
  Peering?: { PeerThroughMeshGateways?: boolean };
  TLS?: { Incoming?: TlsSettings; Outgoing?: TlsSettings };
  HTTP?: {
    SanitizeXForwardedClientCert?: boolean;
    Incoming?: {
      RequestNormalization?: {
        InsecureDisablePathNormalization?: boolean;
        MergeSlashes?: boolean;
        PathWithEscapedSlashesAction?: string;
        HeadersWithUnderscoresAction?: string;
      };
    };
  };
}

/** A sidecar that is being built. */
export interface Sidecar {
  readonly mesh: Mesh;
  readonly instance: NodeService;
  readonly proxy: Proxy;
  readonly config: SidecarSettings;
  readonly meshEntry: MeshEntry;
  /**
   * Envoy's `ConfigSource` for this xDS stream. A listener or cluster names the routes, endpoints, secrets or
   * intentions that it needs, and has this beside each name, so that Envoy asks the same stream for them.
   */
  readonly stream: EnvoyJson;
  /** Collects what is not obeyed in the fields below `Proxy`. `meshReport` does so for the `mesh` entry. */
  readonly report: SidecarWarnings;
  readonly meshReport: SidecarWarnings;
  /** For the public listener and the upstreams, if they speak HTTP. */
  readonly tracing: EnvoyJson | undefined;
  readonly exposure: CheckExposure | null;
  readonly listeners: Listeners;
  /** All resources but the listeners, by kind and name. */
  readonly resources: Map<string, XdsResource>;
  /**
   * The builders of the resources that are kept up to date separately: the certificates, the intentions and each
   * cluster's endpoints. By their keys.
   */
  readonly parts: Map<string, XdsSource>;
  /** By cluster: those of `parts` that give its endpoints and its secret. They go on while an old route names it. */
  readonly partsOf: Map<string, readonly XdsSource[]>;
}

/** The directions in which all traffic is denied. */
export interface Closed {
  inbound: boolean;
  outbound: boolean;
}

const NO_EFFECT = "is not supported, and has no effect";

/**
 * An unsupported setting may be there to keep traffic out, such as an external authorizer. Ignoring it would let that
 * traffic in, so its direction is closed. This reports such settings, and returns the closed directions.
 */
export function closedDirections({ proxy, config, report }: Sidecar): Closed {
  const closed = { inbound: false, outbound: false };
  for (const key of ["envoy_public_listener_json", "envoy_local_cluster_json"]) {
    if (config.value(key) === undefined) continue;
    closed.inbound = true;
    config.report.deny(key, "is not supported, so inbound traffic is denied");
  }
  for (const { Name = "", Required, Arguments } of proxy.EnvoyExtensions ?? []) {
    const field = `EnvoyExtensions ${quote(Name)}`;
    // It exists to refuse requests, whether or not it is marked as required.
    const isGuard = Name === "builtin/ext-authz";
    // A Lua or Wasm script may refuse requests too, and nobody can tell whether it does.
    const mayGuard = /^builtin\/(lua|wasm)$/.test(Name) && Arguments?.["ProxyType"] !== "api-gateway";
    if (!Required && !isGuard && !mayGuard) {
      report.warn(field, NO_EFFECT);
      continue;
    }
    const side = Arguments?.["ListenerType"] ?? Arguments?.["Listener"] ?? (isGuard && "inbound");
    closed.inbound ||= side !== "outbound";
    closed.outbound ||= side !== "inbound";
    report.deny(
      field,
      `is not supported, so ${side === "inbound" || side === "outbound" ? side : "all"} traffic is denied until it is removed`,
    );
  }
  return closed;
}

const isUsed = (value: unknown): boolean =>
  typeof value === "object" ? Object.values(value ?? {}).some(isUsed) : Boolean(value);

/** Warns of the other fields that have no effect. `defaults` is the service's `service-defaults` entry. */
export function warnOfUnsupported(
  { proxy, report, meshEntry, meshReport }: Sidecar,
  defaults: EnvoyJson,
  own: SidecarWarnings,
): void {
  if (proxy.Mode === "transparent") report.warn("Mode", 'cannot be "transparent", so only the listed upstreams work');
  if (proxy.MutualTLSMode === "permissive") report.warn("MutualTLSMode", 'is always "strict"');
  if (isGatewayMode(proxy.MeshGateway?.Mode)) report.warn("MeshGateway.Mode", DIRECTLY);
  for (const field of ["TransparentProxy", "LocalServicePorts"] as const)
    if (isUsed(proxy[field])) report.warn(field, NO_EFFECT);
  for (const field of ["TransparentProxy", "AllowEnablingPermissiveMutualTLS", "ValidateClusters", "Peering"] as const)
    if (isUsed(meshEntry[field])) meshReport.warn(field, NO_EFFECT);
  if (isUsed(defaults["RateLimits"])) own.warn("RateLimits", NO_EFFECT);
  if (isUsed(defaults["Destination"])) own.warn("Destination", `${NO_EFFECT}, because ${NO_GATEWAYS}`);
}

/** True if traffic to other datacenters should pass a mesh gateway. */
export const isGatewayMode = (mode: string | undefined): boolean => mode === "local" || mode === "remote";

/** The warning for a `MeshGateway.Mode` that asks for a mesh gateway. */
export const DIRECTLY = "is not supported, so other datacenters are called directly (see docs/way-in.md)";

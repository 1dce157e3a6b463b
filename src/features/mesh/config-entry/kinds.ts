// The kinds of configuration entries and their fields:
// https://developer.hashicorp.com/consul/docs/reference/config-entry, a page for each kind.
import { type Fields, list, opaque, shown } from "./field-types.ts";
import * as gateways from "./gateway-fields.ts";
import * as services from "./service-fields.ts";
import { named, meta } from "./shared-fields.ts";

/** The kinds of Consul's community edition. */
export const CONFIG_ENTRY_KINDS = [
  "service-defaults",
  "proxy-defaults",
  "service-router",
  "service-splitter",
  "service-resolver",
  "ingress-gateway",
  "terminating-gateway",
  "service-intentions",
  "mesh",
  "exported-services",
  "api-gateway",
  "bound-api-gateway",
  "http-route",
  "tcp-route",
  "inline-certificate",
  "file-system-certificate",
  "jwt-provider",
] as const;
/** The kind of a configuration entry. */
export type ConfigEntryKind = (typeof CONFIG_ENTRY_KINDS)[number];

/** True for a kind that can be written or read. */
export const isConfigEntryKind = (kind: string): kind is ConfigEntryKind =>
  (CONFIG_ENTRY_KINDS as readonly string[]).includes(kind);

/** The fields of each kind. */
export const configEntryFields: Readonly<Record<ConfigEntryKind, Fields>> = {
  "service-defaults": services.serviceDefaults,
  "proxy-defaults": services.proxyDefaults,
  "service-router": services.serviceRouter,
  "service-splitter": services.serviceSplitter,
  "service-resolver": services.serviceResolver,
  "ingress-gateway": gateways.ingressGateway,
  "terminating-gateway": gateways.terminatingGateway,
  "service-intentions": services.serviceIntentions,
  mesh: services.mesh,
  "exported-services": services.exportedServices,
  "api-gateway": gateways.apiGateway,
  "bound-api-gateway": { ...named, Listeners: shown(list(opaque)), Services: opaque, ...meta },
  "http-route": gateways.httpRoute,
  "tcp-route": gateways.tcpRoute,
  "inline-certificate": gateways.certificate,
  "file-system-certificate": gateways.certificate,
  "jwt-provider": services.jwtProvider,
};

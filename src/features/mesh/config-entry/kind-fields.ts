// The fields of each kind of configuration entry:
// https://developer.hashicorp.com/consul/docs/reference/config-entry, a page for each kind.
import type { ConfigEntryKind } from "../../../types/config-entry-kinds.ts";
import { type NamedEntryFields, list, opaque, shown } from "./field-types.ts";
import * as gateways from "./gateway-fields.ts";
import * as services from "./service-fields.ts";
import { meta, named } from "./shared-fields.ts";

/** The fields of each kind. */
export const configEntryFields: Readonly<Record<ConfigEntryKind, NamedEntryFields>> = {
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

// The routes of /v1/catalog and /v1/health that read the entries of gateways.
import { healthReply, SERVICE_PARAMS } from "../../../http/routes/health.ts";
import { READ_PARAMS, type RouteRow } from "../../../http/route-table.ts";
import { catalogGatewayServices, healthIngress } from "../endpoints/gateways.ts";

/** The routes for the services behind gateways. */
export const gatewayServiceRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/catalog/gateway-services/*",
    tail: "gateway",
    params: READ_PARAMS,
    summary: "Lists the services behind a gateway",
    handle: (c) =>
      c.readJson(catalogGatewayServices, c.requireTail("Missing gateway name"), { effectiveConsistency: true }),
  },
  {
    method: "GET",
    path: "/v1/health/ingress/*",
    tail: "service",
    params: SERVICE_PARAMS,
    summary: "Lists the instances of the ingress gateways that offer a service, with their checks",
    handle: (c) => healthReply(c, false, healthIngress),
  },
];

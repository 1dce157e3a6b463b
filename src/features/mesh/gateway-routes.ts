// The route of each of the feature's endpoints, for the gateway's guard.
import type { GatewayRoute } from "../../http/gateway-guard.ts";

/** The first row that matches applies. */
export const gatewayRoutes: readonly GatewayRoute[] = [
  [/^catalog\.(gateway-services)$/, "catalog/$1/*"],
  [/^config-entry\.set$/, "config"],
  [/^config-entry\.list$/, "config/*", ({ kind }) => kind || null],
  [/^config-entry\..*/, "config/*", ({ kind, name }) => `${String(kind)}/${String(name)}`],
  [/^intention\.authorize$/, "agent/connect/authorize"],
  [/^intention\.(match|check)$/, "connect/intentions/$1"],
  [/^intention\.list$/, "connect/intentions"],
  [/^intention\..*/, "connect/intentions/exact"],
  [/^mesh\.discovery-chain$/, "discovery-chain/*", ({ service }) => service],
  [/^mesh\.(exported-services|imported-services|peerings)$/, "$1"],
  [/^mesh\.route-health$/, "routes/health"],
  [/^virtual-ip\.set$/, "internal/service-virtual-ip"],
  [/^xds\.service$/, "xds/service/*", ({ service }) => service],
];

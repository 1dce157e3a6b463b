// The routes and endpoints of the mesh.
import { endpointsIn } from "../../endpoint/endpoint-list.ts";
import type { Api } from "../../http/feature.ts";
import { meshSettings } from "./actions/settings.ts";
import { unobeyedEntries } from "./actions/unobeyed.ts";
import { virtualIpEnsure } from "./actions/virtual-ips.ts";
import { xdsAsk, xdsReport, xdsService } from "./actions/xds-status.ts";
import * as chainsAndExports from "./endpoints/chains-and-exports.ts";
import * as configEntry from "./endpoints/config-entry.ts";
import { exportedServiceList } from "./endpoints/exported-services.ts";
import * as gateways from "./endpoints/gateways.ts";
import * as intentionWrite from "./endpoints/intention-write.ts";
import * as intention from "./endpoints/intention.ts";
import * as peering from "./endpoints/peering.ts";
import { routeHealth } from "./endpoints/route-health.ts";
import * as virtualIp from "./endpoints/virtual-ip.ts";
import { meshDataRoutes } from "./routes/chains-and-exports.ts";
import { configRoutes } from "./routes/config-entries.ts";
import { federationStateRoutes } from "./routes/federation-states.ts";
import { gatewayServiceRoutes } from "./routes/gateways.ts";
import { intentionRoutes } from "./routes/intentions.ts";
import { peeringRoutes } from "./routes/peering.ts";
import { routeHealthRoute, routeHealthWatch } from "./routes/route-health.ts";
import { xdsRoutes } from "./routes/xds.ts";

/** Listed in features/on-demand-api.ts. */
export const meshApi: Api = {
  routes: [
    ...configRoutes,
    ...intentionRoutes,
    ...meshDataRoutes,
    ...gatewayServiceRoutes,
    ...peeringRoutes,
    ...federationStateRoutes,
    ...xdsRoutes,
    routeHealthRoute,
  ],
  watches: [routeHealthWatch],
  endpoints: [
    ...endpointsIn(chainsAndExports, configEntry, gateways, intentionWrite, intention, peering, virtualIp),
    exportedServiceList,
    meshSettings,
    routeHealth,
    unobeyedEntries,
    virtualIpEnsure,
    xdsReport,
    xdsService,
  ],
  memberActions: [xdsAsk],
};

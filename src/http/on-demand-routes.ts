// The part of the core's API that most applications never use. A lean agent loads it on demand.
import { rareEndpoints } from "../agent/actions/endpoint-list.ts";
import { aclRightsRoutes } from "./acl-rights.ts";
import { aclRoutes } from "./acl.ts";
import { agentRoutes } from "./agent.ts";
import { coordinateRoutes } from "./coordinate.ts";
import { diagnosticRoutes } from "./pprof.ts";
import { eventRoutes } from "./user-events.ts";
import type { Api } from "./feature.ts";
import { federationRoutes } from "./primary-and-replication.ts";
import { metricsRoutes } from "./metrics.ts";
import { openApiRoutes } from "./openapi.ts";
import { operatorRoutes } from "./operator.ts";
import { queryRoutes } from "./prepared-query.ts";
import { snapshotRoutes } from "./snapshot.ts";

/** See `Feature.rest`. */
export const api: Api = {
  routes: [
    ...agentRoutes,
    ...metricsRoutes,
    ...eventRoutes,
    ...coordinateRoutes,
    ...queryRoutes,
    ...operatorRoutes,
    ...federationRoutes,
    ...snapshotRoutes,
    ...diagnosticRoutes,
    ...aclRoutes,
    ...aclRightsRoutes,
    ...openApiRoutes,
  ],
  endpoints: rareEndpoints,
};

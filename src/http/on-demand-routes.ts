// The part of the core's API that most applications never use. An agent in a browser or a Worker loads it on demand.
import { rareEndpoints } from "../agent/actions/endpoint-list.ts";
import { aclRightsRoutes } from "./routes/acl-rights.ts";
import { aclRoutes } from "./routes/acl.ts";
import { agentRoutes } from "./routes/agent.ts";
import { coordinateRoutes } from "./routes/coordinate.ts";
import { diagnosticRoutes } from "./routes/pprof.ts";
import { eventRoutes } from "./routes/user-events.ts";
import type { Api } from "./feature.ts";
import { federationRoutes } from "./routes/primary-and-replication.ts";
import { metricsRoutes } from "./routes/metrics.ts";
import { openApiRoutes } from "./routes/openapi.ts";
import { operatorRoutes } from "./routes/operator.ts";
import { queryRoutes } from "./routes/prepared-query.ts";
import { snapshotRoutes } from "./routes/snapshot.ts";

/** What the core's `Feature.rest` loads. */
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

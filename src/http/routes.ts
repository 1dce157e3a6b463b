// The routes of the core, grouped by area.
import { aclRightsRoutes } from "./acl-rights.ts";
import { aclRoutes } from "./acl.ts";
import { agentCheckRoutes } from "./agent-checks.ts";
import { agentServiceRoutes } from "./agent-services.ts";
import { agentRoutes } from "./agent.ts";
import { catalogRoutes } from "./catalog.ts";
import { coordinateRoutes } from "./coordinate.ts";
import { diagnosticRoutes } from "./diagnostics.ts";
import { eventRoutes } from "./event.ts";
import type { Feature } from "./feature.ts";
import { federationRoutes } from "./federation.ts";
import { healthRoutes } from "./health.ts";
import { kvRoutes } from "./kv.ts";
import { metricsRoutes } from "./metrics.ts";
import { openApiRoutes } from "./openapi.ts";
import { operatorRoutes } from "./operator.ts";
import { queryRoutes } from "./query.ts";
import type { RouteRow } from "./route-table.ts";
import { sessionRoutes } from "./session.ts";
import { snapshotRoutes } from "./snapshot.ts";
import { statusRoutes } from "./status.ts";
import { txnRoutes } from "./txn.ts";
import { coreWatches, watchRoutes } from "./watch.ts";

/** The core's routes, and then those of the features. */
export const routesWith = (features: readonly Feature<never>[]): RouteRow[] => [
  ...agentRoutes,
  ...agentServiceRoutes,
  ...agentCheckRoutes,
  ...metricsRoutes,
  ...kvRoutes,
  ...catalogRoutes,
  ...healthRoutes,
  ...sessionRoutes,
  ...txnRoutes,
  ...watchRoutes([...coreWatches, ...features.flatMap(({ watches = [] }) => watches)]),
  ...eventRoutes,
  ...coordinateRoutes,
  ...queryRoutes,
  ...statusRoutes,
  ...operatorRoutes,
  ...federationRoutes,
  ...snapshotRoutes,
  ...diagnosticRoutes,
  ...aclRoutes,
  ...aclRightsRoutes,
  ...openApiRoutes,
  ...features.flatMap(({ routes = [] }) => routes),
];

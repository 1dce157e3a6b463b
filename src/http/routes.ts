// All API routes, grouped by area.
import { aclRightsRoutes } from "./acl-rights.ts";
import { aclRoutes } from "./acl.ts";
import { agentCheckRoutes } from "./agent-checks.ts";
import { agentServiceRoutes } from "./agent-services.ts";
import { agentRoutes } from "./agent.ts";
import { caRoutes } from "./ca.ts";
import { catalogRoutes } from "./catalog.ts";
import { configRoutes } from "./config.ts";
import { coordinateRoutes } from "./coordinate.ts";
import { diagnosticRoutes } from "./diagnostics.ts";
import { eventRoutes } from "./event.ts";
import { federationRoutes } from "./federation.ts";
import { healthRoutes } from "./health.ts";
import { historyRoutes } from "./history.ts";
import { intentionRoutes } from "./intentions.ts";
import { internalRoutes } from "./internal.ts";
import { kvRoutes } from "./kv.ts";
import { meshDataRoutes } from "./mesh-data.ts";
import { metricsRoutes } from "./metrics.ts";
import { migrationRoutes } from "./migration.ts";
import { openApiRoutes } from "./openapi.ts";
import { operatorRoutes } from "./operator.ts";
import { pageRoutes } from "./page.ts";
import { peeringRoutes } from "./peering.ts";
import { queryRoutes } from "./query.ts";
import type { RouteRow } from "./route-table.ts";
import { sessionRoutes } from "./session.ts";
import { snapshotRoutes } from "./snapshot.ts";
import { statusRoutes } from "./status.ts";
import { txnRoutes } from "./txn.ts";
import { watchRoutes } from "./watch.ts";

export const routes: readonly RouteRow[] = [
  ...agentRoutes,
  ...agentServiceRoutes,
  ...agentCheckRoutes,
  ...metricsRoutes,
  ...kvRoutes,
  ...caRoutes,
  ...catalogRoutes,
  ...healthRoutes,
  ...sessionRoutes,
  ...txnRoutes,
  ...watchRoutes,
  ...historyRoutes,
  ...eventRoutes,
  ...coordinateRoutes,
  ...queryRoutes,
  ...statusRoutes,
  ...configRoutes,
  ...operatorRoutes,
  ...federationRoutes,
  ...migrationRoutes,
  ...snapshotRoutes,
  ...internalRoutes,
  ...pageRoutes,
  ...diagnosticRoutes,
  ...aclRoutes,
  ...aclRightsRoutes,
  ...intentionRoutes,
  ...meshDataRoutes,
  ...peeringRoutes,
  ...openApiRoutes,
];

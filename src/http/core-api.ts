// The API of the core, and how it is joined with that of the features.
import { commonEndpoints } from "../endpoint/endpoint-list.ts";
import { lazy } from "../util/lazy.ts";
import { agentCheckRoutes } from "./routes/agent-checks.ts";
import { agentServiceRoutes } from "./routes/agent-services.ts";
import { batchRoutes } from "./routes/batch.ts";
import { catalogRoutes } from "./routes/catalog.ts";
import type { Api, Feature } from "./feature.ts";
import { healthRoutes } from "./routes/health.ts";
import { kvRoutes } from "./routes/kv.ts";
import type { RouteRow } from "./route-table.ts";
import { sessionRoutes } from "./routes/session.ts";
import { statusRoutes } from "./routes/status.ts";
import { txnRoutes } from "./routes/txn.ts";
import { coreWatches, watchRoutes } from "./watch/routes.ts";

/** Keys, services, health and sessions are there from the start. */
export const core: Feature = {
  routes: [
    ...agentServiceRoutes,
    ...agentCheckRoutes,
    ...kvRoutes,
    ...catalogRoutes,
    ...healthRoutes,
    ...sessionRoutes,
    ...txnRoutes,
    ...statusRoutes,
    ...batchRoutes,
  ],
  watches: coreWatches,
  endpoints: commonEndpoints,
  rest: lazy(async () => [(await import("./on-demand-routes.ts")).api]),
};

/** Loads what each feature keeps in an on-demand module (its `rest`), and lists that right after the feature. */
export async function withRest(owners: readonly Feature<never>[]): Promise<Api[]> {
  return (await Promise.all(owners.map(async (owner) => [owner, ...((await owner.rest?.()) ?? [])]))).flat();
}

/** The routes of these parts, with one for each of their watches. */
export const routesOf = (parts: readonly Api[]): RouteRow[] => [
  ...parts.flatMap(({ routes = [] }) => routes),
  ...watchRoutes(parts.flatMap(({ watches = [] }) => watches)),
];

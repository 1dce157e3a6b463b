// The API of the core, and how it is joined with that of the features.
import { commonEndpoints } from "../endpoint/endpoint-list.ts";
import { lazy } from "../util/lazy.ts";
import { agentCheckRoutes } from "./agent-checks.ts";
import { agentServiceRoutes } from "./agent-services.ts";
import { batchRoutes } from "./batch.ts";
import { catalogRoutes } from "./catalog.ts";
import type { Api, Feature } from "./feature.ts";
import { healthRoutes } from "./health.ts";
import { kvRoutes } from "./kv.ts";
import type { RouteRow } from "./route-table.ts";
import { sessionRoutes } from "./session.ts";
import { statusRoutes } from "./status.ts";
import { txnRoutes } from "./txn.ts";
import { coreWatches, watchRoutes } from "./watch.ts";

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

/** Loads the rest of each, and puts it right after its owner. */
export async function withRest(owners: readonly Feature<never>[]): Promise<Api[]> {
  return (await Promise.all(owners.map(async (owner) => [owner, ...((await owner.rest?.()) ?? [])]))).flat();
}

/** The routes of these parts, with one for each of their watches. */
export const routesOf = (parts: readonly Api[]): RouteRow[] => [
  ...parts.flatMap(({ routes = [] }) => routes),
  ...watchRoutes(parts.flatMap(({ watches = [] }) => watches)),
];

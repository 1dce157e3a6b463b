// Every route and callable endpoint, of the core and of all features. The references and the generated tests read these.
import { coreEndpoints } from "../src/agent/actions/registry.ts";
import { features } from "../src/features/all.ts";
import type { RouteRow } from "../src/http/route-table.ts";
import { routesWith } from "../src/http/routes.ts";
import type { AnyEndpoint } from "../src/rpc/request.ts";

export const routes: readonly RouteRow[] = routesWith(features);

export const callableEndpoints: ReadonlyMap<string, AnyEndpoint> = new Map(
  [...coreEndpoints, ...features.flatMap((each) => each.endpoints ?? [])].map((each) => [each.name, each]),
);

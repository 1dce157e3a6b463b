// Every route and callable endpoint, of the core and of all features. The references and the generated tests read these.
import { features } from "../src/features/all.ts";
import type { RouteRow } from "../src/http/route-table.ts";
import { core, routesOf, withRest } from "../src/http/core-api.ts";
import type { AnyEndpoint } from "../src/rpc/request.ts";

const whole = await withRest([core, ...features]);

export const routes: readonly RouteRow[] = routesOf(whole);

export const callableEndpoints: ReadonlyMap<string, AnyEndpoint> = new Map(
  whole.flatMap((each) => each.endpoints ?? []).map((each) => [each.name, each]),
);

// The routes and endpoints of logins.
import { endpointsIn } from "../../endpoint/endpoint-list.ts";
import type { Api } from "../../http/feature.ts";
import * as endpoints from "./endpoints.ts";
import { loginRoutes } from "./routes.ts";

/** Listed in features/on-demand-api.ts. */
export const loginApi: Api = {
  routes: loginRoutes,
  endpoints: endpointsIn(endpoints),
};

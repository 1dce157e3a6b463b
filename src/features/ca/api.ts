// The routes and endpoints of the certificate authority.
import type { Api } from "../../http/feature.ts";
import { caConfigGet, caConfigSet, caEnsure, caFirstTrustDomain, caIntroduce, caSign } from "./actions.ts";
import { caRoots } from "./endpoints.ts";
import { caRoutes } from "./routes.ts";

/** Listed in features/on-demand-api.ts. */
export const caApi: Api = {
  routes: caRoutes,
  endpoints: [caRoots, caConfigGet, caConfigSet, caEnsure, caFirstTrustDomain, caIntroduce, caSign],
};

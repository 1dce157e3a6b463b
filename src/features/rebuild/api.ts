// The routes and endpoints for saving the recovery file, and for the notice that a rebuilt server sends to agents.
import type { Api } from "../../http/feature.ts";
import { rebuildNotice } from "./notice.ts";
import { recoveryEndpoints, recoveryRoutes } from "./routes.ts";

/** See `Feature.rest`. */
export const rebuildApi: Api = {
  routes: recoveryRoutes,
  endpoints: recoveryEndpoints,
  memberActions: [rebuildNotice],
};

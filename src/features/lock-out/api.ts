// The feature's routes and endpoints.
import type { Api } from "../../http/feature.ts";
import { rotationNotice, rotationStep, rotationSurvey } from "./endpoints.ts";
import { lockOutRoutes } from "./routes.ts";

/** See `Feature.rest`. */
export const lockOutApi: Api = {
  routes: lockOutRoutes,
  endpoints: [rotationStep, rotationSurvey],
  memberActions: [rotationNotice],
};

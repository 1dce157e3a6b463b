// The feature's routes and endpoints.
import type { Api } from "../../http/feature.ts";
import { formatHoldUps } from "./ask-format.ts";
import { serverPace } from "./ask-paces.ts";
import { quotaRoutes, quotaUsage } from "./quotas.ts";
import { doctorRoutes, serverClock } from "./routes.ts";
import { serverSettings } from "./server-settings.ts";

/** See `Feature.rest`. */
export const doctorApi: Api = {
  routes: [...doctorRoutes, ...quotaRoutes],
  endpoints: [serverClock, formatHoldUps, serverSettings, serverPace, quotaUsage],
};

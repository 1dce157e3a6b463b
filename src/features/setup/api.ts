// The feature's routes and endpoints.
import type { Api } from "../../http/feature.ts";
import { serverPace } from "./doctor/ask-paces.ts";
import { quotaRoutes, quotaUsage } from "./doctor/quotas.ts";
import { formatHoldUps } from "./doctor/ask-format.ts";
import { doctorRoutes, serverClock } from "./doctor/routes.ts";
import { serverSettings } from "./doctor/server-settings.ts";
import {
  invitationCreate,
  invitationCreateForWorker,
  invitationDelete,
  invitationList,
  invitationUse,
  replicationTokenShare,
  serverAdmit,
} from "./endpoints.ts";
import { rotationNotice, rotationStep, rotationSurvey } from "./lock-out/endpoints.ts";
import { lockOutRoutes } from "./lock-out/routes.ts";
import { rebuildNotice } from "./rebuild/notice.ts";
import { recoveryEndpoints, recoveryRoutes } from "./rebuild/routes.ts";
import { invitationRoutes } from "./routes.ts";

/** See `Feature.rest`. */
export const setupApi: Api = {
  routes: [...invitationRoutes, ...lockOutRoutes, ...recoveryRoutes, ...doctorRoutes, ...quotaRoutes],
  endpoints: [
    invitationCreate,
    invitationCreateForWorker,
    invitationDelete,
    invitationList,
    invitationUse,
    replicationTokenShare,
    serverAdmit,
    serverClock,
    formatHoldUps,
    serverSettings,
    serverPace,
    quotaUsage,
    rotationStep,
    rotationSurvey,
    ...recoveryEndpoints,
  ],
  memberActions: [rotationNotice, rebuildNotice],
};

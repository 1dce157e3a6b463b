// The feature's routes and endpoints.
import type { Api } from "../../http/feature.ts";
import {
  invitationCreate,
  invitationCreateForWorker,
  invitationDelete,
  invitationList,
  invitationUse,
  replicationTokenShare,
  serverAdmit,
} from "./endpoints.ts";
import { invitationRoutes } from "./routes.ts";

/** See `Feature.rest`. */
export const initApi: Api = {
  routes: invitationRoutes,
  endpoints: [
    invitationCreate,
    invitationCreateForWorker,
    invitationDelete,
    invitationList,
    invitationUse,
    replicationTokenShare,
    serverAdmit,
  ],
};

// The routes and endpoints of a migration.
import type { Api } from "../../http/feature.ts";
import { migrationRead, migrationRestoring, migrationStatus, migrationStep, migrationWrite } from "./actions.ts";
import { migrationRoutes } from "./routes.ts";

/** Listed in features/on-demand-api.ts. */
export const migrationApi: Api = {
  routes: migrationRoutes,
  endpoints: [migrationRead, migrationRestoring, migrationStatus, migrationStep, migrationWrite],
};

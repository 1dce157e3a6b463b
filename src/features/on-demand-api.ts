// The routes and endpoints that a lean agent loads on demand. They share this one module, because each further one
// would split the code that they have in common with the core into more files.
import type { Api } from "../http/feature.ts";
import { alertsApi } from "./alerts/api.ts";
import { caApi } from "./ca/api.ts";
import { doctorApi } from "./doctor/api.ts";
import { historyApi } from "./history/api.ts";
import { initApi } from "./init/api.ts";
import { lockOutApi } from "./lock-out/api.ts";
import { loginApi } from "./login/api.ts";
import { meshApi } from "./mesh/api.ts";
import { migrationApi } from "./migration/api.ts";
import { pageApi } from "./page/api.ts";
import { rebuildApi } from "./rebuild/api.ts";

/** In the order of all.ts. */
export const apis: readonly Api[] = [
  loginApi,
  caApi,
  meshApi,
  pageApi,
  migrationApi,
  historyApi,
  initApi,
  lockOutApi,
  rebuildApi,
  doctorApi,
  alertsApi,
];

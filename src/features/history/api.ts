// The routes and endpoints of the history.
import { endpointsIn } from "../../endpoint/registry.ts";
import type { Api } from "../../http/feature.ts";
import * as searches from "./endpoints/history.ts";
import * as journal from "./endpoints/journal.ts";
import * as keptKeys from "./endpoints/kept-keys.ts";
import { historyRoutes } from "./routes/history.ts";
import { restoreUndo } from "./undo-restore.ts";
import { historyWatches } from "./routes/watches.ts";

/** Listed in features/rest.ts. */
export const historyApi: Api = {
  routes: historyRoutes,
  watches: historyWatches,
  endpoints: [...endpointsIn(searches, journal, keptKeys), restoreUndo],
};

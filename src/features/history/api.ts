// The routes and endpoints of the history.
import { endpointsIn } from "../../endpoint/endpoint-list.ts";
import type { Api } from "../../http/feature.ts";
import { historyAvailability } from "./availability/query.ts";
import { historyDeletions } from "./deletions/query.ts";
import * as searches from "./endpoints/search-undo-forget.ts";
import * as journal from "./endpoints/journal-stream.ts";
import * as keptKeys from "./endpoints/keys-for-undo.ts";
import { historyRoutes } from "./routes/history.ts";
import { restoreUndo } from "./undo-restore.ts";
import { historyWatches } from "./routes/watches.ts";

/** Listed in features/on-demand-api.ts. */
export const historyApi: Api = {
  routes: historyRoutes,
  watches: historyWatches,
  endpoints: [...endpointsIn(searches, journal, keptKeys), historyAvailability, historyDeletions, restoreUndo],
};

// The history of changes, reads at an earlier moment, and undo. See DESIGN.md.
import { endpointsIn } from "../../endpoint/registry.ts";
import type { Feature } from "../../http/feature.ts";
import { lazy } from "../../util/lazy.ts";
import * as searches from "./endpoints/history.ts";
import * as journal from "./endpoints/journal.ts";
import * as keptKeys from "./endpoints/kept-keys.ts";
import { handleAt } from "./routes/at.ts";
import { historyRoutes } from "./routes/history.ts";
import { restoreUndo } from "./undo-restore.ts";
import { checkAtGateway } from "./routes/selection.ts";
import { historyWatches } from "./routes/watches.ts";

const loadServer = lazy(() => import("./server.ts"));

/** The feature. */
export const history: Feature = {
  routes: historyRoutes,
  watches: historyWatches,
  endpoints: [...endpointsIn(searches, journal, keptKeys), restoreUndo],
  gatewayRoutes: [
    [/^history\.undo-restore$/, "history/undo/restore"],
    [/^history\.undo$/, "history/undo/kv/*"],
    [/^history\.(forget|kept-keys)$/, "history/kv/*"],
    [/^history\.read$/, "history"],
    [/^journal\..*/, "watch/changes"],
  ],
  checkAtGateway,
  async attach(agent) {
    if (agent.config.server) (await loadServer()).attachJournal(agent);
    return { wrap: (row) => (c) => (c.query.text !== "" && c.query.has("at") ? handleAt(row, c) : row.handle(c)) };
  },
};

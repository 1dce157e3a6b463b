// The history of changes, reads at an earlier moment, and undo. See DESIGN.md.
import { restoreUndo } from "../../agent/actions/history.ts";
import * as searches from "../../endpoint/history.ts";
import * as journal from "../../endpoint/journal.ts";
import * as keptKeys from "../../endpoint/kept-keys.ts";
import { endpointsIn } from "../../endpoint/registry.ts";
import type { Feature } from "../../http/feature.ts";
import { historyRoutes } from "../../http/history.ts";
import { handleAt } from "../../http/past.ts";
import { lazy } from "../../util/lazy.ts";

const loadServer = lazy(() => import("../../server/journal/server-history.ts"));

/** The feature. */
export const history: Feature = {
  routes: historyRoutes,
  endpoints: [...endpointsIn(searches, journal, keptKeys), restoreUndo],
  async attach(agent) {
    if (agent.config.server) (await loadServer()).attachJournal(agent);
    return { wrap: (row) => (c) => (c.query.text !== "" && c.query.has("at") ? handleAt(row, c) : row.handle(c)) };
  },
};

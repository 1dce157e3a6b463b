// The history of changes, reads at an earlier moment, and undo. See DESIGN.md.
import type { Feature } from "../../http/feature.ts";
import { lazy } from "../../util/lazy.ts";
import { checkAtGateway } from "./routes/row-selection.ts";

const loadServer = lazy(() => import("./server.ts"));
const loadAt = lazy(() => import("./routes/at.ts"));

/** The feature. */
export const history: Feature = {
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
    return {
      wrap: (row) => (c) =>
        c.query.text !== "" && c.query.has("at") ? loadAt().then((at) => at.handleAt(row, c)) : row.handle(c),
    };
  },
};

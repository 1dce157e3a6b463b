// The history of changes, reads at an earlier moment, and undo. See DESIGN.md.
import type { Feature } from "../../http/feature.ts";
import { QueryString } from "../../http/query-string.ts";
import type { RouteRow } from "../../http/route-table.ts";
import { lazy } from "../../util/lazy.ts";
import { checkAtGateway } from "./routes/row-selection.ts";

const loadServer = lazy(() => import("./server.ts"));
const loadAt = lazy(() => import("./routes/at-parameter.ts"));

/** The route that merges watches takes the query of each one inside `of`. */
const asksForPast = ({ path }: RouteRow, query: QueryString): boolean =>
  query.has("at") ||
  (path === "/v1/watch" && query.all("of").some((name) => new QueryString(name.replace(/^[^?]*\??/, "")).has("at")));

/** The feature. */
export const history: Feature = {
  checkAtGateway,
  async attach(agent) {
    if (agent.config.server) (await loadServer()).attachJournal(agent);
    return {
      wrap: (row) => (c) =>
        c.query.text !== "" && asksForPast(row, c.query) ? loadAt().then((at) => at.handleAt(row, c)) : row.handle(c),
    };
  },
};

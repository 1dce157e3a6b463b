// The routes that lead to no healthy instance. Not in Consul.
import { toRead } from "../../../acl/rights.ts";
import { anyToken, keyOf, type QueryEndpoint } from "../../../endpoint/endpoint.ts";
import { wideQuery } from "../../../endpoint/wide-reads.ts";
import type { RouteHealth } from "../../../types/route-health.ts";
import { ROUTING_KINDS } from "../config-entry/chain-rules.ts";
import { routeProblems, type RouteQuestion } from "../route-health/problems.ts";
import { scopeOf } from "../route-health/scope.ts";

const PROBLEMS_MAX = 1000;
const NAMES_MAX = 100;

/** The arguments of `routeHealth`. */
export type RouteHealthArgs = RouteQuestion & { readonly primaryDatacenter: string };

/** Only a change to the routes that it asks about, or to a service that they name, wakes it. */
export const routeHealth: QueryEndpoint<RouteHealthArgs, RouteHealth> = {
  kind: "query",
  name: "mesh.route-health",
  gateway: { route: "/v1/routes/health" },
  needs: anyToken,
  usesPatterns: true,
  key: (args) => keyOf("mesh.route-health", JSON.stringify(args)),
  ...wideQuery<RouteHealthArgs, RouteHealth>({
    // Even one entry can be large.
    rows: (state, _args, max) => (ROUTING_KINDS.some((kind) => state.hasConfigEntries(kind)) ? max : 0),
    // The work goes on reading the store. If its answer is newer than its index, the next one follows at once.
    read(state, args, rights) {
      const { routed, topics } = scopeOf(state, args.datacenter, args.service ?? "");
      function* work() {
        const { problems, isPartial } = yield* routeProblems(state, args, rights, routed);
        const Problems = problems.slice(0, PROBLEMS_MAX).map((each) => ({
          ...each,
          Routed: each.Routed.slice(0, NAMES_MAX),
          Outages: each.Outages.slice(0, NAMES_MAX),
        }));
        // Only an operator learns whether there are hidden routes.
        const seesAll = rights.meets({ ...toRead("service"), scope: "prefix" });
        const Partial = !seesAll && (isPartial || !rights.meets(toRead("operator")));
        const { datacenter: Datacenter, primaryDatacenter: PrimaryDatacenter } = args;
        const More = problems.length - Problems.length;
        return { value: { Datacenter, PrimaryDatacenter, Problems, More, Partial }, isFiltered: Partial };
      }
      return {
        value: work(),
        index: topics.reduce((most, topic) => Math.max(most, state.topicIndex(topic)), 1),
        topics,
      };
    },
  }),
};

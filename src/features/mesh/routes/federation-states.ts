// The federation states of mesh gateways. There are none, but tools that list them must work.
import { toRead } from "../../../acl/rights.ts";
import { authorize } from "../../../agent/actions/action.ts";
import { forOperators } from "../../../http/routes/pprof.ts";
import { PRESENT_PARAMS, type RouteRow } from "../../../http/route-table.ts";
import { OperationalError } from "../../../types/error.ts";

/** The routes of federation states. */
export const federationStateRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/internal/federation-states",
    params: PRESENT_PARAMS,
    summary: "Lists mesh gateway federation states (always empty: the mesh is not supported)",
    handle: (c) => forOperators(c, []),
  },
  {
    method: "GET",
    path: "/v1/internal/federation-states/mesh-gateways",
    params: PRESENT_PARAMS,
    summary: "Lists the mesh gateways of each datacenter (always empty: the mesh is not supported)",
    handle: (c) => forOperators(c, {}),
  },
  {
    method: "GET",
    path: "/v1/internal/federation-state/*",
    tail: "datacenter",
    params: PRESENT_PARAMS,
    summary: "Reads a datacenter's federation state (always 404: the mesh is not supported)",
    handle: async (c) => {
      await c.act(authorize, [toRead("operator")]);
      const datacenter = c.requireTail("Missing datacenter name");
      throw new OperationalError(
        "not-found",
        `Federation state not found for datacenter ${JSON.stringify(datacenter)}`,
      );
    },
  },
];

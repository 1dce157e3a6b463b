// The routes of cluster peering, which this build lacks. Reads find no peering, so that tools which list them work.
import { toRead, toWrite } from "../../../acl/rights.ts";
import { authorize } from "../../../agent/actions/action.ts";
import type { Context } from "../../../http/handler-context.ts";
import { PRESENT_PARAMS, type RouteRow } from "../../../http/route-table.ts";
import { OperationalError } from "../../../types/error.ts";
import { quote } from "../../../util/quote.ts";
import { importedServices, peeringList } from "../endpoints/peering.ts";

const ABSENT = { params: [], summary: "Cluster peering (not supported)", handle: refuse };

/** The routes for peerings. */
export const peeringRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/peerings",
    params: PRESENT_PARAMS,
    summary: "Lists the peerings, of which there are none",
    handle: (c) => c.readJson(peeringList, null),
  },
  {
    method: "GET",
    path: "/v1/imported-services",
    params: PRESENT_PARAMS,
    summary: "Lists the services of peers, of which there are none",
    handle: (c) => c.readJson(importedServices, null),
  },
  { ...ABSENT, method: "POST", path: "/v1/peering/token" },
  { ...ABSENT, method: "POST", path: "/v1/peering/establish" },
  { ...ABSENT, method: "GET", path: "/v1/peering/*", tail: "peering", handle: notFound },
  { ...ABSENT, method: "DELETE", path: "/v1/peering/*", tail: "peering" },
];

async function notFound(c: Context): Promise<never> {
  await c.act(authorize, [toRead("peering")]);
  throw new OperationalError("not-found", `Peering not found for ${quote(c.tail)}`);
}

async function refuse(c: Context): Promise<never> {
  await c.act(authorize, [toWrite("peering")]);
  throw new OperationalError("unsupported", "Peering between clusters is not supported in this build", {
    status: 501,
  });
}

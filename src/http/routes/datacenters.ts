// The list of datacenters, which several routes use.
import { datacenterList, type DatacenterList } from "../../agent/actions/datacenters.ts";
import { newRequest } from "../../rpc/request.ts";
import type { Context } from "../handler-context.ts";

/** The datacenters that this agent's own servers know. `?dc=` does not apply. */
export async function knownDatacenters(c: Context): Promise<DatacenterList> {
  return await c.agent.route.act(newRequest(datacenterList, null, c.originIn("")));
}

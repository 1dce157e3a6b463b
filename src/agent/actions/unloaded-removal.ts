// An agent that sleeps, as on a Worker, loads its services and checks on demand, and they may not fit in its memory.
// This removes one of them straight from storage, so that an operator can make the rest fit.
import { type TokenSecret, type Need, toWrite } from "../../acl/rights.ts";
import { askedBy, newRequest } from "../../rpc/request.ts";
import type { Agent } from "../agent.ts";
import { unknownId } from "../local/local-state.ts";
import { authorize } from "./action.ts";

/** The `load` of an action that can also do without the agent's services and checks. */
export const loadIfItFits = ({ local }: Pick<Agent, "local">): Promise<void> | null =>
  local.onDemand?.loadIfItFits() ?? null;

/** It needs the same permission as on any agent. @throws OperationalError `not-found`, `permission-denied` */
export async function removeUnloaded(
  agent: Agent,
  kind: "service" | "check",
  id: string,
  token: TokenSecret,
): Promise<void> {
  const onDemand = agent.local.onDemand!;
  const stored = onDemand.oversized!;
  const serviceId = kind === "service" ? id : (await stored.check(id))?.Check.ServiceID;
  const service = serviceId ? await stored.service(serviceId) : null;
  if (serviceId === undefined || (kind === "service" && service === null)) throw unknownId(kind, id);
  const need: Need = service ? toWrite("service", service.Service.Service) : toWrite("node", agent.config.nodeName);
  await agent.route.act(newRequest(authorize, [need], askedBy(token)));
  await (kind === "service" ? onDemand.remove(id, "") : onDemand.remove("", id));
  await agent.local.settled();
}

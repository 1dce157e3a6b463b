// Serves the agent's routes for an ID that the datacenter holds, so that any agent can stand in for the first.
import type { Agent } from "../../agent/agent.ts";
import { hashedAgentService } from "../../agent/local/local-api-replies.ts";
import { emptyCheck } from "../../agent/local/registration.ts";
import { serviceMaintenanceReason } from "../../check/status-and-thresholds.ts";
import { serviceMaintenanceId } from "../../types/maintenance.ts";
import { catalogDeregister, catalogRegister } from "../../endpoint/catalog.ts";
import { localWaitOf } from "../../http/blocking-and-consistency.ts";
import type { Context } from "../../http/handler-context.ts";
import { requireEnable } from "../../http/query-values.ts";
import { emptyReply, type Reply } from "../../http/reply.ts";
import { noLeader } from "../../rpc/errors.ts";
import { newRequest } from "../../rpc/request.ts";
import { authorize } from "../../agent/actions/action.ts";
import { toWrite } from "../../acl/rights.ts";
import type { CatalogRegister } from "../../state/commands/catalog.ts";
import { OperationalError } from "../../types/error.ts";
import { URL_NODE } from "../../types/url-node.ts";
import { type HeldUrl, urlLookup } from "./endpoints.ts";

/** How long a request that has never needed the servers waits for them. */
export const QUICK_MS = 1000;

/** True for the error of servers that cannot have such records: those of 0.7.0, or a store that Consul still leads. */
export const hasNoUrls = (error: unknown): boolean =>
  error instanceof OperationalError && (error.code === "unsupported" || error.code === "migrating");

/** Null if the datacenter has no such URL. @throws OperationalError if the token may not see it, or nobody answers. */
export async function lookUp(agent: Agent, c: Context, id: string, withinMs?: number): Promise<HeldUrl | null> {
  const ask = async (): Promise<HeldUrl | null> => {
    const answer = await agent.route.query(newRequest(urlLookup, { ids: [id], mustSee: true }, c.originIn("")));
    return answer.shared.read.value[0] ?? null;
  };
  try {
    return await (withinMs === undefined ? ask() : agent.timers.within(withinMs, ask(), noLeader));
  } catch (error) {
    if (hasNoUrls(error)) return null;
    throw error;
  }
}

/** Removes an instance, or only one of its checks. */
export async function deregister(agent: Agent, c: Context, serviceId: string, checkId = ""): Promise<void> {
  const args = { type: "catalog.deregister", node: URL_NODE, serviceId, checkId } as const;
  await agent.route.command(newRequest(catalogDeregister, args, c.originIn("")));
}

/** Starts or ends maintenance mode, which is a check like that of an agent. */
export async function setMaintenance(agent: Agent, c: Context, { service, checks }: HeldUrl): Promise<Reply> {
  const CheckID = serviceMaintenanceId(service.ID);
  const isOn = checks.some((check) => check.CheckID === CheckID);
  if (requireEnable(c) === isOn) await c.act(authorize, [toWrite("service", service.Service)]);
  else if (isOn) await deregister(agent, c, "", CheckID);
  else {
    const Notes = c.query.get("reason") || serviceMaintenanceReason;
    const fields = { CheckID, Name: "Service Maintenance Mode", Notes, Type: "maintenance" };
    const added = [{ ...emptyCheck(URL_NODE, service), ...fields }];
    const node = { ID: "", Node: URL_NODE, Address: "", Datacenter: "", TaggedAddresses: null, Meta: null };
    const args: CatalogRegister = {
      type: "catalog.register",
      node,
      service: null,
      checks: added,
      skipNodeUpdate: true,
    };
    await agent.route.command(newRequest(catalogRegister, args, c.originIn("")));
  }
  return emptyReply();
}

/** Shows the instance as an agent shows its own. With its `?hash`, it first waits for a change. Null if it is gone. */
export async function readService(agent: Agent, c: Context, held: HeldUrl): Promise<Reply | null> {
  let shown = hashedAgentService(held.service, agent.datacenter);
  const hash = c.query.get("hash");
  const read = localWaitOf(c);
  const endMs = agent.timers.now + read.waitMs;
  for (let index = 0; shown.ContentHash === hash && agent.timers.now < endMs;) {
    const waiting = { ...read, index, waitMs: endMs - agent.timers.now };
    const args = { ids: [held.service.ID], mustSee: true };
    const answer = await agent.route.query(newRequest(urlLookup, args, c.originIn(""), waiting));
    const [now] = answer.shared.read.value;
    if (now === undefined) return null;
    shown = hashedAgentService(now.service, agent.datacenter);
    // The wait is over, or the client has gone.
    if (answer.index === index) break;
    index = answer.index;
  }
  return c.reply(shown, 200, ["X-Consul-Contenthash", shown.ContentHash]);
}

// Serves the agent's routes for a service ID that is not the agent's own, but a URL that the datacenter holds. So any
// agent can show or remove such a URL, and not only the one through which it was registered.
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
import type { Answer, QueryOptions } from "../../rpc/answer.ts";
import { newRequest, type Origin, READ_STALE } from "../../rpc/request.ts";
import { authorize } from "../../agent/actions/action.ts";
import { toWrite } from "../../acl/rights.ts";
import type { CatalogRegister } from "../../state/commands/catalog.ts";
import { OperationalError } from "../../types/error.ts";
import { URL_NODE } from "../../types/url-node.ts";
import { type HeldUrl, urlLookup } from "./endpoints.ts";
import { note, seemsHeld } from "./seen-urls.ts";

/** How long a request that has never needed the servers waits for them. */
export const QUICK_MS = 1000;
/** Long enough to try the other servers if one refuses the connection. */
const NEXT_SERVER_MS = 50;

/** True for the error of a store that Consul still leads, which has no such records. */
export const hasNoUrls = (error: unknown): boolean => error instanceof OperationalError && error.code === "migrating";

/** True if the servers have refused the token. */
export const isDenied = (error: unknown): boolean =>
  error instanceof OperationalError && error.code === "permission-denied";

/** What a URL records as the agent through which it was registered: a client agent's node name, or "" for a server. */
export const viaOf = ({ config }: Agent): string => (config.server ? "" : config.nodeName);

const ask = async (agent: Agent, c: Context, id: string, read?: QueryOptions): Promise<Answer<readonly HeldUrl[]>> =>
  agent.route.query(newRequest(urlLookup, { ids: [id], mustSee: true }, c.originIn(""), read));

/** Null if the datacenter has no such URL. @throws OperationalError if the token may not see it, or nobody answers. */
export async function lookUp(agent: Agent, c: Context, id: string, withinMs?: number): Promise<HeldUrl | null> {
  try {
    const asking = ask(agent, c, id);
    const answer = await (withinMs === undefined ? asking : agent.timers.within(withinMs, asking, noLeader));
    const held = answer.shared.read.value[0] ?? null;
    note(agent, id, held !== null);
    return held;
  } catch (error) {
    if (hasNoUrls(error)) return null;
    throw error;
  }
}

/**
 * As `lookUp`, for a request that may well mean no URL. It waits for servers that are away, and fails without them,
 * only if the caller, this agent or a server without a leader knows the ID as a URL's.
 */
export async function lookUpIfLikely(agent: Agent, c: Context, id: string): Promise<HeldUrl | null> {
  if (c.query.has("prefer-servers") || seemsHeld(agent, id)) return lookUp(agent, c, id);
  const unlessAway = (error: unknown): null => {
    if (isDenied(error) || !(error instanceof OperationalError)) throw error;
    return null;
  };
  const asking = ask(agent, c, id, { ...READ_STALE, holdMs: NEXT_SERVER_MS });
  const stale = await agent.timers.within(QUICK_MS, asking, noLeader).catch(unlessAway);
  if (stale === null) return null;
  if (stale.shared.read.value.length > 0) return lookUp(agent, c, id);
  // A follower may lack a URL that was registered a moment ago.
  return stale.knownLeader ? lookUp(agent, c, id, QUICK_MS).catch(unlessAway) : null;
}

/** Removes an instance, or only one of its checks. */
export async function deregister(agent: Agent, origin: Origin, serviceId: string, checkId = ""): Promise<void> {
  const args = { type: "catalog.deregister", node: URL_NODE, serviceId, checkId } as const;
  await agent.route.command(newRequest(catalogDeregister, args, origin));
  note(agent, serviceId, false);
}

/** Starts or ends maintenance mode, which is a check like that of an agent. */
export async function setMaintenance(agent: Agent, c: Context, { service, checks }: HeldUrl): Promise<Reply> {
  const CheckID = serviceMaintenanceId(service.ID);
  const isOn = checks.some((check) => check.CheckID === CheckID);
  if (requireEnable(c) === isOn) await c.act(authorize, [toWrite("service", service.Service)]);
  else if (isOn) await deregister(agent, c.originIn(""), "", CheckID);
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

// An ordinary registration replaces the URL that came through the same agent with the same ID. The URL is removed
// afterwards, so that the registration never depends on the servers.
import { localMaintenance } from "../../agent/actions/services.ts";
import type { Agent } from "../../agent/agent.ts";
import { askedBy, newRequest } from "../../rpc/request.ts";
import { serviceMaintenanceId } from "../../types/maintenance.ts";
import { type HeldUrl, urlLookup } from "./endpoints.ts";
import { deregister, hasNoUrls, isDenied, viaOf } from "./held-urls.ts";
import { seemsHeld } from "./seen-urls.ts";

/** Bounds the registrations that wait, during an outage of the servers, to learn whether they have replaced a URL. */
const WAITING_MAX = 10_000;

/** A registration that may have replaced a URL. */
interface Replacement {
  readonly token: string;
  isAsking: boolean;
  removal?: Promise<void>;
}

/** By agent and ID. */
const waiting = new WeakMap<Agent, Map<string, Replacement>>();

/** Reports a registration. If the ID does not seem to be a URL's, it waits for the next `replaceUrls`. */
export function registered(agent: Agent, id: string, token: string): void {
  const isLikely = seemsHeld(agent, id);
  const { server } = agent.role;
  // A server's store knows, and a datacenter that sleeps has no such URLs.
  if (!isLikely && (server?.reads.catchUp.isDone === true || agent.sleeps(agent.datacenter))) return;
  const all = waiting.get(agent) ?? new Map<string, Replacement>();
  if (all.get(id)?.removal !== undefined || (!isLikely && all.size >= WAITING_MAX)) return;
  const replacement = { token, isAsking: false };
  waiting.set(agent, all.set(id, replacement));
  if (isLikely) void settle(agent, token, new Map([[id, replacement]]));
}

/** True until a registration is known to replace no URL, or the URL is gone. */
export const isReplacing = (agent: Agent, id: string): boolean => waiting.get(agent)?.has(id) === true;

/** Called before a URL is registered, which an earlier registration must not remove. Never rejects. */
export async function stopReplacing(agent: Agent, id: string): Promise<void> {
  const all = waiting.get(agent);
  const removal = all?.get(id)?.removal;
  all?.delete(id);
  await removal?.catch(() => {});
}

/** Asks about the waiting registrations, once for each token. Never rejects. */
export async function replaceUrls(agent: Agent): Promise<void> {
  const byToken = new Map<string, Map<string, Replacement>>();
  for (const [id, each] of waiting.get(agent) ?? [])
    if (!each.isAsking) byToken.getOrInsertComputed(each.token, () => new Map()).set(id, each);
  await Promise.all(Array.from(byToken, ([token, batch]) => settle(agent, token, batch)));
}

/**
 * Asks the servers which of these IDs are URLs that came through this agent, and removes those. If the servers are
 * away, the registrations go on waiting.
 */
async function settle(agent: Agent, given: string, batch: ReadonlyMap<string, Replacement>): Promise<void> {
  const all = waiting.get(agent)!;
  const token = given || agent.tokens.default;
  let isOver = true;
  for (const each of batch.values()) each.isAsking = true;
  try {
    const args = { ids: [...batch.keys()], mustSee: false };
    const answer = await agent.route.query(newRequest(urlLookup, args, askedBy(token)));
    for (const held of answer.shared.read.value) {
      const replacement = batch.get(held.service.ID)!;
      if (held.via === viaOf(agent) && all.get(held.service.ID) === replacement)
        await (replacement.removal = remove(agent, token, held));
    }
  } catch (error) {
    isOver = hasNoUrls(error) || isDenied(error);
  }
  for (const [id, each] of batch) {
    if (all.get(id) !== each) continue;
    if (isOver) all.delete(id);
    else all.set(id, { token: given, isAsking: false });
  }
}

async function remove(agent: Agent, token: string, { service: { ID: id }, checks }: HeldUrl): Promise<void> {
  const maintenance = checks.find(({ CheckID }) => CheckID === serviceMaintenanceId(id));
  try {
    if (maintenance && agent.local.state.services.has(id)) {
      const args = { id, enable: true, reason: maintenance.Notes };
      await agent.route.act(newRequest(localMaintenance, args, askedBy(token)));
    }
    await deregister(agent, askedBy(token), id);
    agent.log.info("URL removed: a registration with this agent has replaced it", { service: id });
  } catch (error) {
    if (!isDenied(error)) throw error;
    agent.log.warn("A URL stays beside the service that has its ID", { service: id, error });
  }
}

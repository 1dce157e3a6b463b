// A client agent can be alive in the gossip pool and still serve nobody, for example because its token was deleted. It
// then sets a tag on its member, which the leader turns into an alert. Unlike a call, a tag needs neither a server's
// port nor a token.
import type { Agent } from "../../agent/agent.ts";
import type { Timer } from "../../host/timers.ts";
import type { FeaturePart } from "../../http/feature.ts";
import { PING_PATH } from "../../rpc/servers/ping.ts";
import { OperationalError } from "../../types/error.ts";
import { hasLostAddress } from "../init/own-address.ts";

/** Its value is a `Trouble`. It exists only while that lasts. */
export const TROUBLE_TAG = "trouble";
/** What can be wrong with a client agent. If several apply, the tag has the first in this list. */
export type Trouble = "address" | "servers" | "agent-token" | "dns-token" | "registrations";

const CHECK_MS = 30_000;
/**
 * Trouble is announced only if a second check after this time finds it too, because the pool takes a moment to notice a
 * dead server.
 */
const CONFIRM_MS = 10_000;
const PING_MS = 5000;

/** Sets one of the agent's tags, or removes it for "". A failure is left to the caller's next check. */
export function showTag({ lan, moreTags }: Agent, tag: string, value: string): void {
  const { [tag]: shown = "", ...others } = lan.pool.self.tags;
  if (value === shown) return;
  if (value === "") moreTags.delete(tag);
  else moreTags.set(tag, value);
  lan.pool.setTags(value === "" ? others : { ...others, [tag]: value }).catch(() => {});
}

async function reachesServer({ lan, network }: Agent): Promise<boolean> {
  for (const peer of lan.servers) {
    const ping = network.client.call(peer, PING_PATH, new Uint8Array(0), PING_MS);
    if ((await ping.catch(() => null)) !== null) return true;
  }
  return false;
}

async function isDeleted({ resolver }: Agent, secret: string): Promise<boolean> {
  if (resolver === null || secret === "") return false;
  try {
    await resolver.load(secret, "cached");
    resolver.rightsOf(secret);
    return false;
  } catch (error) {
    return error instanceof OperationalError && error.code === "permission-denied";
  }
}

async function troubleOf(agent: Agent): Promise<Trouble | ""> {
  const { lan, tokens, config } = agent;
  // An agent that has lost its address can still call others, so the pool never finds it dead.
  if (hasLostAddress(agent)) return "address";
  // If it knows no live server, the servers miss this agent too, or report their own trouble.
  if (lan.servers.length === 0) return "";
  if (!(await reachesServer(agent))) return "servers";
  if (await isDeleted(agent, tokens.agent)) return "agent-token";
  const servesDns = config.addresses.dns.length + config.addresses.dnsTls.length > 0;
  if (servesDns && (await isDeleted(agent, tokens.dns))) return "dns-token";
  return agent.local.hasRefusedFailure === true ? "registrations" : "";
}

/** Returns the part that checks for trouble periodically, and sets or removes the tag. */
export function announceTrouble(agent: Agent): FeaturePart {
  const { timers, lan } = agent;
  let timer: Timer | null = null;
  let isStopped = false;
  const checkAfter = (waitMs: number, before: Trouble | ""): void => {
    timer = timers.after(waitMs, () => void check(before));
  };
  const check = async (before: Trouble | ""): Promise<void> => {
    const trouble = await troubleOf(agent);
    if (isStopped) return;
    const isSure = trouble === "" || trouble === before;
    if (isSure) showTag(agent, TROUBLE_TAG, trouble);
    checkAfter(trouble === "" ? CHECK_MS : CONFIRM_MS, trouble);
  };
  return {
    // A spoke does not gossip, and its hub reads no such tag.
    start: () => void (lan.gossip === null || checkAfter(CHECK_MS, "")),
    stop() {
      isStopped = true;
      timers.cancel(timer);
    },
  };
}

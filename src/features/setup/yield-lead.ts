// A leader whose address is gone still reaches its followers, so Raft keeps it. But nobody can forward a request to it.
import type { Agent } from "../../agent/agent.ts";
import type { Timer } from "../../host/timers.ts";
import type { ServerPart } from "../../server/server-part.ts";
import { backoffMs } from "../../util/backoff.ts";
import { hasLostAddress } from "./own-address.ts";

const CHECK_MS = 3000;
/** The pause grows to this, so that servers that have all lost their address seldom pass the lead on. */
const CHECK_MS_MAX = 60_000;

/** The part that hands the lead to another voter then. */
export function yieldingLead(agent: Agent): ServerPart {
  const { server, timers, log } = agent;
  let timer: Timer | null = null;
  // A transfer can fail, and the server can be elected again, so it keeps trying while the address is gone.
  let tries = 0;
  const checkLater = (): void => void (timer = timers.after(backoffMs(tries, CHECK_MS, CHECK_MS_MAX), check));
  const check = (): void => {
    const mustYield = hasLostAddress(agent) && server.group.servers.filter(({ voter }) => voter).length > 1;
    tries = mustYield ? tries + 1 : 0;
    checkLater();
    if (!mustYield) return;
    log.error("this machine no longer has the agent's address, so the server gives up the lead: restart the agent");
    server.group.transfer(null).catch((error: unknown) => log.warn("failed to give up the lead", { error }));
  };
  return { led: checkLater, lost: () => timers.cancel(timer) };
}

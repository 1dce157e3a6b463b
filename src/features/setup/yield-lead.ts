// A leader whose address is gone still reaches its followers, so Raft keeps it. But nobody can forward a request to it.
import type { Agent } from "../../agent/agent.ts";
import type { Timer } from "../../host/timers.ts";
import type { ServerPart } from "../../server/server-part.ts";
import { hasLostAddress } from "./own-address.ts";

const CHECK_MS = 3000;

/** The part that hands the lead to another voter then. */
export function yieldingLead(agent: Agent): ServerPart {
  const { server, timers, log } = agent;
  let timer: Timer | null = null;
  // Once for each loss. Otherwise servers that have all lost their address would pass the lead around for ever.
  let hasYielded = false;
  const check = (): void => {
    timer = timers.after(CHECK_MS, check);
    const isLost = hasLostAddress(agent);
    if (isLost && !hasYielded && server.group.servers.filter(({ voter }) => voter).length > 1) {
      log.error("this machine no longer has the agent's address, so the server gives up the lead: restart the agent");
      server.group.transfer(null).catch((error: unknown) => log.warn("failed to give up the lead", { error }));
    }
    hasYielded = isLost;
  };
  return {
    led: () => void (timer = timers.after(CHECK_MS, check)),
    lost: () => timers.cancel(timer),
  };
}

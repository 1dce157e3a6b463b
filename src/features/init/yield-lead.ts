// A leader whose address is gone still reaches its followers, so Raft keeps it. But nobody can forward a request to it.
import type { Agent } from "../../agent/agent.ts";
import type { Timer } from "../../host/timers.ts";
import type { ServerPart } from "../../server/server-part.ts";
import { backoffMs } from "../../util/backoff.ts";
import { hasLostAddress } from "./own-address.ts";

const CHECK_MS = 3000;
/** A server that gets leadership back holds it for longer each time: the others may have lost their address too. */
const HOLD_MS_MAX = 60_000;

/** The part that then transfers leadership to another voter. It tries until that works. */
export function yieldingLead(agent: Agent): ServerPart {
  const { server, timers, log } = agent;
  let timer: Timer | null = null;
  let termsWithoutAddress = 0;
  const check = (isRetry: boolean): void => {
    const mustYield = hasLostAddress(agent) && server.group.servers.filter(({ voter }) => voter).length > 1;
    timer = timers.after(CHECK_MS, () => check(mustYield));
    if (!mustYield) {
      termsWithoutAddress = 0;
      return;
    }
    if (!isRetry) {
      termsWithoutAddress += 1;
      log.error(
        "this machine no longer has the agent's address, so the server transfers leadership: restart the agent",
      );
    }
    server.group.transfer(null).catch((error: unknown) => {
      // A new leader cannot reach this server, so a transfer that has worked can time out too.
      if (server.leading && !isRetry)
        log.warn("no other server has taken over leadership yet: trying again", { error });
    });
  };
  return {
    led() {
      if (!hasLostAddress(agent)) termsWithoutAddress = 0;
      timer = timers.after(backoffMs(termsWithoutAddress, CHECK_MS, HOLD_MS_MAX), () => check(false));
    },
    lost: () => timers.cancel(timer),
  };
}

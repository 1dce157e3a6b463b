// Scripts about what an agent has acknowledged.
import type { Directed } from "./script.ts";

const SERVICE = "/v1/agent/service";

/** The network is faster than the disk, so a reply that does not wait for the disk arrives before the write. */
export const cutAfterReply: Directed = {
  name: "the power fails right after an agent acknowledges a registration, and again after its removal",
  settings: { servers: 1, latencyMs: [0.01, 0.02] },
  async run(script) {
    const [a] = await script.settled();
    for (const [action, body, status] of [
      ["register", JSON.stringify({ Name: "shop" }), 200],
      ["deregister/shop", undefined, 404],
    ] as const) {
      if (!(await script.done(a, "PUT", `${SERVICE}/${action}`, body)) || !(await script.restart(a))) return false;
      await script.settled();
      const asked = script.ask(a, "GET", `${SERVICE}/shop`);
      if (!(await script.until(() => asked.reply !== undefined, 5000))) return false;
      if (asked.reply?.status !== status)
        script.world.found("an agent knows its services", `after ${action} and a restart: ${asked.reply?.status}`);
    }
    return true;
  },
};

export const scripts: readonly Directed[] = [cutAfterReply];

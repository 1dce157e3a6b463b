// Gives a datacenter from `init` its ID.
import type { Agent } from "../../agent/agent.ts";
import type { ServerPart } from "../../server/server-part.ts";
import { uuid } from "../../util/bytes.ts";

/** The part that does so while its server leads. */
export function identifyingDatacenter({ server, timers, platform, log }: Agent): ServerPart {
  const step = async (): Promise<void> => {
    if (!server.leading || server.state.isFrozen) return;
    if (server.state.datacenterFacts?.ID === "")
      await server.write({ type: "setup.set-facts", id: uuid(platform.random(16)) }, "datacenter identified");
  };
  const failed = (error: unknown): void => {
    if (server.leading) log.warn("failed to record the datacenter's ID: the next leader will try again", { error });
  };
  // A part may not write while an entry is applied.
  const stepSoon = (): void => void timers.after(0, () => void step().catch(failed));
  return {
    led: stepSoon,
    restoreDone: stepSoon,
    changed(changes) {
      if (changes.some(({ table }) => table === "migration" || table === "datacenterFacts")) stepSoon();
    },
  };
}

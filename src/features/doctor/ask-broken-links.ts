// Asks the leader which of its links to other datacenters are broken.
import type { Agent } from "../../agent/agent.ts";
import type { AgentFacts } from "../../doctor/facts.ts";
import { federationStatus } from "../../endpoint/federation.ts";
import { askedBy, newRequest } from "../../rpc/request.ts";
import { brokenLinks } from "../../server/federation/broken-links.ts";
import { OperationalError } from "../../types/error.ts";

const ASK_MS = 3000;

/**
 * The broken links, or undefined if there are none. If the leader cannot be asked, it returns the error's message, but
 * only on an agent that knows of another datacenter.
 */
export async function askBrokenLinks(agent: Agent, token: string): Promise<AgentFacts["BrokenLinks"]> {
  const { config, route, timers, platform } = agent;
  const hasOthers = config.primaryDatacenter !== config.datacenter || (config.server && agent.datacenters().length > 1);
  if (config.server && !hasOthers) return undefined;
  try {
    const asking = Promise.resolve(route.command(newRequest(federationStatus, null, askedBy(token))));
    const { links } = await timers.within(
      ASK_MS,
      asking,
      () => new OperationalError("timeout", "No answer from the leader"),
    );
    const broken = brokenLinks(links, platform.wall());
    return broken.length > 0 ? broken : undefined;
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    return hasOthers ? error.message : undefined;
  }
}

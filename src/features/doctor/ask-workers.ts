// Asks each invited Worker how it is. An open tunnel does not show that the Worker follows this cluster's tokens.
import type { Agent } from "../../agent/agent.ts";
import type { WorkerFacts } from "../../doctor/facts.ts";
import { federationStatus } from "../../endpoint/federation.ts";
import { newRequest } from "../../rpc/request.ts";
import { brokenLinks } from "../../server/federation/broken-links.ts";
import { OperationalError } from "../../types/error.ts";
import { tunnelsInUse } from "../invited-worker/known-workers.ts";
import type { InvitedWorker } from "../invited-worker/tunnel.ts";

const ASK_MS = 3000;

/** A Worker tells of itself. Those without a tunnel are left to `lostDatacenters`. */
export async function askWorkers(agent: Agent): Promise<WorkerFacts[]> {
  const Refused = agent.role.server?.federation.refusedCluster();
  if (Refused) return [{ Name: agent.datacenter, Address: "", Refused }];
  const open = [...(tunnelsInUse.get(agent)?.().values() ?? [])].filter(({ fault }) => fault === null);
  return Promise.all(open.map(({ worker }) => ask(agent, worker)));
}

async function ask(agent: Agent, { datacenter, address, token }: InvitedWorker): Promise<WorkerFacts> {
  const { route, timers, platform } = agent;
  const worker = { Name: datacenter, Address: address };
  try {
    const asking = Promise.resolve(route.command(newRequest(federationStatus, null, { token, datacenter })));
    const late = (): Error => new OperationalError("timeout", "No answer in time");
    const { links, acl, refused } = await timers.within(ASK_MS, asking, late);
    const [Broken] = brokenLinks(links, platform.wall()).filter(({ Kinds }) => Kinds.length > 0);
    return {
      ...worker,
      ...(acl?.hasAllTokens === false ? { LacksTokens: true } : Broken && { Broken }),
      ...(refused && { Refused: refused }),
    };
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    // The Worker copies this cluster's tokens, including the one sent here. So a denial means that it lacks some.
    return error.code === "permission-denied" ? { ...worker, LacksTokens: true } : { ...worker, Error: error.message };
  }
}

// Decides whether a server on a machine may open a tunnel to this Worker. The invitation's key is not enough, because a
// restored copy of the cluster has it too. The rules are in accepted-clusters.ts. This file stores their state in the
// object, and turns their verdict into a reply.
import { datacenterList } from "../../../src/agent/actions/datacenters.ts";
import type { Agent } from "../../../src/agent/agent.ts";
import { raftConfiguration } from "../../../src/endpoint/operator.ts";
import {
  AcceptedClusters,
  type ClustersHost,
  type KeptClusters,
} from "../../../src/features/invited-worker/accepted-clusters.ts";
import { ANSWERS_HEADER, type WorkerInvitation } from "../../../src/features/invited-worker/invitation.ts";
import { newRequest, READ_STALE } from "../../../src/rpc/request.ts";
import { OperationalError } from "../../../src/types/error.ts";
import type { SqlStorage } from "../object-state.ts";
import { unlessOverQuota } from "../quota/quota-error.ts";
import { readMeta, writeMeta } from "../storage/schema.ts";
import { applicantIn, type TunnelEvents } from "./tunnel-sockets.ts";

const NAME = "clusters";
// The reasons for a refusal. The refused server shows only their first 200 characters.
const REFUSED =
  'it belongs to another cluster. If this one is a copy, remove the Worker here with "proconsul invite delete ID". If it replaces the original, invite the Worker again';
const UNCONFIRMED =
  "it does not know this server, and no server that it knows is connected to confirm it. If those are all gone for good, invite the Worker again";

type Admission = TunnelEvents["admit"];

/** @param replaced is called with a datacenter whose present sockets belong to its former cluster */
export function tunnelAdmission(
  agent: Agent,
  invitation: WorkerInvitation,
  sql: SqlStorage,
  replaced: (datacenter: string) => void,
): Admission {
  const host = hostOf(agent, invitation, sql);
  let loaded: AcceptedClusters | undefined;
  // Most wake-ups need not read the row.
  const clusters = (): AcceptedClusters => (loaded ??= new AcceptedClusters(host, keptFor(invitation, sql)));
  agent.server.federation.refusedCluster = () => clusters().refused;

  const answer: Admission = async (url) => {
    const probed = url.searchParams.get("probe");
    if (probed !== null) {
      const answers = (await host.datacentersKnownTo(probed)) !== null;
      return new Response(null, { status: 204, headers: { [ANSWERS_HEADER]: String(answers) } });
    }
    const applicant = applicantIn(url);
    const { datacenter, node } = applicant;
    const verdict = await clusters().judge(applicant);
    if (verdict === "unconfirmed") return new Response(UNCONFIRMED, { status: 503 });
    if (verdict === "refused") {
      agent.log.warn("refused a server of a second cluster, which may be a restored copy", { datacenter, node });
      return new Response(REFUSED, { status: 409 });
    }
    if (verdict === "replaces") {
      agent.log.warn("a rebuilt cluster has replaced the one that no longer answers", { datacenter, node });
      replaced(datacenter);
    }
    return null;
  };
  return (url) =>
    answer(url).catch((error: unknown) => {
      if (!(error instanceof OperationalError)) throw error;
      return new Response(`it cannot ask its cluster about this server: ${error.message}`, { status: 503 });
    });
}

/** A new invitation starts afresh, which is how an operator gives the Worker to another cluster. */
function keptFor({ key }: WorkerInvitation, sql: SqlStorage): KeptClusters | undefined {
  const row = JSON.parse(String(readMeta(sql, NAME) ?? "{}")) as { key?: string; kept?: KeptClusters };
  return row.key === key ? row.kept : undefined;
}

const hostOf = (agent: Agent, { primary, token, key }: WorkerInvitation, sql: SqlStorage): ClustersHost => ({
  isPrimary: (datacenter) => datacenter === primary || datacenter === agent.server.federation.primary.Datacenter,
  serversOf: (datacenter) =>
    unlessSilent(async () => {
      const request = newRequest(raftConfiguration, null, { token, datacenter }, READ_STALE);
      return (await agent.route.command(request)).Servers.map(({ ID }) => ID);
    }),
  datacentersKnownTo: (datacenter) =>
    unlessSilent(async () => (await agent.route.act(newRequest(datacenterList, null, { token, datacenter }))).names),
  keep: (kept) => void unlessOverQuota(() => writeMeta(sql, NAME, JSON.stringify({ key, kept }))),
  wall: () => agent.platform.wall(),
});

/** Returns null if the datacenter that is asked cannot be reached. */
async function unlessSilent<T>(ask: () => Promise<T>): Promise<T | null> {
  try {
    return await ask();
  } catch (error) {
    const code = error instanceof OperationalError ? error.code : null;
    if (code === "datacenter-unreachable" || code === "no-path-to-datacenter") return null;
    throw error;
  }
}

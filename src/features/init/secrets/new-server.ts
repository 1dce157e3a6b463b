// A server that has its keys from a secret, until the leader has given it its tokens. It has everything to gossip, so
// `bootstrap_expect` forms the group as in any datacenter, or the leader of an existing one adds it.
import type { Agent } from "../../../agent/agent.ts";
import { CLUSTER_TAG } from "../../../agent/pool/cluster-id.ts";
import { splitHostPort } from "../../../agent/pool/member-address.ts";
import { serverTags } from "../../../agent/pool/member-tags.ts";
import { whyFailed } from "../../../agent/pool/retry-join.ts";
import type { JoinFailure } from "../../../gossip/types.ts";
import type { ServerPart } from "../../../server/server-part.ts";
import { messageOf } from "../../../util/error-reason.ts";
import { FILES, readOwn } from "../init-files.ts";
import { askToAdmit, type MachineTokens } from "../joining/join-and-renew-calls.ts";
import type { Signer } from "../keys/signer.ts";
import { hasAddress } from "../own-address.ts";
import { admissionProof } from "./admit.ts";
import { GET_CURRENT } from "./variables.ts";

const PAUSE_MS = 1000;

/** @param managementToken for a datacenter that this server helps to form, or "" if it may only join one */
export function newServer(agent: Agent, signer: Signer, managementToken: string): ServerPart {
  const { config, platform, server, timers, log } = agent;
  const { directory } = agent.serverRole.forming;
  const stopping = new AbortController();
  const { signal } = stopping;
  server.aclDuties.bootstrapManagement = managementToken;

  const search = async (): Promise<void> => {
    for (let said = ""; !server.hasRaftState && !signal.aborted; await timers.sleep(PAUSE_MS, signal)) {
      directory.permit("join");
      const failures = await callAll(agent);
      if (failures.length === 0 && managementToken !== "") directory.permit("expect");
      const why = failures.map(({ address, reason }) => `${address} ${reason}`).join();
      if (why !== said && !server.hasRaftState && !signal.aborted) explain(agent, failures);
      said = why;
    }
  };
  const askForTokens = async (): Promise<void> => {
    const { nodeName: node, nodeId } = config;
    for (let turn = 0, said = ""; !signal.aborted; await timers.sleep(PAUSE_MS, signal)) {
      // It may know no leader, because that adds it only once its dead predecessor has given up the name.
      const others = formedServers(agent);
      if (others.length === 0) continue;
      try {
        // The operator's own settings may name other tokens.
        const settings = await readOwn(platform.blobs, FILES.settings);
        const { tokens } = (JSON.parse(settings) as { acl: { tokens: MachineTokens } }).acl;
        const { hasLostLog } = directory;
        const asked = { node, nodeId, tokens, proof: admissionProof(signer, node, tokens), hasLostLog };
        await signer.keeper.takeRoster(await askToAdmit(platform.peers, others[turn++ % others.length]!, asked));
        // Without a log, it may yet find that the group counts on one.
        if (server.hasRaftState) return await platform.blobs.delete(FILES.awaitsAdmission);
      } catch (error) {
        if (messageOf(error) !== said && !signal.aborted) log.warn("waiting for this server's tokens", { error });
        said = messageOf(error);
      }
    }
  };
  return {
    started: () => void timers.after(0, () => void Promise.all([search(), askForTokens()])),
    stop: () => stopping.abort(),
  };
}

/** The addresses of the other live servers that are in a cluster. */
const formedServers = ({ lan, config }: Agent): string[] =>
  lan.serverMembers
    .filter(({ status, tags }) => status === "alive" && CLUSTER_TAG in tags && tags.id !== config.nodeId)
    .flatMap((member) => serverTags(member)?.address ?? []);

/** Joins every address of `retry_join`, and returns those that did not let it. Any of them may have the data. */
async function callAll(agent: Agent): Promise<JoinFailure[]> {
  const { config, lan } = agent;
  const pool = lan.gossip;
  const failed = (text: string): JoinFailure[] => [{ address: "retry_join", reason: "unreachable", text }];
  if (pool === null) return failed("it names no server that gossips");
  const isOwn = (address: string): boolean => {
    const { host, port } = splitHostPort(address);
    const isHere = !host.startsWith("127.") && hasAddress(agent, host) === true;
    return address === pool.self.address || (isHere && Number(port) === config.gossipLan.port);
  };
  const isOfOwnFamily = (address: string): boolean => address.startsWith("[") === config.advertiseAddress.includes(":");
  const resolved = await Promise.all(config.retryJoin.addresses.map((entry) => pool.addresses.resolve([entry])));
  // A name may have two addresses for each machine, and agents listen in one family.
  const all = resolved.flatMap(({ found }) => (found.some(isOfOwnFamily) ? found.filter(isOfOwnFamily) : found));
  const others = all.filter((address) => !isOwn(address));
  try {
    const joined = await pool.join(others, true);
    return [...resolved.flatMap(({ failures }) => failures), ...joined.failures];
  } catch (error) {
    return failed(messageOf(error));
  }
}

function explain({ log }: Agent, failures: readonly JoinFailure[]): void {
  for (const { address, reason, text } of failures) {
    const error = text || whyFailed(reason);
    if (reason === "untrusted")
      log.error(
        `a server has other keys, so this server's secret is wrong or outdated, or that one's is. ${GET_CURRENT}, and restart the server that is empty`,
        { address, error },
      );
    else log.info("no new cluster forms until this address answers, since it may have the data", { address, error });
  }
}

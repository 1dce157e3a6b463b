// Asks the servers that an agent knows whether they still belong to its cluster.
import type { Agent } from "../../../agent/agent.ts";
import { serverAddress } from "../../../agent/pool/member-address.ts";
import { serverTags } from "../../../agent/pool/member-tags.ts";
import type { StrayServer } from "../../../doctor/facts.ts";
import { askCluster } from "../../../rpc/which-cluster.ts";

const SERVERS_MAX = 32;

/** Those that do not. It lists this server itself if another cluster counts on it. */
export async function askClusters(agent: Agent): Promise<StrayServer[]> {
  const { config, lan, role, network } = agent;
  const cluster = network.client.cluster();
  if (lan.gossip === null || cluster === "") return [];
  const strays = config.server ? agent.serverRole.forming.strays : null;
  const known = [
    ...(role.server?.group.servers.filter(({ witness }) => witness !== true) ?? []),
    ...lan.serverMembers.map((member) => (member.status === "left" ? null : serverTags(member))),
    strays?.claimant,
  ];
  const addresses = new Set([...(role.rememberedServers ?? []), ...known.flatMap((each) => each?.address ?? [])]);
  if (config.server) addresses.delete(serverAddress(config));
  const asking = [...addresses].slice(0, SERVERS_MAX).map((address) => askCluster(network.client, address));
  const foreign = (await Promise.all(asking))
    .filter((said) => typeof said === "object")
    .filter((said) => strays?.isForeign(said) ?? (said.cluster !== "" && said.cluster !== cluster));
  const claimant = foreign.find((said) => strays?.isClaimedBy(said));
  if (claimant !== undefined) return [{ Name: config.nodeName, Address: serverAddress(config), From: claimant.name }];
  return foreign.map(({ name, address }) => ({ Name: name, Address: address, From: config.nodeName }));
}

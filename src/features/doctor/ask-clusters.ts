// Asks the servers that an agent knows whether they still belong to its cluster. A stray is a server that one cluster's
// Raft configuration lists, although it belongs to another cluster. A server is fenced if it refuses requests for that
// reason.
import type { Agent } from "../../agent/agent.ts";
import { serverAddress } from "../../agent/pool/member-address.ts";
import { serverTags } from "../../agent/pool/member-tags.ts";
import type { StrayServer } from "../../doctor/facts.ts";
import { type ClusterIdentity, askCluster, FENCED_PREFIX, isStrayFrom } from "../../rpc/servers/which-cluster.ts";

const SERVERS_MAX = 32;

/** Returns the strays. If another cluster lists a server of this one, that server is the stray. */
export async function askClusters(agent: Agent): Promise<StrayServer[]> {
  const { config, lan, role, network } = agent;
  const forming = config.server ? agent.serverRole.forming : null;
  const cluster = network.client.cluster();
  if (lan.gossip === null || !(role.server?.hasRaftState ?? cluster !== "")) return [];
  const known = [
    ...(role.server?.group.servers.filter(({ witness }) => witness !== true) ?? []),
    ...lan.serverMembers.map((member) => (member.status === "left" ? null : serverTags(member))),
    forming?.strays.claimant,
  ];
  const asked = new Set(config.server ? [serverAddress(config)] : []);
  const ask = async (addresses: readonly string[]): Promise<ClusterIdentity[]> => {
    const fresh = [...new Set(addresses)].filter((each) => !asked.has(each) && !each.includes("://"));
    for (const address of fresh) asked.add(address);
    const replies = await Promise.all(fresh.slice(0, SERVERS_MAX).map((each) => askCluster(network.client, each)));
    return replies.filter((said) => typeof said === "object");
  };
  const remembered = role.rememberedServers ?? [];
  const all = await ask([...remembered, ...known.flatMap((each) => each?.address ?? [])]);
  const own = forming === null ? all.filter((said) => said.cluster === cluster) : [forming.cluster.own];
  // A client agent that has restarted may not know all servers of the group.
  all.push(...(await ask(own.flatMap(({ servers }) => servers.map(({ address }) => address)))));
  const isForeign = (said: ClusterIdentity): boolean =>
    forming?.cluster.isForeign(said) ?? ![cluster, ""].includes(said.cluster);
  const found = new Map<string, StrayServer>();
  // The other cluster may be silent by now.
  const From = forming?.strays.fence.fencedBy ?? null;
  const here = serverAddress(config);
  if (From !== null) found.set(here, { Name: config.nodeName, Address: here, From, IsFenced: true });
  for (const other of all.filter(isForeign)) {
    const claimed = own.find((each) => isStrayFrom(each, other));
    // A client agent may remember a removed server, so its memory counts only while its cluster is silent.
    const isOurs = own.length === 0 ? remembered.includes(other.address) : own.some((each) => isStrayFrom(other, each));
    // The remedy sets a server's data aside, so one that merely belongs to another cluster is not named.
    if (claimed === undefined && !isOurs) continue;
    const { name: Name, address: Address, cluster: id } = claimed ?? other;
    const IsFenced = id.startsWith(FENCED_PREFIX);
    found.set(Address, { Name, Address, From: claimed === undefined ? config.nodeName : other.name, IsFenced });
  }
  return [...found.values()];
}

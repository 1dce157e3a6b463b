// Tries the ports of the servers that an agent knows, as the agent's own calls would. No address comes from the caller.
import type { Agent } from "../../agent/agent.ts";
import { splitHostPort, withPort } from "../../agent/pool/member-address.ts";
import { isReadReplica, serverTags } from "../../agent/pool/member-tags.ts";
import type { PortProbe, Reach, ServerProbe } from "../../doctor/facts.ts";
import { PING_PATH } from "../../rpc/servers/ping.ts";
import { OperationalError } from "../../types/error.ts";
import { faultOf } from "./call-fault.ts";

/**
 * How long a port has to answer. A server without a leader waits as long for one, which is longer than an election
 * takes.
 */
const PROBE_MS = 2000;
/** For a silent port of a server that is known to be up. */
const SECOND_PROBE_MS = 6000;
const SERVERS_MAX = 32;
const DETAIL_CHARS_MAX = 300;

interface Target extends Omit<ServerProbe, "Ports"> {
  server?: string | undefined;
  gossip?: string | undefined;
}

/** Null without gossip: a hub and its spokes have no ports. */
export async function reachOf(agent: Agent): Promise<Reach | null> {
  if (agent.lan.gossip === null) return null;
  const { server } = agent.role;
  const targets = (await targetsOf(agent)).slice(0, SERVERS_MAX);
  const [Servers] = await Promise.all([
    Promise.all(targets.map((target) => probeServer(agent, target))),
    server?.leader === null ? server.untilChange(PROBE_MS) : null,
  ]);
  if (server === null) return { Leader: null, Voters: 0, Servers };
  const Voters = server.group.servers.filter(({ voter }) => voter).length;
  return { Leader: server.leader !== null, Voters, Servers };
}

async function targetsOf({ config, lan, role }: Agent): Promise<Target[]> {
  const remembered = lan.gossip?.remembered ?? [];
  const hostOf = (address: string): string => splitHostPort(address).host;
  const savedAt = (address: string): (typeof remembered)[number] | undefined => {
    const saved = remembered.filter((each) => hostOf(each.address) === hostOf(address));
    return saved.length === 1 ? saved[0] : undefined;
  };
  const byId = new Map<string, Target>();
  for (const member of lan.serverMembers) {
    const tags = member.status === "left" ? null : serverTags(member);
    if (tags === null) continue;
    const Voter = role.server === null && !isReadReplica(member.tags);
    byId.set(tags.id, { Name: member.name, Voter, server: tags.address, gossip: member.address });
  }
  for (const { id, address, voter, witness } of role.server?.group.servers ?? []) {
    const Name = witness === true ? "witness" : (savedAt(address)?.name ?? address);
    byId.set(id, { Name, server: address, ...byId.get(id), Voter: voter });
  }
  byId.delete(config.nodeId);
  if (byId.size > 0 || (role.server?.group.servers.length ?? 0) > 0) return [...byId.values()];
  // It has met no server in this run, so it has only what it would join.
  const { found = [] } = (await lan.gossip?.addresses.resolveKnown(config.retryJoin.addresses)) ?? {};
  const own = withPort(config.advertiseAddress, config.ports.serfLan);
  return [...new Set([...found, ...remembered.map(({ address }) => address)])]
    .filter((gossip) => gossip !== own)
    .map((gossip) => ({
      Name: remembered.find(({ address }) => address === gossip)?.name ?? gossip,
      Voter: false,
      gossip,
    }));
}

async function probeServer(agent: Agent, { server, gossip, ...target }: Target): Promise<ServerProbe> {
  const probe = (kind: PortProbe["Kind"], address: string, timeoutMs: number): Promise<PortProbe> =>
    confirmed(() => probePort(agent, kind, address, timeoutMs, server === undefined));
  const probes = [server && probe("server", server, PROBE_MS), gossip && probe("gossip", gossip, PROBE_MS)];
  const first = await Promise.all(probes.filter((port) => typeof port === "object"));
  if (first.every(({ Fault }) => Fault !== "")) return { ...target, Ports: first };
  // A starved server can answer on one port in time and on the other late. Behind a firewall, it never answers.
  const second = first.map((port) =>
    port.Fault === "silent" ? probe(port.Kind, port.Address, SECOND_PROBE_MS) : port,
  );
  return { ...target, Ports: await Promise.all(second) };
}

/** Bun also says "refused" when the search for a host on the local network ends. A second call then waits instead. */
async function confirmed(probe: () => Promise<PortProbe>): Promise<PortProbe> {
  const first = await probe();
  return first.Fault === "refused" ? probe() : first;
}

async function probePort(
  { network, config }: Agent,
  Kind: PortProbe["Kind"],
  Address: string,
  timeoutMs: number,
  mayBeForeign: boolean,
): Promise<PortProbe> {
  const well: PortProbe = { Kind, Address, Fault: "", Detail: "", OffsetMs: null };
  const client = Kind === "server" ? network.client : network.memberClient;
  try {
    await client.call({ id: "", address: Address }, PING_PATH, new Uint8Array(0), timeoutMs);
    return well;
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    const { message, code } = error;
    const fault = faultOf(error);
    if (mayBeForeign && error.subcode === "no-member-calls")
      return { ...well, Fault: "foreign", Detail: "it is not an agent of this datacenter, or it wants a gossip key" };
    // A member serves no pings on its gossip port, but to say so it has had to accept the call.
    if (code === "unsupported" && fault === "other") return well;
    // Calls to members are sealed even while keys are being rolled out.
    if (fault === "key" && Kind === "gossip" && !config.encryptVerifyOutgoing) return well;
    const OffsetMs = error.offsetMs ?? null;
    return { ...well, Fault: fault, Detail: message.slice(0, DETAIL_CHARS_MAX), OffsetMs };
  }
}

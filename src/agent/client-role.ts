// What only a client agent has: the list of servers that it forwards to, kept in line with the LAN pool.
import type { MemberEventKind, MemberView, Tags } from "../gossip/types.ts";
import type { Peer } from "../rpc/wire/peer-calls.ts";
import { ping } from "../rpc/servers/ping.ts";
import { ReadReplicaList } from "../rpc/servers/read-replica-list.ts";
import { ServerList } from "../rpc/servers/server-list.ts";
import type { Successor } from "../rpc/servers/which-cluster.ts";
import { ClientCluster, type ClusteredAgent } from "./pool/client-cluster-id.ts";
import { serverTags } from "./pool/member-tags.ts";
import type { AgentRole } from "./role.ts";

/** A server's round-trip time is forgotten after this long, so that one that was only slow gets another chance. */
const MEASURED_MS = 600_000;

/** The parts of the agent that the role uses. */
export interface ClientAgent extends ClusteredAgent {
  readonly local: { serverUp(): void };
}

/** The client part of one agent. */
export class ClientRole implements AgentRole {
  readonly server: null = null;
  readonly wan: null = null;
  readonly upstream: ServerList;
  readonly #agent: ClientAgent;
  readonly #cluster: ClientCluster;
  readonly #readReplicas: ReadReplicaList;

  constructor(agent: ClientAgent) {
    const { timers, random } = agent;
    const { client } = agent.network;
    const roundTripMs = (peer: Peer): number | null => {
      const link = client.linkTo(peer);
      return timers.now - link.measuredMs < MEASURED_MS ? link.roundTripMs : null;
    };
    const shared = { timers, random, roundTripMs, ping: (peer: Peer) => ping(client, peer) };
    this.#agent = agent;
    this.#readReplicas = new ReadReplicaList({ ...shared, upstream: () => this.upstream });
    const probe = (peer: Peer, told: (isOpen: boolean) => void): void =>
      agent.platform.knock?.(peer.address, client.linkTo(peer).silenceMs(undefined, 0), told);
    this.upstream = new ServerList({ ...shared, probe, readReplicas: this.#readReplicas });
    this.#cluster = new ClientCluster(agent, () => this.#updateServers());
  }

  get rememberedServers(): readonly string[] {
    return this.#cluster.remembered.all.map(({ address }) => address);
  }

  follow(successor: Successor): Promise<boolean> {
    return this.#cluster.follow(successor);
  }

  loadTags(): Promise<Tags | undefined> {
    return this.#cluster.load();
  }

  async open(): Promise<void> {
    this.upstream.start();
    this.#cluster.start();
  }

  stop(): Promise<void> {
    this.upstream.stop();
    this.#readReplicas.stop();
    return this.#cluster.stop();
  }

  attached(): void {
    this.upstream.update(this.#agent.lan.servers);
    this.#agent.local.serverUp();
  }

  memberChanged(_event: MemberEventKind, member: MemberView): void {
    const wasServer = this.upstream.has(member.tags.id) || this.#cluster.remembered.has(member.name);
    // Most members are client agents, which do not affect the list.
    if (serverTags(member) !== null || wasServer) this.#cluster.serversChanged();
  }

  #updateServers(): void {
    const servers = this.upstream;
    const before = servers.peers.length;
    servers.update(this.#cluster.servers);
    this.#readReplicas.update(servers.peers);
    if (before === 0 && servers.peers.length > 0) this.#agent.local.serverUp();
  }
}

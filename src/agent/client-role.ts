// What only a client agent has: the list of servers that it forwards to, kept in line with the LAN pool.
import type { MemberEventKind, MemberView, Tags } from "../gossip/types.ts";
import { PING_PATH } from "../rpc/forward-request.ts";
import type { Peer, PeerClient } from "../rpc/peer-calls.ts";
import { ReadReplicaList } from "../rpc/read-replica-list.ts";
import { ServerList } from "../rpc/server-list.ts";
import { ClientCluster, type ClusteredAgent } from "./pool/client-cluster-id.ts";
import { serverTags } from "./pool/member-tags.ts";
import type { Role } from "./role.ts";

const PING_TIMEOUT_MS = 1000;
/** A ping that times out later than this shows a stall of this agent, which may not have read the reply. */
const PING_LATE_MS = 1250;

/** Pings a server, and once more if the failure may be this agent's own. */
export async function pingServer(client: Pick<PeerClient, "call">, now: () => number, peer: Peer): Promise<unknown> {
  const ping = (): Promise<unknown> => client.call(peer, PING_PATH, new Uint8Array(0), PING_TIMEOUT_MS);
  const sentMs = now();
  return ping().catch((error: unknown) => (now() - sentMs > PING_LATE_MS ? ping() : Promise.reject(error)));
}

/** The parts of the agent that the role uses. */
export interface ClientAgent extends ClusteredAgent {
  readonly network: { readonly client: PeerClient };
  readonly local: { serverUp(): void };
}

/** The client part of one agent. */
export class ClientRole implements Role {
  readonly server: null = null;
  readonly wan: null = null;
  readonly upstream: ServerList;
  readonly #agent: ClientAgent;
  readonly #cluster: ClientCluster;
  readonly #readReplicas: ReadReplicaList;

  constructor(agent: ClientAgent) {
    const { timers, random } = agent;
    const { client } = agent.network;
    const ping = (peer: Peer): Promise<unknown> => pingServer(client, () => agent.platform.now(), peer);
    this.#agent = agent;
    this.#readReplicas = new ReadReplicaList({ timers, random, ping });
    const probe = ({ address }: Peer, told: (isOpen: boolean) => void): void =>
      agent.platform.knock?.(address, PING_TIMEOUT_MS, told);
    this.upstream = new ServerList({ timers, random, ping, probe, readReplicas: this.#readReplicas });
    this.#cluster = new ClientCluster(agent, () => this.upstream.peers.length > 0);
  }

  loadTags(): Promise<Tags | undefined> {
    return this.#cluster.start();
  }

  async open(): Promise<void> {
    this.upstream.start();
  }

  stop(): void {
    this.upstream.stop();
    this.#readReplicas.stop();
    this.#cluster.stop();
  }

  attached(): void {
    this.upstream.update(this.#agent.lan.servers);
    this.#agent.local.serverUp();
  }

  memberChanged(_event: MemberEventKind, member: MemberView): void {
    const servers = this.upstream;
    // Most members are client agents, which do not affect the list.
    if (serverTags(member) === null && !servers.has(member.tags.id)) return;
    const before = servers.peers.length;
    servers.update(this.#agent.lan.servers);
    this.#readReplicas.update(servers.peers);
    this.#cluster.serversChanged();
    if (before === 0 && servers.peers.length > 0) this.#agent.local.serverUp();
    if (before > 0 && servers.peers.length === 0) this.#cluster.lost();
  }
}

// What only a client agent has: the list of servers that it forwards to, kept in line with the LAN pool.
import type { MemberEventKind, MemberView, Tags } from "../gossip/types.ts";
import { PING_PATH } from "../rpc/call.ts";
import type { Peer, PeerClient } from "../rpc/peer-door.ts";
import { ServerList } from "../rpc/server-list.ts";
import type { Random } from "../util/random.ts";
import { ClientCluster, type ClusteredAgent } from "./pool/client-cluster-id.ts";
import { serverTags } from "./pool/member-tags.ts";

const PING_TIMEOUT_MS = 1000;

/** The dependencies of `ClientRole`. */
export interface ClientRoleOptions extends ClusteredAgent {
  readonly random: Random;
  readonly client: PeerClient;
  /** Called when a server becomes reachable after a time without any. */
  serverFound(): void;
}

/** The client part of one agent. */
export class ClientRole {
  readonly upstream: ServerList;
  readonly #options: ClientRoleOptions;
  readonly #cluster: ClientCluster;

  constructor(options: ClientRoleOptions) {
    const { timers, random, client } = options;
    const ping = (peer: Peer): Promise<unknown> => client.call(peer, PING_PATH, new Uint8Array(0), PING_TIMEOUT_MS);
    this.#options = options;
    this.upstream = new ServerList({ timers, random, ping });
    this.#cluster = new ClientCluster(options, () => this.upstream.peers.length > 0);
  }

  /** Loads the stored cluster id. Returns the member tags if they differ from the configured ones. */
  loadTags(): Promise<Tags | undefined> {
    return this.#cluster.start();
  }

  start(): void {
    this.upstream.start();
  }

  stop(): void {
    this.upstream.stop();
    this.#cluster.stop();
  }

  /** An anchor has accepted this agent. */
  attached(): void {
    this.upstream.update(this.#options.lan.servers);
    this.#options.serverFound();
  }

  memberChanged(_event: MemberEventKind, member: MemberView): void {
    const servers = this.upstream;
    // Most members are client agents, which do not affect the list.
    if (serverTags(member) === null && !servers.has(member.tags.id)) return;
    const before = servers.peers.length;
    servers.update(this.#options.lan.servers);
    this.#cluster.serversChanged();
    if (before === 0 && servers.peers.length > 0) this.#options.serverFound();
    if (before > 0 && servers.peers.length === 0) this.#cluster.lost();
  }
}

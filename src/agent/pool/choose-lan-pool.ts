// Chooses the agent's LAN pool: a spoke pool if `retry_join` names a URL, a hub pool if the platform holds the
// sockets of spokes, and a gossip pool otherwise.
import type { AgentConfig } from "../../config/config-types.ts";
import type { MemberView } from "../../gossip/types.ts";
import type { Peers, Platform } from "../../platform.ts";
import type { Peer, PeerClient } from "../../rpc/wire/peer-calls.ts";
import type { PoolNode } from "../../server/leader/member-to-catalog.ts";
import { OperationalError } from "../../types/error.ts";
import type { Coordinate } from "../../types/records.ts";
import type { Meter } from "../../util/metric-instruments.ts";
import { ORIGIN } from "../../util/vivaldi.ts";
import type { AgentBasics } from "../agent-options.ts";
import type { Logs } from "../telemetry/logger.ts";
import { HubPool } from "./hub-pool.ts";
import type { GossipPool, PoolListener, PoolOptions } from "./gossip-pool.ts";
import { poolSettings } from "./gossip-settings.ts";
import { SERVER_TAG } from "./join-refusals.ts";
import { serversOf } from "./known-servers.ts";
import type { LanPool } from "./lan-pool.ts";
import type { SpokePool } from "./spoke-pool.ts";
import { DEV_TAG, isReadReplica, isServer, serverTags } from "./member-tags.ts";
import type { PoolConstructors } from "./pool-constructors.ts";
import type { JoinResult } from "./retry-join.ts";

/** The parts of the agent that its pool uses. */
export interface PooledAgent extends AgentBasics {
  readonly logs: Logs;
  readonly metrics: Meter;
  /** The transport for gossip. */
  readonly encryption: { readonly peers: Peers };
}

/** Dependencies of `LanPools`. */
export interface LanPoolsOptions {
  /** The constructors of gossip and spoke pools. Null if the platform is a hub. */
  readonly ways: PoolConstructors | null;
  readonly agent: PooledAgent;
  /** Used to call a hub. */
  readonly client: PeerClient;
  readonly listener: PoolListener;
  /** Called each time a hub admits this agent. */
  attached(): void;
  /** For a hub: the catalog's nodes, or null while the catalog cannot be read. */
  nodes(except: readonly string[]): readonly PoolNode[] | null;
}

/** Exactly one of `gossip`, `spoke` and `hub` is set, and `pool` refers to it. */
export class LanPools {
  readonly gossip: GossipPool | null;
  readonly spoke: SpokePool | null;
  readonly hub: HubPool | null;
  readonly pool: LanPool;
  readonly #given: Pick<PoolOptions, "datacenter">;

  /** @throws OperationalError `unsupported` if the platform cannot connect to a hub. */
  constructor(options: LanPoolsOptions) {
    const { agent, ways, client, listener, attached, nodes } = options;
    const { config, platform, timers, logs, metrics: meter, encryption } = agent;
    const module = config.server ? "agent.server.serf" : "agent.client.serf";
    const { peers } = encryption;
    const given = { ...poolSettings(config, "lan"), platform, timers, logs, meter, peers, module, client, listener };
    this.#given = given;
    const needs = (): PoolConstructors => {
      if (ways !== null) return ways;
      throw new OperationalError(
        "unsupported",
        "this agent runs in a Worker: it cannot join other agents by retry_join or gossip",
      );
    };
    this.spoke =
      config.hubUrl === "" ? null : needs().spoke({ ...given, ...hubConnection(config, platform), attached });
    const { anchor } = platform;
    this.hub =
      anchor === undefined
        ? null
        : new HubPool({
            ...given,
            hub: anchor,
            blobs: platform.blobs,
            nodes,
            log: logs.logger(`${module}.lan`),
            reconnectTimeoutMs: config.gossipLan.reconnectTimeoutMs,
            wall: () => platform.wall(),
          });
    this.gossip = this.spoke === null && this.hub === null ? needs().gossip(given) : null;
    this.pool = (this.spoke ?? this.hub ?? this.gossip) as LanPool;
  }

  /** Joins those addresses that have no live member. Does nothing without gossip. @throws as `join` does. */
  async seek(addresses: readonly string[]): Promise<Pick<JoinResult, "contacted" | "failures">> {
    if (this.gossip === null || this.gossip.exchanges.isBusy) return { contacted: 0, failures: [] };
    const { found, failures } = await this.gossip.addresses.resolveKnown(addresses);
    const seen = new Set(this.gossip.members.flatMap(({ status, address }) => (status === "alive" ? [address] : [])));
    const strange = found.filter((address) => !seen.has(address));
    const joined = await this.gossip.join(strange, true);
    return { contacted: joined.contacted, failures: [...failures, ...joined.failures] };
  }

  /** Marks the member with this server address as failed, because what answers there is not of this cluster. */
  serverReplaced(address: string): void {
    for (const member of this.serverMembers)
      if (member.status === "alive" && serverTags(member)?.address === address) this.gossip?.replaced(member.name);
  }

  /** This agent's network coordinate. */
  get coordinate(): Coordinate {
    return (this.pool.coordinate as Coordinate | null) ?? ORIGIN;
  }

  /** The number of members, in any status. */
  get size(): number {
    return this.gossip?.status.size ?? this.pool.members.length;
  }

  /** The number of members with the status `alive`. */
  get aliveCount(): number {
    return this.gossip?.counts.alive ?? this.pool.members.filter(({ status }) => status === "alive").length;
  }

  /** The members that are servers, in any status, sorted by name. In a large pool, far cheaper than `pool.members`. */
  get serverMembers(): MemberView[] {
    const { tag, value } = SERVER_TAG;
    return this.gossip?.status.tagged(tag, value) ?? this.pool.members.filter(({ tags }) => isServer(tags));
  }

  /** The servers that a client agent can use. A `-dev` server without a vote is there only for its own callers. */
  get servers(): Peer[] {
    const isUsable = ({ tags }: MemberView): boolean => tags[DEV_TAG] === undefined || !isReadReplica(tags);
    return this.spoke?.servers ?? serversOf(this.serverMembers.filter(isUsable), this.#given.datacenter);
  }
}

function hubConnection(
  { hubUrl, gatewayToken: token }: AgentConfig,
  platform: Platform,
): { hubUrl: string; token: string; webSocket: NonNullable<Platform["webSocket"]> } {
  const webSocket = platform.webSocket?.bind(platform);
  if (webSocket !== undefined) return { hubUrl, token, webSocket };
  throw new OperationalError(
    "unsupported",
    `retry_join ${hubUrl}: this runtime has no WebSocket client, so it cannot join by URL`,
  );
}

// The three ways to be in the pool of a datacenter, and which one an agent goes: by gossip, as a leaf of the address of the web that
// `retry_join` names, or as the anchor of such leaves, where the platform keeps their sockets.
import type { AgentConfig } from "../../config/config-types.ts";
import type { Timers } from "../../host/timers.ts";
import type { Peers, Platform } from "../../platform.ts";
import type { Peer, PeerClient } from "../../rpc/peer-door.ts";
import type { PoolNode } from "../../server/leader/reconcile.ts";
import { OperationalError } from "../../types/error.ts";
import type { Meter } from "../../util/instrument.ts";
import { AnchorPool } from "./anchor-pool.ts";
import { serversOf } from "./known-servers.ts";
import type { LanPool } from "./lan-pool.ts";
import type { LeafPool } from "./leaf-pool.ts";
import type { Logs } from "../telemetry/logs.ts";
import { resolveAddresses } from "./member-address.ts";
import type { JoinResult } from "./retry-join.ts";
import { poolSettings } from "./gossip-settings.ts";
import type { GossipPool, PoolListener, PoolOptions } from "./gossip-pool.ts";
import type { PoolConstructors } from "./pool-constructors.ts";

/** What of the agent its pool uses. */
export interface PooledAgent {
  readonly config: AgentConfig;
  readonly platform: Platform;
  readonly timers: Timers;
  readonly logs: Logs;
  readonly metrics: Meter;
  /** The way to the members of a pool that gossips. */
  readonly encryption: { readonly peers: Peers };
}

/** What it is made with. */
export interface LanPoolsOptions {
  /** Null where the platform is an anchor. */
  readonly ways: PoolConstructors | null;
  readonly agent: PooledAgent;
  /** The way to an anchor. */
  readonly client: PeerClient;
  readonly listener: PoolListener;
  /** An anchor has let this agent in, for the first time or again. */
  attached(): void;
  /** For an anchor: what the catalog has of its leaves; null while it cannot be read. */
  nodes(): readonly PoolNode[] | null;
}

/** One of the three is the agent's pool; the others are null. */
export class LanPools {
  readonly gossip: GossipPool | null;
  readonly leaf: LeafPool | null;
  readonly anchor: AnchorPool | null;
  readonly pool: LanPool;
  readonly #given: Pick<PoolOptions, "platform" | "defaultPort" | "datacenter">;

  /** @throws OperationalError `unsupported` when the platform cannot hold on to an anchor. */
  constructor(options: LanPoolsOptions) {
    const { agent, ways, client, listener, attached, nodes } = options;
    const { config, platform, timers, logs, metrics: meter, encryption } = agent;
    const module = config.server ? "agent.server.serf" : "agent.client.serf";
    const { peers } = encryption;
    const given = { ...poolSettings(config, "lan"), platform, timers, logs, meter, peers, module, client, listener };
    this.#given = given;
    const needs = (): PoolConstructors => {
      if (ways !== null) return ways;
      throw new OperationalError("unsupported", "this agent is an anchor: it joins no other, by retry_join or gossip");
    };
    this.leaf = config.anchor === "" ? null : needs().leaf({ ...given, ...anchorOf(config, platform), attached });
    this.anchor =
      platform.anchor === undefined
        ? null
        : new AnchorPool({
            ...given,
            anchor: platform.anchor,
            blobs: platform.blobs,
            nodes,
            log: logs.logger(`${module}.lan`),
            reconnectTimeoutMs: config.gossipLan.reconnectTimeoutMs,
            wall: () => platform.wall(),
          });
    this.gossip = this.leaf === null && this.anchor === null ? needs().gossip(given) : null;
    this.pool = (this.leaf ?? this.anchor ?? this.gossip) as LanPool;
  }

  /** Joins through those of the addresses where it sees nobody alive; who does not gossip, through none. @throws OperationalError as `join` does. */
  async seek(addresses: readonly string[]): Promise<Pick<JoinResult, "contacted" | "failures">> {
    if (this.gossip === null) return { contacted: 0, failures: [] };
    const { found, failures } = await resolveAddresses(addresses, this.#given);
    const seen = new Set(this.gossip.members.flatMap(({ status, address }) => (status === "alive" ? [address] : [])));
    const strange = found.filter((address) => !seen.has(address));
    const joined = await this.gossip.join(strange, true);
    return { contacted: joined.contacted, failures: [...failures, ...joined.failures] };
  }

  /** The servers that a client can use. */
  get servers(): Peer[] {
    return this.leaf?.servers ?? serversOf(this.pool.members, this.#given.datacenter);
  }
}

function anchorOf(
  { anchor, gatewayToken: token }: AgentConfig,
  platform: Platform,
): { anchor: string; token: string; webSocket: NonNullable<Platform["webSocket"]> } {
  const webSocket = platform.webSocket?.bind(platform);
  if (webSocket !== undefined) return { anchor, token, webSocket };
  throw new OperationalError(
    "unsupported",
    `retry_join ${anchor}: this runtime cannot hold on to an address of the web`,
  );
}

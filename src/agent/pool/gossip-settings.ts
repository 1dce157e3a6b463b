// Derives a gossip pool's settings from the agent's configuration: its identity, timings and limits.
// https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/gossip
import type { AgentConfig, GossipPoolConfig, RetryJoin } from "../../config/config-types.ts";
import { GOSSIP_LIMITS, LAN_TIMINGS, WAN_TIMINGS } from "../../gossip/options.ts";
import type { GossipOptions, GossipTimings } from "../../gossip/types.ts";
import { assert } from "../../util/assert.ts";
import { joinHostPort } from "../../util/ip-address.ts";
import type { PoolKind } from "./datacenter-label.ts";
import { lanRules, SERVER_TAG, WAN_RULES } from "./join-refusals.ts";
import { MEMBER_VERSIONS, memberTags, RECONNECT_TIMEOUT_TAG } from "./member-tags.ts";

/** The pool settings that come from the configuration. */
export interface PoolSettings {
  readonly kind: PoolKind;
  readonly datacenter: string;
  /** All options of the gossip machine except its seed. */
  readonly gossip: Omit<GossipOptions, "seed">;
  /** Addresses without a port get this one. */
  readonly defaultPort: number;
  readonly retryJoin: RetryJoin;
  readonly rejoinAfterLeave: boolean;
}

/** Share of the probe interval reserved for indirect probes if the configured timeout leaves none, as with `-dev`. */
const HELPERS_SHARE = 0.5;

const SERF_PORT = 8301;

/** Limit on an event's name, payload and filters. Events do not have to fit in a datagram. */
const EVENT_BYTES_MAX = 2048;

/** Returns one pool's settings. Only servers with `ports.serf_wan` enabled have a WAN pool. */
export function poolSettings(config: AgentConfig, kind: PoolKind): PoolSettings {
  const pool = kind === "lan" ? config.gossipLan : config.gossipWan;
  assert(pool !== null, "an agent without a WAN port has no WAN pool");
  const { nodeName, datacenter } = config;
  // A client agent with its LAN port disabled is a spoke. It cannot be called, so a server gossips on its behalf.
  const isReachable = pool.port > 0;
  return {
    kind,
    datacenter,
    gossip: {
      name: kind === "lan" ? nodeName : `${nodeName}.${datacenter}`,
      address: isReachable ? joinHostPort(pool.advertiseAddress, pool.port) : "",
      tags: memberTags(config),
      versions: MEMBER_VERSIONS,
      timings: timingsOf(pool, kind),
      limits: { ...GOSSIP_LIMITS, userEventBytes: EVENT_BYTES_MAX },
      mergeRules: kind === "lan" ? lanRules(datacenter) : WAN_RULES,
      allowedNetworks: pool.allowedCidrs.length > 0 ? pool.allowedCidrs : null,
      // Spokes use servers as hubs, since servers are long-lived.
      hubTag: kind === "lan" ? SERVER_TAG : null,
      reconnectTimeoutTag: kind === "lan" ? RECONNECT_TIMEOUT_TAG : null,
      identityTag: "id",
      coordinates: !config.disableCoordinates,
    },
    defaultPort: isReachable ? pool.port : SERF_PORT,
    retryJoin: kind === "lan" ? config.retryJoin : config.retryJoinWan,
    // `proconsul init` writes into `retry_join` only the servers that existed then, and they may all be gone. So an
    // agent that it set up rejoins through its saved members even after a leave, unless configured otherwise.
    rejoinAfterLeave: config.rejoinAfterLeave || (config.tls.isManaged && !config.settings.has("rejoin_after_leave")),
  };
}

function timingsOf(pool: GossipPoolConfig, kind: PoolKind): GossipTimings {
  const { probeIntervalMs, probeTimeoutMs } = pool;
  return {
    ...(kind === "lan" ? LAN_TIMINGS : WAN_TIMINGS),
    probeIntervalMs,
    probeTimeoutMs: probeTimeoutMs < probeIntervalMs ? probeTimeoutMs : probeIntervalMs * HELPERS_SHARE,
    suspicionMult: pool.suspicionMult,
    gossipIntervalMs: pool.gossipIntervalMs,
    gossipNodes: pool.gossipNodes,
    retransmitMult: pool.retransmitMult,
    reconnectTimeoutMs: pool.reconnectTimeoutMs,
  };
}

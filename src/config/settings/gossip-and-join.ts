// The rows of the two gossip pools, and of joining them.
import type { IpNetwork } from "../../util/ip-address.ts";
import { resolved } from "./node-and-ports.ts";
import type { RowGroup, SettingRow, RowContext, ValuesOf } from "./row.ts";
import { block, bool, cidrs, computed, duration, int, onlyIf, protects, shown, strings } from "./row.ts";

/** Serf's default. */
const RECONNECT_TIMEOUT_MS = 72 * 3_600_000;

/** Joining and gossip. */
export class GossipRows {
  gossipLan: RowGroup<LanRows> = block(new LanRows(), "GossipLAN");
  /** Null when `ports.serf_wan` is off. */
  gossipWan: SettingRow<ValuesOf<LanRows> | null> = onlyIf(hasWan, block(new WanRows(), "GossipWAN"));
  retryJoin: RowGroup<JoinRows> = block(new JoinRows());
  retryJoinWan: RowGroup<JoinRows> = block(new WanJoinRows());
  // ---- Joining and gossip
  /** Rejoins the known members at startup, even after `leave`. Default: true for agents from `init`. */
  rejoinAfterLeave: SettingRow<boolean> = bool("rejoin_after_leave", { shown });
  /** Leaves on `SIGTERM`. Default: true for client agents only. */
  leaveOnTerminate: SettingRow<boolean> = bool("leave_on_terminate", {
    shown: "LeaveOnTerm",
    unset: (reader) => !reader.bool("server"),
  });
  /** Does not leave on `SIGINT`. Default: true for servers only. */
  skipLeaveOnInterrupt: SettingRow<boolean> = bool("skip_leave_on_interrupt", {
    shown: "SkipLeaveOnInt",
    unset: (reader) => reader.bool("server"),
  });
  /** Stops publishing network coordinates, which `?near` and `rtt` use. */
  disableCoordinates: SettingRow<boolean> = bool("disable_coordinates", { default: false, shown });
}

/** The LAN pool. The WAN pool has the same fields. */
class LanRows {
  bindAddress: SettingRow<string> = computed((context) => context.addresses().serfLanBind);
  advertiseAddress: SettingRow<string> = computed((context) => context.addresses().advertiseAddress);
  port: SettingRow<number> = computed((context) => context.addresses().ports.serfLan);
  /** The networks that members of this pool may be in. Default: all. */
  allowedCidrs: SettingRow<IpNetwork[]> = cidrs("serf_lan_allowed_cidrs", { protects, shown: "SerfAllowedCIDRsLAN" });
  /** How many members get each round of updates. */
  gossipNodes: SettingRow<number> = int("gossip_lan.gossip_nodes", { default: 3, shown });
  /** How often updates are sent. */
  gossipIntervalMs: SettingRow<number> = duration("gossip_lan.gossip_interval", {
    default: "200ms",
    dev: "100ms",
    shown,
  });
  /** How often the agent probes a member. */
  probeIntervalMs: SettingRow<number> = duration("gossip_lan.probe_interval", { default: "1s", dev: "100ms", shown });
  /** How long a probe waits for its reply. */
  probeTimeoutMs: SettingRow<number> = duration("gossip_lan.probe_timeout", { default: "500ms", dev: "100ms", shown });
  /** Scales the time before a suspected member counts as failed. */
  suspicionMult: SettingRow<number> = int("gossip_lan.suspicion_mult", { default: 4, dev: 3, shown });
  /** Scales how often an update is repeated. */
  retransmitMult: SettingRow<number> = int("gossip_lan.retransmit_mult", { default: 4, shown });
  /** How long a failed member is remembered. Default: 72 hours. */
  reconnectTimeoutMs: SettingRow<number> = duration("reconnect_timeout", {
    shown: "ReconnectTimeoutLAN",
    map: orDefault,
  });
}

/** As in Consul, the WAN uses the LAN's defaults for fan-out and retransmission. */
class WanRows {
  bindAddress: SettingRow<string> = computed((context) => context.addresses().serfWanBind);
  advertiseAddress: SettingRow<string> = computed((context) => context.addresses().advertiseAddressWan);
  port: SettingRow<number> = computed((context) => context.addresses().ports.serfWan);
  /** The networks that members of this pool may be in. Default: all. */
  allowedCidrs: SettingRow<IpNetwork[]> = cidrs("serf_wan_allowed_cidrs", { protects, shown: "SerfAllowedCIDRsWAN" });
  /** How many members get each round of updates. */
  gossipNodes: SettingRow<number> = int("gossip_wan.gossip_nodes", { default: 3, shown });
  /** How often updates are sent. */
  gossipIntervalMs: SettingRow<number> = duration("gossip_wan.gossip_interval", {
    default: "500ms",
    dev: "100ms",
    shown,
  });
  /** How often the agent probes a member. */
  probeIntervalMs: SettingRow<number> = duration("gossip_wan.probe_interval", { default: "5s", dev: "100ms", shown });
  /** How long a probe waits for its reply. */
  probeTimeoutMs: SettingRow<number> = duration("gossip_wan.probe_timeout", { default: "3s", dev: "100ms", shown });
  /** Scales the time before a suspected member counts as failed. */
  suspicionMult: SettingRow<number> = int("gossip_wan.suspicion_mult", { default: 6, dev: 3, shown });
  /** Scales how often an update is repeated. */
  retransmitMult: SettingRow<number> = int("gossip_wan.retransmit_mult", { default: 4, shown });
  /** How long a failed member is remembered. Default: 72 hours. */
  reconnectTimeoutMs: SettingRow<number> = duration("reconnect_timeout_wan", {
    shown: "ReconnectTimeoutWAN",
    map: orDefault,
  });
}

/** Joining the LAN pool. Joining the WAN pool has the same fields. */
class JoinRows {
  /**
   * Addresses of agents to join, [cloud auto-join](../operating/cloud-join.md) entries, or the URL of a datacenter on
   * Cloudflare.
   */
  addresses: SettingRow<string[]> = strings("retry_join", { map: resolved("retryJoin") });
  /** The pause between attempts to join. */
  intervalMs: SettingRow<number> = duration("retry_interval", { default: "30s", shown: "RetryJoinIntervalLAN" });
  /** The number of retries before the agent exits. 0 means no limit. */
  attemptsMax: SettingRow<number> = int("retry_max", { default: 0, shown: "RetryJoinMaxAttemptsLAN" });
}

class WanJoinRows {
  /** Addresses of servers in other datacenters, or cloud auto-join entries. */
  addresses: SettingRow<string[]> = strings("retry_join_wan", { map: (_, context, path) => context.expandList(path) });
  /** The pause between attempts to join. */
  intervalMs: SettingRow<number> = duration("retry_interval_wan", { default: "30s", shown: "RetryJoinIntervalWAN" });
  /** The number of retries before the agent exits. 0 means no limit. */
  attemptsMax: SettingRow<number> = int("retry_max_wan", { default: 0, shown: "RetryJoinMaxAttemptsWAN" });
}

const hasWan = (context: RowContext): boolean => context.addresses().ports.serfWan > 0;
const orDefault = (ms: number): number => ms || RECONNECT_TIMEOUT_MS;

// The rows of servers: their role, Raft, autopilot, and the timings that no key sets.
import { LOWEST_HOLD } from "../../version.ts";
import { type RowGroup, block, bool, duration, int, type SettingRow, type RowContext, reload, shown } from "./row.ts";

const MULTIPLIER_MAX = 10;
const ELECTION_TIMEOUT_MIN_MS = 500;
/** Consul's largest. */
const ELECTION_TIMEOUT_MAX_MS = 10_000;

function heldFormat(limit: number, { warnings }: RowContext): number {
  if (limit <= 0 || limit >= LOWEST_HOLD) return limit;
  warnings.push(
    `max_format_version = ${limit} counts as ${LOWEST_HOLD}, which Proconsul 0.8.0 reads, and you cannot go back further: remove the setting`,
  );
  return LOWEST_HOLD;
}

/** Servers. */
export class ServerRows {
  // ---- Servers
  /** Runs a server instead of a client agent. */
  server: SettingRow<boolean> = bool("server", { default: false, dev: true, shown: "ServerMode" });
  /** Lets this server form a group alone. */
  bootstrap: SettingRow<boolean> = bool("bootstrap", { default: false, shown });
  /** The number of servers that form a new group. */
  bootstrapExpect: SettingRow<number> = int("bootstrap_expect", { default: 0, shown });
  /** Makes this server a [read replica](../operating/read-replicas.md), which answers reads and never votes. */
  readReplica: SettingRow<boolean> = bool("read_replica", { default: false, shown });
  /**
   * [Holds the format version](../operating/upgrading.md#hold-the-format-version) at or below this number, so that you
   * can still downgrade. 0 sets no limit, and 1 to 5 count as 6.
   */
  maxFormatVersion: SettingRow<number> = int("max_format_version", { default: 0, reload, map: heldFormat });
  /** Accepted, and has no effect: the format version rises by itself. */
  minFormatVersion: SettingRow<number> = int("min_format_version", { default: 0, reload });
  /** Accepted for compatibility. It must be 2 or 3. */
  protocolVersion: SettingRow<number> = int("protocol", { default: 2, shown: "RPCProtocol" });
  performance: RowGroup<PerformanceRows> = block(new PerformanceRows());
  raft: RowGroup<RaftRows> = block(new RaftRows(), "Raft");
  /** The values that a new cluster starts with. */
  autopilot: RowGroup<AutopilotRows> = block(new AutopilotRows(), "Autopilot");
  timings: RowGroup<TimingRows> = block(new TimingRows());
}

class PerformanceRows {
  /** How long a request waits for a leader. */
  rpcHoldTimeoutMs: SettingRow<number> = duration("performance.rpc_hold_timeout", {
    default: "7s",
    shown: "RPCHoldTimeout",
  });
  /** How long a server keeps its connections open after it has left. Default: 0. */
  leaveDrainTimeMs: SettingRow<number> = duration("performance.leave_drain_time", { shown });
  /**
   * How long a stopping agent goes on serving while it reports that it is not ready, [for a load
   * balancer](../operating/load-balancers.md#load-balancers-that-do-not-retry).
   */
  shutdownDelayMs: SettingRow<number> = duration("performance.shutdown_delay", { default: "0s" });
  /** The time between pings to a gRPC client. 0 turns them off. */
  grpcKeepaliveIntervalMs: SettingRow<number> = duration("performance.grpc_keepalive_interval", {
    default: "30s",
    shown: "GRPCKeepaliveInterval",
  });
  /** How long a gRPC client has to answer a ping before it is dropped. */
  grpcKeepaliveTimeoutMs: SettingRow<number> = duration("performance.grpc_keepalive_timeout", {
    default: "20s",
    shown: "GRPCKeepaliveTimeout",
  });
}

/** Raft. Its timings are already multiplied. */
class RaftRows {
  /**
   * After about how many seconds a stalled leader is replaced, up to 10. Servers wait a tenth of that for a dead
   * leader, and at least 500 ms.
   */
  multiplier: SettingRow<number> = int("performance.raft_multiplier", { default: 5, dev: 1, map: multiplier });
  /**
   * How long servers wait for a dead or unreachable server, from 500ms to 10s. By default it follows `raft_multiplier`.
   * Not in Consul.
   */
  silenceMs: SettingRow<number> = duration("performance.election_timeout", { map: electionTimeout });
  heartbeatTimeoutMs: SettingRow<number> = scaled("ConsulRaftHeartbeatTimeout", 1000, 35);
  // These two are only shown, as Consul's. The real ones are in server/consensus/election-timeout.ts.
  electionTimeoutMs: SettingRow<number> = scaled("ConsulRaftElectionTimeout", 1000, 52);
  leaderLeaseTimeoutMs: SettingRow<number> = scaled("ConsulRaftLeaderLeaseTimeout", 500, 20);
  /** The number of log entries between snapshots. */
  snapshotThreshold: SettingRow<number> = int("raft_snapshot_threshold", { default: 16_384, shown });
  /** The shortest time between snapshots triggered by that threshold. */
  snapshotIntervalMs: SettingRow<number> = duration("raft_snapshot_interval", { default: "30s", shown });
  /** The number of entries kept after a snapshot, for slow followers. */
  trailingLogs: SettingRow<number> = int("raft_trailing_logs", { default: 10_240, shown });
  /** The size in MiB at which a new file of the Raft log starts. */
  segmentBytes: SettingRow<number> = int("raft_logstore.wal.segment_size_mb", {
    default: 16,
    shown: "RaftLogStoreConfig.WAL.SegmentSize",
    map: (mib) => mib * 1024 * 1024,
  });
  preVoteDisabled: SettingRow<boolean> = bool("raft_prevote_disabled", { support: "accepted", default: false, shown });
  /** Accepted for compatibility. It must be 3. */
  protocol: SettingRow<number> = int("raft_protocol", { default: 3, shown });
}

class AutopilotRows {
  /** Removes failed servers automatically. */
  cleanupDeadServers: SettingRow<boolean> = bool("autopilot.cleanup_dead_servers", { default: true, shown });
  /** The longest a healthy server may be silent. */
  lastContactThresholdMs: SettingRow<number> = duration("autopilot.last_contact_threshold", {
    default: "200ms",
    shown,
  });
  /** The most entries a healthy server may be behind. */
  maxTrailingLogs: SettingRow<number> = int("autopilot.max_trailing_logs", { default: 250, shown });
  /** The fewest voters that the removal of dead servers may leave. It always leaves three. */
  minQuorum: SettingRow<number> = int("autopilot.min_quorum", { default: 0, shown });
  /** How long a server must be healthy before promotion, or failed before removal. */
  serverStabilizationTimeMs: SettingRow<number> = duration("autopilot.server_stabilization_time", {
    default: "10s",
    shown,
  });
}

/** Background timings that are not configurable in Consul. */
class TimingRows {
  antiEntropyIntervalMs: SettingRow<number> = timing("AEInterval", 60_000);
  checkReapIntervalMs: SettingRow<number> = timing("CheckReapInterval", 30_000);
  checkDeregisterIntervalMinMs: SettingRow<number> = timing("CheckDeregisterIntervalMin", 60_000);
  coordinateUpdatePeriodMs: SettingRow<number> = timing("ConsulCoordinateUpdatePeriod", 5000, 100);
  coordinateBatchSize: SettingRow<number> = { read: () => 128, shown: "ConsulCoordinateUpdateBatchSize" };
  coordinateBatchesMax: SettingRow<number> = { read: () => 5, shown: "ConsulCoordinateUpdateMaxBatches" };
  /** The cluster-wide target of coordinate updates per second, and the minimum interval per node. */
  syncCoordinateRateTarget: SettingRow<number> = { read: () => 64, shown };
  syncCoordinateIntervalMinMs: SettingRow<number> = timing("SyncCoordinateIntervalMin", 15_000);
  /** How often the leader asks servers for their health. */
  serverHealthIntervalMs: SettingRow<number> = timing("ConsulServerHealthInterval", 2000, 10);
}

function timing(name: string, ms: number, devMs: number = ms): SettingRow<number> {
  return { read: ({ dev }) => (dev ? devMs : ms), shown: name, form: "duration" };
}

/** Scales a base timing by `raft_multiplier`, as Consul does. */
function scaled(name: string, ms: number, devMs: number): SettingRow<number> {
  const base = timing(name, ms, devMs);
  return { ...base, read: (context) => base.read(context) * context.reader.number("performance.raft_multiplier") };
}

function electionTimeout(ms: number, { reader }: RowContext, path: string): number {
  if (ms !== 0 && (ms < ELECTION_TIMEOUT_MIN_MS || ms > ELECTION_TIMEOUT_MAX_MS))
    reader.errors.push(`${path} must be between 500ms and 10s`);
  return ms;
}

function multiplier(given: number, { reader }: RowContext, path: string): number {
  if (given < 1 || given > MULTIPLIER_MAX)
    reader.errors.push(`${path} cannot be ${given}. Must be between 1 and ${MULTIPLIER_MAX}`);
  return given;
}

// The rows of servers: their role, Raft, autopilot, and the timings that no key sets.
import { type Block, block, bool, duration, int, type Row, type RowContext, reload, shown } from "./row.ts";

const MULTIPLIER_MAX = 10;
const ELECTION_TIMEOUT_MIN_MS = 500;
/** Consul's largest. */
const ELECTION_TIMEOUT_MAX_MS = 10_000;

/** Servers. */
export class ServerRows {
  // ---- Servers
  /** Runs a server instead of a client agent. */
  server: Row<boolean> = bool("server", { default: false, dev: true, shown: "ServerMode" });
  /** Lets this server form a group alone. */
  bootstrap: Row<boolean> = bool("bootstrap", { default: false, shown });
  /** The number of servers that form a new group. */
  bootstrapExpect: Row<number> = int("bootstrap_expect", { default: 0, shown });
  /** Makes this server a [read replica](../operating/read-replicas.md), which answers reads and never votes. */
  readReplica: Row<boolean> = bool("read_replica", { default: false, shown });
  /**
   * [Holds the format version](../operating/upgrading.md#hold-the-format-version) at or below this number, so that you
   * can still downgrade. 0 sets no limit, and 1 to 4 count as 5.
   */
  maxFormatVersion: Row<number> = int("max_format_version", { default: 0, reload });
  /** Accepted, and has no effect: the format version rises by itself. */
  minFormatVersion: Row<number> = int("min_format_version", { default: 0, reload });
  /** Accepted for compatibility. It must be 2 or 3. */
  protocolVersion: Row<number> = int("protocol", { default: 2, shown: "RPCProtocol" });
  performance: Block<PerformanceRows> = block(new PerformanceRows());
  raft: Block<RaftRows> = block(new RaftRows(), "Raft");
  /** The values that a new cluster starts with. */
  autopilot: Block<AutopilotRows> = block(new AutopilotRows(), "Autopilot");
  timings: Block<TimingRows> = block(new TimingRows());
}

class PerformanceRows {
  /** How long a request waits for a leader. */
  rpcHoldTimeoutMs: Row<number> = duration("performance.rpc_hold_timeout", { default: "7s", shown: "RPCHoldTimeout" });
  /** How long a server keeps its connections open after it has left. Default: 0. */
  leaveDrainTimeMs: Row<number> = duration("performance.leave_drain_time", { shown });
  /**
   * How long a stopping agent goes on serving while it reports that it is not ready, [for a load
   * balancer](../operating/load-balancers.md#load-balancers-that-do-not-retry).
   */
  shutdownDelayMs: Row<number> = duration("performance.shutdown_delay", { default: "0s" });
  /** The time between pings to a gRPC client. 0 turns them off. */
  grpcKeepaliveIntervalMs: Row<number> = duration("performance.grpc_keepalive_interval", {
    default: "30s",
    shown: "GRPCKeepaliveInterval",
  });
  /** How long a gRPC client has to answer a ping before it is dropped. */
  grpcKeepaliveTimeoutMs: Row<number> = duration("performance.grpc_keepalive_timeout", {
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
  multiplier: Row<number> = int("performance.raft_multiplier", { default: 5, dev: 1, map: multiplier });
  /**
   * How long servers wait for a dead or unreachable server, from 500ms to 10s. By default it follows `raft_multiplier`.
   * Not in Consul.
   */
  silenceMs: Row<number> = duration("performance.election_timeout", { map: electionTimeout });
  heartbeatTimeoutMs: Row<number> = scaled("ConsulRaftHeartbeatTimeout", 1000, 35);
  // These two are only shown, as Consul's. The real ones are in server/consensus/election-timeout.ts.
  electionTimeoutMs: Row<number> = scaled("ConsulRaftElectionTimeout", 1000, 52);
  leaderLeaseTimeoutMs: Row<number> = scaled("ConsulRaftLeaderLeaseTimeout", 500, 20);
  /** The number of log entries between snapshots. */
  snapshotThreshold: Row<number> = int("raft_snapshot_threshold", { default: 16_384, shown });
  /** The shortest time between snapshots triggered by that threshold. */
  snapshotIntervalMs: Row<number> = duration("raft_snapshot_interval", { default: "30s", shown });
  /** The number of entries kept after a snapshot, for slow followers. */
  trailingLogs: Row<number> = int("raft_trailing_logs", { default: 10_240, shown });
  /** The size in MiB at which a new file of the Raft log starts. */
  segmentBytes: Row<number> = int("raft_logstore.wal.segment_size_mb", {
    default: 16,
    shown: "RaftLogStoreConfig.WAL.SegmentSize",
    map: (mib) => mib * 1024 * 1024,
  });
  preVoteDisabled: Row<boolean> = bool("raft_prevote_disabled", { support: "accepted", default: false, shown });
  /** Accepted for compatibility. It must be 3. */
  protocol: Row<number> = int("raft_protocol", { default: 3, shown });
}

class AutopilotRows {
  /** Removes failed servers automatically. */
  cleanupDeadServers: Row<boolean> = bool("autopilot.cleanup_dead_servers", { default: true, shown });
  /** The longest a healthy server may be silent. */
  lastContactThresholdMs: Row<number> = duration("autopilot.last_contact_threshold", { default: "200ms", shown });
  /** The most entries a healthy server may be behind. */
  maxTrailingLogs: Row<number> = int("autopilot.max_trailing_logs", { default: 250, shown });
  /** The fewest voters that the removal of dead servers may leave. It always leaves three. */
  minQuorum: Row<number> = int("autopilot.min_quorum", { default: 0, shown });
  /** How long a server must be healthy before promotion, or failed before removal. */
  serverStabilizationTimeMs: Row<number> = duration("autopilot.server_stabilization_time", { default: "10s", shown });
}

/** Background timings that are not configurable in Consul. */
class TimingRows {
  antiEntropyIntervalMs: Row<number> = timing("AEInterval", 60_000);
  checkReapIntervalMs: Row<number> = timing("CheckReapInterval", 30_000);
  checkDeregisterIntervalMinMs: Row<number> = timing("CheckDeregisterIntervalMin", 60_000);
  coordinateUpdatePeriodMs: Row<number> = timing("ConsulCoordinateUpdatePeriod", 5000, 100);
  coordinateBatchSize: Row<number> = { read: () => 128, shown: "ConsulCoordinateUpdateBatchSize" };
  coordinateBatchesMax: Row<number> = { read: () => 5, shown: "ConsulCoordinateUpdateMaxBatches" };
  /** The cluster-wide target of coordinate updates per second, and the minimum interval per node. */
  syncCoordinateRateTarget: Row<number> = { read: () => 64, shown };
  syncCoordinateIntervalMinMs: Row<number> = timing("SyncCoordinateIntervalMin", 15_000);
  /** How often the leader asks servers for their health. */
  serverHealthIntervalMs: Row<number> = timing("ConsulServerHealthInterval", 2000, 10);
}

function timing(name: string, ms: number, devMs: number = ms): Row<number> {
  return { read: ({ dev }) => (dev ? devMs : ms), shown: name, form: "duration" };
}

/** Scales a base timing by `raft_multiplier`, as Consul does. */
function scaled(name: string, ms: number, devMs: number): Row<number> {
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

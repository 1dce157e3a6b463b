// What only a server agent has: the server itself, and the parts that connect it to the LAN pool.
import type { BackupConfig } from "../../config/backup.ts";
import type { AgentConfig } from "../../config/config-types.ts";
import type { MemberEventKind, MemberView, Tags } from "../../gossip/types.ts";
import type { Timers } from "../../host/timers.ts";
import type { Platform } from "../../platform.ts";
import type { Configuration } from "../../raft/types.ts";
import type { Upstream } from "../../rpc/authority.ts";
import type { DatacenterRouter } from "../../rpc/datacenter-router.ts";
import type { Gate } from "../../rpc/gate.ts";
import type { Peer, PeerClient, PeerDoor } from "../../rpc/peer-door.ts";
import type { Origin } from "../../rpc/request.ts";
import type { Route } from "../../rpc/route.ts";
import type { ContinuousBackup } from "../../server/backup/continuous-backup.ts";
import { loadContinuousBackup } from "../../server/backup/load.ts";
import { raftTimings } from "../../server/consensus/election-timeout.ts";
import type { ServerMember } from "../../server/group/server-health.ts";
import type { Member } from "../../server/leader/reconcile.ts";
import { MemberReconciler } from "../../server/leader/sync-and-reap-nodes.ts";
import type { ServerOptions } from "../../server/server-options.ts";
import { Server } from "../../server/server.ts";
import type { ConfigEntryInput } from "../../state/command.ts";
import { OperationalError } from "../../types/error.ts";
import type { UserMap } from "../../types/records.ts";
import type { Chunks } from "../../util/chunks.ts";
import { uuid } from "../../util/bytes.ts";
import { joinHostPort } from "../../util/ip-address.ts";
import { userMap } from "../../util/user-map.ts";
import { VERSION } from "../../version.ts";
import { CLUSTER_TAG, ClusterId } from "../pool/cluster-id.ts";
import { splitHostPort } from "../pool/member-address.ts";
import { catalogMember, memberTags } from "../pool/member-tags.ts";
import { ServerSeeker, type ServerSeekerOptions } from "../pool/server-seeker.ts";
import type { Logger, Logs } from "../telemetry/logs.ts";
import type { Metrics } from "../telemetry/metrics.ts";
import type { AgentTokens } from "../tokens.ts";
import { Backups } from "./backups.ts";
import { bootstrapEntries, writeBootstrapEntries, writeFirstAutopilot } from "./bootstrap-config-entries.ts";
import { BootstrapDirectory } from "./bootstrap-directory.ts";
import { Founders } from "./founders.ts";
import { GroupLevel, wantedLevel } from "./group-level.ts";
import { type Failover, failoverOf } from "./prepared-queries.ts";
import { WitnessEnlistment } from "./witness-enlistment.ts";

/** The dependencies of `ServerRole`. */
export interface ServerRoleOptions {
  readonly config: AgentConfig;
  readonly platform: Platform;
  readonly timers: Timers;
  readonly client: PeerClient;
  readonly door: PeerDoor;
  readonly gate: Gate;
  readonly tokens: AgentTokens;
  readonly metrics: Metrics;
  readonly logs: Logs;
  /** See `AgentOptions.bootstrap`. */
  readonly bootstrap: Configuration | undefined;
  /** Reaches other datacenters. */
  readonly router: DatacenterRouter;
  /** A function, because the route is built after the server. */
  readonly route: () => Route;
  /** This agent as a member of the LAN pool. */
  self(): Member;
  members(): readonly Member[];
  /** The member with this server id, or null. */
  serverMember(id: string): Member | null;
  /** The other servers of the pool that can be called. */
  servers(): readonly Peer[];
  /** Joins the pool through those addresses that have no live member. */
  seek(addresses: readonly string[]): ReturnType<ServerSeekerOptions["seek"]>;
  /** This server's member tags have changed. */
  tagsChanged(tags: Tags): void;
  /** A leader is known. It may be a new one. */
  leaderFound(): void;
  failed(error: unknown): void;
}

/** How long an agent keeps answering pending requests after it has handed over or left. */
export const LAST_ANSWERS_MS = 200;

const LEVEL_ROUND_MS = 200;
const LEVEL_ROUNDS_MAX = 20;

const NO_META: UserMap = Object.freeze(userMap<string>()) as UserMap;

/** The server part of one agent. */
export class ServerRole {
  readonly server: Server;
  readonly backups: Backups;
  readonly failover: Failover;
  /** Null without a `backup` block. */
  continuousBackup: ContinuousBackup | null = null;
  readonly #options: ServerRoleOptions;
  readonly #logger: Logger;
  readonly #log: ServerOptions["log"] = (level, message, fields) => this.#logger[level](message, fields);
  readonly #reconciler: MemberReconciler;
  readonly #servers: BootstrapDirectory;
  readonly #cluster: ClusterId;
  readonly #founders: Founders;
  readonly #level: GroupLevel;
  readonly #witness: WitnessEnlistment;
  readonly #seeker: ServerSeeker;
  readonly #configEntries: readonly ConfigEntryInput[];
  #led = false;

  constructor(options: ServerRoleOptions) {
    const { config, platform, timers, client, door, router, route, logs } = options;
    const logger = logs.logger("agent.server");
    this.#options = options;
    this.#logger = logger;
    this.#configEntries = bootstrapEntries(config);
    const server = (this.server = this.#makeServer());
    const cluster = (this.#cluster = new ClusterId({
      blobs: platform.blobs,
      changed: () => options.tagsChanged(this.tags),
      failed: (error) => logger.error("failed to write the cluster's id", { error }),
    }));
    this.#founders = new Founders(platform.raftFiles ?? platform.blobs);
    this.#level = new GroupLevel(server, wantedLevel(config), uuid(platform.random(16)), (message, fields) =>
      logger.info(message, fields),
    );
    this.#servers = this.#makeDirectory();
    const address = config.witness?.address ?? null;
    this.#witness = new WitnessEnlistment({ address, server, cluster, client, timers, log: this.#log });
    this.#seeker = new ServerSeeker({
      timers,
      isFound: () => this.#isWithLeader,
      seek: () => options.seek([...this.#groupHosts, ...config.retryJoin.addresses]),
      turnedAway: () => {},
    });
    this.#reconciler = this.#makeReconciler();
    this.failover = failoverOf({ router, route, timers, logger });
    const failed = (error: unknown): void => logger.error("failed to delete a staged backup", { error });
    this.backups = new Backups({ server, platform, timers, holdMs: config.performance.rpcHoldTimeoutMs, failed });
    server.serve(door);
    this.#servers.serve(door);
  }

  #makeServer(): Server {
    const options = this.#options;
    const { config, platform, timers, client, metrics } = options;
    return new Server({
      platform,
      timers,
      id: config.nodeId,
      nodeName: config.nodeName,
      ownAddress: serverAddress(config),
      datacenter: config.datacenter,
      primaryDatacenter: config.primaryDatacenter,
      kvReplication: config.kvReplication,
      remote: options.route,
      bootstrap: options.bootstrap ?? bootstrapConfiguration(config),
      client,
      // If all servers change their addresses, no leader exists to update the group's configuration.
      address: (id) => this.#servers.addressOf(id),
      timings: raftTimings(config.raft),
      sessionTtlMinMs: config.sessionTtlMinMs,
      acl: config.acl,
      journal: config.journal,
      gate: options.gate,
      replicationToken: () => options.tokens.replication,
      snapshotThreshold: config.raft.snapshotThreshold,
      snapshotIntervalMs: config.raft.snapshotIntervalMs,
      trailingEntries: config.raft.trailingLogs,
      healthThresholds: {
        lastContactMs: config.autopilot.lastContactThresholdMs,
        maxTrailingLogs: config.autopilot.maxTrailingLogs,
      },
      care: {
        cleanupDeadServers: config.autopilot.cleanupDeadServers,
        minQuorum: config.autopilot.minQuorum,
        stabilizationMs: config.autopilot.serverStabilizationTimeMs,
      },
      member: (id) => this.#serverMember(id),
      meter: metrics,
      log: this.#log,
      leadership: ({ leading, leader }) => this.#leadership(leading, leader),
      failed: options.failed,
    });
  }

  #makeDirectory(): BootstrapDirectory {
    const options = this.#options;
    const { config, timers, client } = options;
    return new BootstrapDirectory({
      cluster: this.#cluster,
      level: this.#level,
      founders: this.#founders,
      server: this.server,
      client,
      timers,
      self: options.self,
      address: serverAddress(config),
      expect: config.bootstrapExpect,
      peers: options.servers,
      log: this.#log,
    });
  }

  #makeReconciler(): MemberReconciler {
    const { config, platform, timers, members, metrics } = this.#options;
    const all = metrics.sample("leader.reconcile", "Time spent updating the catalog from the members");
    const one = metrics.sample("leader.reconcileMember", "Time spent updating the catalog for one member");
    return new MemberReconciler({
      server: this.server,
      config,
      platform,
      timers,
      members,
      reconciled: (tookMs) => one.add(tookMs),
      passed: (tookMs) => {
        all.add(tookMs);
        // A single server has no others to ask for their levels.
        if (this.server.alone) void this.#level.heard(new Map()).catch(() => {});
      },
      failed: ({ name }, error) => this.#logger.error("failed to reconcile member", { member: name, error }),
    });
  }

  /** The leader, to which this server forwards writes. */
  get upstream(): Upstream {
    const { server } = this;
    return {
      get peer() {
        return server.leaderPeer;
      },
      // While there is no leader, the previous one may still reply.
      isLost: ({ id }) => server.leading || (server.leaderPeer !== null && server.leaderPeer.id !== id),
      // Raft already detects a failed leader.
      failed: () => {},
      doubt: () => {},
      onChange: (listener) => server.onChange(listener),
      untilChange: (timeoutMs) => server.untilChange(timeoutMs),
    };
  }

  /** True if this server leads, or the leader is a member of the pool. */
  get #isWithLeader(): boolean {
    const leader = this.server.leaderPeer;
    return this.server.leading || (leader !== null && this.#options.servers().some(({ id }) => id === leader.id));
  }

  /** The hosts of the group's servers. They usually all use the same gossip port. */
  get #groupHosts(): string[] {
    const { servers } = this.server.raft.configuration;
    return servers.flatMap(({ address, witness }) => (witness === true ? [] : [splitHostPort(address).host]));
  }

  /** The id of this server's cluster, or "" while it is unknown. */
  get clusterId(): string {
    return this.#cluster.value;
  }

  /** Loads the stored cluster id and returns the member tags. */
  async loadTags(): Promise<Tags> {
    await this.#cluster.load();
    return this.tags;
  }

  /** This server's member tags. */
  get tags(): Tags {
    const tags = memberTags(this.#options.config);
    if (this.#cluster.value !== "") tags[CLUSTER_TAG] = this.#cluster.value;
    return tags;
  }

  async start(): Promise<void> {
    await this.#founders.load();
    if (this.#options.config.backup !== null) await this.#openBackup(this.#options.config.backup);
    await this.server.start();
    this.#servers.start();
    // Until the others are up, a DNS name in `retry_join` may resolve to this server only.
    if (!this.#isWithLeader) this.#seeker.lost();
  }

  async #openBackup(config: BackupConfig): Promise<void> {
    const { metrics, logs } = this.#options;
    const loaded = await loadContinuousBackup();
    this.continuousBackup = await loaded.open({
      ...this.#options,
      config,
      datacenter: this.#options.config.datacenter,
      server: this.server,
      meter: metrics,
      log: (level, message, fields) => logs.log(level, "agent.server.backup", message, fields),
      reachLevel: (level) => this.reachLevel(level, "backups"),
    });
    metrics.gauges((gauge) => this.continuousBackup?.gauges(gauge));
  }

  /** Raises the group's level, as the leader. @throws OperationalError if a server is too old or does not answer. */
  async reachLevel(level: number, feature: string): Promise<void> {
    const { server } = this;
    this.#level.want(level);
    if (server.alone) await this.#level.heard(new Map());
    for (let round = 0; server.state.level < level; round++) {
      if (round === LEVEL_ROUNDS_MAX)
        throw new OperationalError(
          "refused",
          `${feature} cannot start until all servers are up and run version ${VERSION} or later`,
        );
      this.#servers.memberChanged();
      await server.untilChange(LEVEL_ROUND_MS);
    }
  }

  stop(): void {
    this.#reconciler.stop();
    this.#servers.stop();
    this.#witness.stop();
    this.#seeker.stop();
    this.server.stop();
    this.continuousBackup?.stop();
  }

  /** Transfers leadership, which avoids an election. */
  async handOver(): Promise<void> {
    if (this.continuousBackup !== null) await this.continuousBackup.drain();
    if (!this.server.leading || this.server.alone) return;
    const log = this.#options.logs.logger("agent.server");
    await this.server.group
      .transfer(null)
      .catch((error: unknown) => log.warn("failed to transfer leadership", { error }));
    // Pending requests are answered during this pause.
    await new Promise<void>((resolve) => void this.#options.timers.after(LAST_ANSWERS_MS, resolve));
  }

  /** Handles a change in the LAN pool. The leader updates the catalog. */
  memberChanged(event: MemberEventKind, view: MemberView): void {
    if (this.server.writes.isReadOnly) return;
    // A failed member that is reaped is gone for good. Ignore the reaping of a member that had already left, because
    // its name may have been reused by now.
    if (event === "reap" && view.status !== "failed") return;
    const member: Member = event === "reap" ? { ...catalogMember(view), status: "left" } : catalogMember(view);
    if (this.server.leading) this.#reconciler.reconcile(member);
    else if (member.id !== this.#options.config.nodeId) this.#seeker.lost();
    if (member.server === null) return;
    this.#servers.memberChanged();
    if (this.server.leading && member.status === "left") this.server.group.left();
  }

  /** Replaces the store with a snapshot, on the leader. @throws OperationalError if the snapshot is damaged. */
  async restore(snapshot: Chunks, { asker, source }: Origin): Promise<void> {
    const { gate, config } = this.#options;
    const by = [
      gate.peek(asker)?.accessorId ?? "",
      source?.remoteAddress ?? "",
      source?.agentName ?? config.nodeName,
    ] as const;
    await this.server.restores.write(snapshot, (level) => this.reachLevel(level, "restoring this snapshot"), by);
    // The snapshot may come from another cluster, so this cluster registers its members again.
    this.#reconciler.reconcileAll();
    writeFirstAutopilot(this.server, this.#options.config, this.#logger);
    this.server.federation.restored();
    this.#options.leaderFound();
  }

  /** Called on the leader when a migration lets the store accept writes again. */
  unfrozen(): void {
    this.#reconciler.stop();
    this.#reconciler.reconcileAll();
  }

  #leadership(leading: boolean, leader: string | null): void {
    if (this.server.writes.isReadOnly) return;
    const { config, logs, leaderFound } = this.#options;
    const log = logs.logger("agent");
    this.#reconciler.stop();
    if (leading) {
      log.info("cluster leadership acquired");
      log.info("New leader elected", { payload: config.nodeName });
      this.#cluster.leading(this.server.raft.configuration);
      this.#reconciler.reconcileAll();
      writeFirstAutopilot(this.server, this.#options.config, this.#logger);
      void writeBootstrapEntries(this.server, this.#configEntries, this.#logger);
      this.#witness.led();
      this.#servers.led();
      leaderFound();
      this.#led = true;
    } else if (this.#led) {
      this.#led = false;
      log.warn("cluster leadership lost");
    }
    if (!leading && leader !== null && leader !== config.nodeId) {
      log.info("New leader elected", { payload: this.server.group.nameOf(leader) || leader });
      leaderFound();
      this.#seeker.lost();
    }
  }

  /** The pool member for a server of the Raft group. */
  #serverMember(id: string): ServerMember | null {
    const { self, serverMember, config } = this.#options;
    const own = self();
    const member = id === own.id ? own : serverMember(id);
    if (member === null) return null;
    const meta = id === own.id ? config.nodeMeta : NO_META;
    // Each server reports its own version, because versions differ during an upgrade.
    return { name: member.name, status: member.status, version: member.server?.meta["version"] ?? "", meta };
  }
}

/** The `host:port` on which a server accepts calls from other agents. */
export const serverAddress = ({ advertiseAddress, ports }: AgentConfig): string =>
  joinHostPort(advertiseAddress, ports.server);

function bootstrapConfiguration(config: AgentConfig): Configuration | null {
  if (!(config.dev || config.bootstrap || config.bootstrapExpect === 1)) return null;
  return {
    servers: [{ id: config.nodeId, address: serverAddress(config), voter: true }],
  };
}

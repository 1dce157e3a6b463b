// What a server agent has and a client has not: the replicated store with its Raft group, the doors by which other agents
// reach it, and the work of a leader that needs to know the members of the LAN pool.
import type { AgentConfig } from "../../config/config-types.ts";
import type { MemberEventKind, MemberView, Tags } from "../../gossip/types.ts";
import type { Timers } from "../../host/timers.ts";
import type { Platform } from "../../platform.ts";
import type { Configuration } from "../../raft/types.ts";
import type { Upstream } from "../../rpc/authority.ts";
import type { DatacenterRouter } from "../../rpc/datacenter-router.ts";
import type { Gate } from "../../rpc/gate.ts";
import type { Peer, PeerClient, PeerDoor } from "../../rpc/peer-door.ts";
import type { Route } from "../../rpc/route.ts";
import { raftTimings } from "../../server/consensus/election-timeout.ts";
import type { ServerMember } from "../../server/group/server-health.ts";
import { MemberReconciler } from "../../server/leader/member-reconciler.ts";
import type { Member } from "../../server/leader/reconcile.ts";
import type { ServerOptions } from "../../server/server-options.ts";
import { Server } from "../../server/server.ts";
import type { ConfigEntryInput } from "../../state/command.ts";
import type { UserMap } from "../../types/records.ts";
import { uuid } from "../../util/bytes.ts";
import type { Sample } from "../../util/instrument.ts";
import { joinHostPort } from "../../util/ip-address.ts";
import { userMap } from "../../util/user-map.ts";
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
import { GroupLevel } from "./group-level.ts";
import { type Failover, failoverOf } from "./prepared-queries.ts";
import { WitnessEnlistment } from "./witness-enlistment.ts";

/** What it works with. */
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
  /** Takes the times of the leader's look at all members. */
  readonly reconciled: Pick<Sample, "add">;
  /** The servers of a new group, this one among them and the same on each; absent: what the configuration says. */
  readonly bootstrap: Configuration | undefined;
  /** The way to other datacenters. */
  readonly router: DatacenterRouter;
  /** The door of requests, which is made after this. */
  readonly route: () => Route;
  /** This agent, and everybody that the LAN pool knows, this agent among them. */
  self(): Member;
  members(): readonly Member[];
  /** The one that is the server with this id; null when the pool knows none. */
  serverMember(id: string): Member | null;
  /** The other servers of the pool that can be called. */
  servers(): readonly Peer[];
  /** Joins the pool through those of the addresses where it sees nobody. */
  seek(addresses: readonly string[]): ReturnType<ServerSeekerOptions["seek"]>;
  /** This server says this of itself from now on. */
  tagsChanged(tags: Tags): void;
  /** There is a leader, maybe another one than before. */
  leaderFound(): void;
  failed(error: unknown): void;
}

/** How long an agent that hands over, or has left, still answers what was asked of it before. */
export const LAST_ANSWERS_MS = 200;

const NO_META: UserMap = Object.freeze(userMap<string>()) as UserMap;

/** The server's part of one agent. */
export class ServerRole {
  readonly server: Server;
  readonly backups: Backups;
  readonly failover: Failover;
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
    this.#level = new GroupLevel(server, uuid(platform.random(16)), (message, fields) => logger.info(message, fields));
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
      ownAddress: serverAddress(config),
      datacenter: config.datacenter,
      primaryDatacenter: config.primaryDatacenter,
      kvReplication: config.kvReplication,
      remote: options.route,
      bootstrap: options.bootstrap ?? bootstrapConfiguration(config),
      client,
      // After all of them have moved, no leader could bring the group's configuration up to date.
      address: (id) => this.#servers.addressOf(id),
      timings: raftTimings(config.raft),
      sessionTtlMinMs: config.sessionTtlMinMs,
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
    const { config, platform, timers, members, reconciled } = this.#options;
    return new MemberReconciler({
      server: this.server,
      config,
      platform,
      timers,
      members,
      passed: (tookMs) => {
        reconciled.add(tookMs);
        // A single server has no others to ask for their levels.
        if (this.server.alone) void this.#level.heard(new Map()).catch(() => {});
      },
      failed: ({ name }, error) => this.#logger.error("failed to reconcile member", { member: name, error }),
    });
  }

  /** Where this server sends what only the leader answers. */
  get upstream(): Upstream {
    const { server } = this;
    return {
      get peer() {
        return server.leaderPeer;
      },
      // While nobody leads the one who did may still answer.
      isLost: ({ id }) => server.leading || (server.leaderPeer !== null && server.leaderPeer.id !== id),
      // Followers find out by themselves whether their leader is there.
      failed: () => {},
      doubt: () => {},
      onChange: (listener) => server.onChange(listener),
      untilChange: (timeoutMs) => server.untilChange(timeoutMs),
    };
  }

  /** This server leads, or the pool knows who does. */
  get #isWithLeader(): boolean {
    const leader = this.server.leaderPeer;
    return this.server.leading || (leader !== null && this.#options.servers().some(({ id }) => id === leader.id));
  }

  /** Where the servers of the group are: the pool's port is the same on all, as a rule. */
  get #groupHosts(): string[] {
    const { servers } = this.server.raft.configuration;
    return servers.flatMap(({ address, witness }) => (witness === true ? [] : [splitHostPort(address).host]));
  }

  /** Loads the stored cluster id and returns the member tags. */
  async loadTags(): Promise<Tags> {
    await this.#cluster.load();
    return this.tags;
  }

  /** What this server says of itself. */
  get tags(): Tags {
    const tags = memberTags(this.#options.config);
    if (this.#cluster.value !== "") tags[CLUSTER_TAG] = this.#cluster.value;
    return tags;
  }

  async start(): Promise<void> {
    await this.#founders.load();
    await this.server.start();
    this.#servers.start();
    // The name that `retry_join` gives may stand for this server alone, as long as the others are not up.
    if (!this.#isWithLeader) this.#seeker.lost();
  }

  stop(): void {
    this.#reconciler.stop();
    this.#servers.stop();
    this.#witness.stop();
    this.#seeker.stop();
    this.server.stop();
  }

  /** Hands leadership over: nobody need wait for an election. */
  async handOver(): Promise<void> {
    if (!this.server.leading || this.server.alone) return;
    const log = this.#options.logs.logger("agent.server");
    await this.server.group
      .transfer(null)
      .catch((error: unknown) => log.warn("failed to transfer leadership", { error }));
    // What was asked of this server before is answered meanwhile.
    await new Promise<void>((resolve) => void this.#options.timers.after(LAST_ANSWERS_MS, resolve));
  }

  /** The pool says something new of a member: the leader has the catalog say so too. */
  memberChanged(event: MemberEventKind, view: MemberView): void {
    // A failed member that is reaped has left for good. The name of one that had left may have been reused by now.
    if (event === "reap" && view.status !== "failed") return;
    const member: Member = event === "reap" ? { ...catalogMember(view), status: "left" } : catalogMember(view);
    if (this.server.leading) this.#reconciler.reconcile(member);
    else if (member.id !== this.#options.config.nodeId) this.#seeker.lost();
    if (member.server === null) return;
    this.#servers.memberChanged();
    if (this.server.leading && member.status === "left") this.server.group.left();
  }

  /** Puts the state of a snapshot in place of the present one, as the leader. @throws OperationalError when it is damaged. */
  async restore(snapshot: Uint8Array): Promise<void> {
    await this.server.restores.write(snapshot);
    // The state may be another cluster's: this one says again what it is.
    this.#reconciler.reconcileAll();
    writeFirstAutopilot(this.server, this.#options.config, this.#logger);
    this.#options.leaderFound();
  }

  #leadership(leading: boolean, leader: string | null): void {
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

  /** The member that a server of the Raft group is. */
  #serverMember(id: string): ServerMember | null {
    const { self, serverMember, config } = this.#options;
    const own = self();
    const member = id === own.id ? own : serverMember(id);
    if (member === null) return null;
    const meta = id === own.id ? config.nodeMeta : NO_META;
    // What it says of itself: while servers are upgraded one after the other they are not of one version.
    return { name: member.name, status: member.status, version: member.server?.meta["version"] ?? "", meta };
  }
}

/** `host:port` where a server takes the calls of other agents. */
export const serverAddress = ({ advertiseAddress, ports }: AgentConfig): string =>
  joinHostPort(advertiseAddress, ports.server);

function bootstrapConfiguration(config: AgentConfig): Configuration | null {
  if (!(config.dev || config.bootstrap || config.bootstrapExpect === 1)) return null;
  return {
    servers: [{ id: config.nodeId, address: serverAddress(config), voter: true }],
  };
}

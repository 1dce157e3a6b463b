// What only a server agent has: the server itself, and the parts that connect it to the pools.
import type { AgentConfig } from "../../config/config-types.ts";
import type { MemberEventKind, MemberView, Tags } from "../../gossip/types.ts";
import type { Configuration } from "../../raft/types.ts";
import { notLeader } from "../../rpc/errors.ts";
import { pingOnce } from "../../rpc/servers/ping.ts";
import type { Upstream } from "../../rpc/route/route-dependencies.ts";
import type { Origin } from "../../rpc/request.ts";
import type { ServerMember } from "../../server/group/server-health.ts";
import type { PoolMember } from "../../server/leader/member-to-catalog.ts";
import { MemberReconciler } from "../../server/leader/sync-and-reap-nodes.ts";
import type { ServerPart } from "../../server/server-part.ts";
import type { ServerOptions } from "../../server/server-options.ts";
import { Server } from "../../server/server.ts";
import { discardStagedSnapshots } from "../../server/snapshots/staged-snapshot.ts";
import { emptiedAdvice } from "../../types/emptied-voters.ts";
import type { AccessReport, Restored, RestoreOptions } from "../../types/restore-access.ts";
import { AccessRewrite, previewAccess } from "../../server/acl/rewrite-restored-access.ts";
import type { UserMap } from "../../types/records.ts";
import type { Chunks } from "../../util/chunks.ts";
import type { Random } from "../../util/random.ts";
import { userMap } from "../../util/user-map.ts";
import { CLUSTER_TAG } from "../pool/cluster-id.ts";
import { serverWithId } from "../pool/known-servers.ts";
import { catalogMember, DEV_BOOTSTRAPPED_TAG, isReadReplica, memberTags } from "../pool/member-tags.ts";
import type { PoolConstructors } from "../pool/pool-constructors.ts";
import { LAST_ANSWERS_MS, type AgentRole } from "../role.ts";
import type { Logger, Logs } from "../telemetry/logger.ts";
import type { Metrics } from "../telemetry/metrics.ts";
import type { AgentTokens } from "../agent-tokens.ts";
import { Wan } from "../wan/wan.ts";
import type { QueryFailoverCall } from "./failover-call.ts";
import { writeFirstAutopilot } from "./initial-autopilot-settings.ts";
import { type CalledAgent, serveForwarded } from "./forwarded-calls.ts";
import { looksForGroup } from "./dev-bootstrap.ts";
import { DevVote } from "./dev-vote.ts";
import { FormerServers } from "./former-servers.ts";
import { HOLD_TAG } from "./group-format.ts";
import { GroupForming } from "./group-forming.ts";
import { passOnLastVote } from "./last-voter.ts";
import { failoverOf } from "./prepared-query-failover.ts";
import { serverSettings } from "./server-settings.ts";
import { SnapshotDownloads } from "./snapshot-downloads.ts";

/** The parts of the agent that the role uses. `route`, `local` and `links` are built after it. */
export interface ServingAgent extends CalledAgent {
  readonly random: Random;
  readonly moreTags: ReadonlyMap<string, string>;
  readonly tokens: AgentTokens;
  readonly metrics: Metrics;
  readonly logs: Logs;
  readonly log: Logger;
  readonly local: { serverUp(): void };
  readonly links: CalledAgent["links"] & { slowness(address: string): string | null };
  stopped(exitCode: number): void;
  failed(error: unknown): void;
}

/** What the build adds. */
export interface ServerRoleOptions {
  /** See `CoreOptions.bootstrap`. */
  readonly bootstrap: Configuration | undefined;
  readonly pools: PoolConstructors | null;
}

const NO_META: UserMap = Object.freeze(userMap<string>()) as UserMap;

/** The server part of one agent. */
export class ServerRole implements AgentRole {
  readonly server: Server;
  readonly wan: Wan;
  readonly forming: GroupForming;
  readonly downloads: SnapshotDownloads;
  readonly failover: QueryFailoverCall;
  /** Set by a feature. Restores a snapshot in another format, and says what was left out. Null if it is not one. */
  restoreForeign:
    | ((snapshot: Uint8Array, origin: Origin, options?: RestoreOptions) => Promise<Restored> | null)
    | null = null;
  /** Set by a feature in a datacenter from `init`, whose restores keep its access. */
  isFromInit = false;
  readonly #agent: ServingAgent;
  readonly #logger: Logger;
  readonly #reconciler: MemberReconciler;
  /** Null without `-dev`, and if a program gives the servers their first configuration. */
  readonly #devVote: DevVote | null = null;
  readonly #former: FormerServers;

  constructor(agent: ServingAgent, { bootstrap, pools }: ServerRoleOptions) {
    const { config, platform, timers, random, logs, metrics: meter, lan, gate, network } = agent;
    const { client, dispatcher } = network;
    const logger = (this.#logger = logs.logger("agent.server"));
    const log: ServerOptions["log"] = (level, message, fields) => logger[level](message, fields);
    const shared = { config, platform, timers, client, meter, log, failed: (error: unknown) => agent.failed(error) };
    const slowLink = (address: string): string | null => agent.links.slowness(address);
    this.#agent = agent;
    this.#former = new FormerServers(lan, () => this.server.group.servers);
    this.wan = new Wan({
      ...shared,
      slowLink,
      ways: pools,
      peers: network.encryption.peers,
      random,
      logs,
      lanMembers: () => lan.serverMembers,
      changed: () => this.server.federation.look(true),
      stop: () => agent.stopped(1),
    });
    const server = (this.server = new Server({
      ...shared,
      ...serverSettings(config),
      bootstrap: () => this.forming.firstAtStart(),
      slowLink,
      dispatcher,
      gate,
      remote: () => agent.route,
      // If all servers change their addresses, no leader exists to update the group's configuration.
      address: (id) => this.forming.directory.addressOf(id),
      replicationToken: (to) => this.replicationToken(to),
      member: (id) => this.#serverMember(id),
      others: () => this.forming.peers,
      isStray: (address) => this.forming.strays.isAt(address),
      whyLeaderless: () => this.forming.strays.advice || emptiedAdvice(this.forming.directory.emptied),
    }));
    const forming = (this.forming = new GroupForming({
      ...shared,
      lan,
      server,
      given: bootstrap,
      tagsChanged: () => this.#retag(),
    }));
    this.#reconciler = new MemberReconciler({
      ...shared,
      server,
      members: () => lan.pool.members.map(catalogMember),
      isLeftOut: (id) => server.group.recovery.isDropped(id),
      // A lone server does not poll, so this repeats a rise that has failed.
      passed: () => void (server.alone && forming.directory.led()),
    });
    this.failover = failoverOf({ router: this.wan.router, route: () => agent.route, timers, logger });
    const failed = (error: unknown): void => logger.error("failed to delete a staged backup", { error });
    this.downloads = new SnapshotDownloads({
      server,
      platform,
      timers,
      holdMs: config.performance.rpcHoldTimeoutMs,
      failed,
    });
    const parts = [
      forming,
      forming.strays,
      forming.strays.fence,
      this.#reconciler,
      this.#leaderNews(),
      forming.witness,
      forming.directory,
      this.downloads,
    ];
    for (const part of parts) server.add(part);
    if (bootstrap !== undefined || !config.dev) return;
    const members = (): MemberView[] => lan.serverMembers;
    const configuration = (): Configuration => server.raft.configuration;
    server.add((this.#devVote = new DevVote({ config, configuration, members, tagsChanged: () => this.#retag() })));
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
      ping: (peer) => pingOnce(this.#agent.network.client, peer),
      onChange: (listener) => server.onChange(listener),
      untilChange: (timeoutMs) => server.untilChange(timeoutMs),
    };
  }

  load(): Promise<void> {
    return discardStagedSnapshots(this.#agent.platform.blobs);
  }

  async loadTags(): Promise<Tags> {
    await this.forming.load();
    if (this.#devVote !== null && looksForGroup(this.#agent.config))
      this.#devVote.abstains = this.forming.cluster.value === "";
    return this.#tags;
  }

  async open(): Promise<void> {
    serveForwarded(this.#agent, this.server);
    for (const dispatcher of Object.values(this.#agent.network.behindGateway)) this.downloads.serve(dispatcher);
    await this.server.start();
    await this.wan.start(this.#tags);
  }

  reload(config: AgentConfig): void {
    this.forming.reload(config);
    this.wan.setRemoteDatacenters(config.remoteDatacenters);
    this.server.federation.setKVReplication(config.kvReplication);
  }

  /** Transfers leadership, which avoids an election. */
  async handOver(): Promise<void> {
    const { leading, group } = this.server;
    if (!leading || group.servers.filter(({ id }) => !group.isReadReplica(id)).length < 2) return;
    await this.server.group
      .transfer(null)
      .catch((error: unknown) => this.#logger.warn("failed to transfer leadership", { error }));
    // Pending requests are answered during this pause.
    await this.#agent.timers.sleep(LAST_ANSWERS_MS);
  }

  leave(): Promise<void> {
    const log: ServerOptions["log"] = (level, message, fields) => this.#logger[level](message, fields);
    const { config, lan } = this.#agent;
    const hasDisk = !config.dev || config.dataDir !== "";
    return passOnLastVote({ server: this.server, hasDisk, members: () => lan.serverMembers, log }).catch(
      (error: unknown) => log("warn", "failed to hand the cluster over", { error }),
    );
  }

  close(): void {
    this.server.stop();
  }

  /** The leader updates the catalog. */
  memberChanged(event: MemberEventKind, view: MemberView): void {
    if (this.server.writes.isReadOnly) return;
    this.#former.memberChanged(event, view);
    // A failed member that is reaped is gone for good. Ignore the reaping of a member that had already left, because
    // its name may have been reused by now.
    if (event === "reap" && view.status !== "failed") return;
    const member: PoolMember = event === "reap" ? { ...catalogMember(view), status: "left" } : catalogMember(view);
    if (this.server.leading) this.#reconciler.reconcile(member);
    else if (member.id !== this.#agent.config.nodeId) this.forming.seek();
    if (member.server === null) return;
    this.#devVote?.groupChanged();
    this.forming.directory.memberChanged();
    if (this.server.leading && member.status === "left") this.server.group.left();
  }

  /**
   * Replaces the store with a snapshot, on the leader. Returns what that did to access, or null if there was none to
   * protect. @throws OperationalError if the snapshot is damaged, or this is not a leader that has caught up.
   */
  async restore(
    snapshot: Chunks,
    { token, source }: Origin,
    options: RestoreOptions = {},
  ): Promise<AccessReport | null> {
    const { gate, config, timers, platform } = this.#agent;
    // Until a new leader has applied its log, its store may lack the very access that is to be protected.
    if (!this.server.leading) throw notLeader();
    const rewrite = this.#rewriteFor(token, options);
    if (options.isDryRun === true) return rewrite === undefined ? null : previewAccess(timers, snapshot, rewrite);
    const by = [
      gate.peek(token)?.accessorId ?? "",
      source?.remoteAddress ?? "",
      source?.agentName ?? config.nodeName,
    ] as const;
    const { restores, parts } = this.server;
    await restores.write(snapshot, by, rewrite, {
      memory: platform.host,
      isForced: options.isForced,
    });
    for (const part of parts) part.restoreDone?.();
    // Whoever has the reply must be able to undo the restore, even if this server stops at once.
    await this.server.store.recorder?.saved();
    if (rewrite?.report)
      this.#logger.info("restored a snapshot", {
        access: rewrite.report.Mode,
        tokensAdded: rewrite.report.Added,
        tokensRemoved: rewrite.report.Removed,
        tokensLeftOut: rewrite.report.LeftOut,
      });
    const links = rewrite?.report?.LinksLeftOff?.map(({ Name }) => Name);
    if (links) this.#logger.warn("this cluster does not connect to the snapshot's other datacenters", { links });
    return rewrite?.report ?? null;
  }

  #rewriteFor(owner: string, { mode, undoes }: RestoreOptions): AccessRewrite | undefined {
    const { server, isFromInit } = this;
    const { config, tokens } = this.#agent;
    if (mode === undefined && !(config.acl.enabled && server.state.aclResetIndex() > 0)) return undefined;
    const ownSecrets = [tokens.agent, tokens.dns, this.replicationToken()];
    const { isPrimary } = server.federation;
    const datacenters = this.wan.router.datacenters();
    const request = { mode, undoes, owner, ownSecrets, isPrimary, isFromInit, datacenters };
    return new AccessRewrite(server, request, server.store.stored?.canStage === true);
  }

  /** The accessors of the tokens that `init` and invitations gave to machines and datacenters. */
  tokensOfInit(): Set<string> {
    const all = this.isFromInit ? this.server.state.purposedTokens() : [];
    return new Set(all.flatMap(({ Purpose, AccessorID }) => (Purpose === "lock-out" ? [] : AccessorID)));
  }

  /** The token with which this server reads from a datacenter. A primary sends only a configured one. */
  replicationToken(to: string = this.server.federation.primary.Datacenter): string {
    const { federation } = this.server;
    return this.#agent.tokens.replication || (federation.isPrimary ? "" : federation.storedToken(to));
  }

  /** Called on the leader when a frozen store takes writes again. */
  unfrozen(): void {
    this.#reconciler.led();
  }

  /** The part that tells the operator and the rest of the agent who leads. */
  #leaderNews(): ServerPart {
    const { server } = this;
    const { config, log } = this.#agent;
    const settle = (): void => {
      writeFirstAutopilot(server, config, this.#logger);
      this.#agent.local.serverUp();
    };
    return {
      led() {
        log.info("cluster leadership acquired");
        log.info("New leader elected", { payload: config.nodeName });
        settle();
      },
      lost: () => void (server.writes.isReadOnly || log.warn("cluster leadership lost")),
      leaderChanged: () => {
        const { leader } = server;
        if (leader === null || leader === config.nodeId) return;
        log.info("New leader elected", { payload: server.group.nameOf(leader) || leader });
        this.#agent.local.serverUp();
        this.forming.seek();
      },
      restoreDone: settle,
    };
  }

  get #tags(): Tags {
    const tags = Object.assign(memberTags(this.#agent.config, this.#agent.moreTags), this.#devVote?.tags);
    if (this.#devVote !== null && this.forming.hasBootstrapped) tags[DEV_BOOTSTRAPPED_TAG] = "1";
    if (this.forming.cluster.value !== "") tags[CLUSTER_TAG] = this.forming.cluster.value;
    if (this.forming.groupFormat.own.unheld !== undefined) tags[HOLD_TAG] = "1";
    return tags;
  }

  #retag(): void {
    const tags = this.#tags;
    // This fails only while the agent is stopping.
    Promise.all([this.#agent.lan.pool.setTags(tags), this.wan.setTags(tags)]).catch(() => {});
  }

  /** The pool member for a server of the Raft group. */
  #serverMember(id: string): ServerMember | null {
    const { lan, config } = this.#agent;
    const isOwn = id === lan.pool.self.tags.id;
    const view = isOwn ? lan.pool.self : (serverWithId(lan.serverMembers, id) ?? this.#former.withId(id));
    if (view === null) return null;
    const { name, status, server } = catalogMember(view);
    return {
      name,
      status,
      // Each server reports its own version, because versions differ during an upgrade.
      version: server?.meta["version"] ?? "",
      meta: isOwn ? config.nodeMeta : NO_META,
      readReplica: isReadReplica(view.tags),
      hasAcls: view.tags.acls === "1",
    };
  }
}

// An agent without its HTTP API. It builds its parts, connects them, and starts and stops them in order. The work is
// done in the folders beside this file: see DESIGN.md.
import type { AgentMember } from "../client/types.ts";
import type { AgentConfig } from "../config/config-types.ts";
import { diffReloadable, restartWarning } from "../config/reload.ts";
import { Timers } from "../host/timers.ts";
import type { Platform } from "../platform.ts";
import type { Configuration } from "../raft/types.ts";
import type { QueryOptions } from "../rpc/answer.ts";
import type { Topology } from "../rpc/authority.ts";
import type { DatacenterRouter } from "../rpc/datacenter-router.ts";
import { Gate } from "../rpc/gate.ts";
import type { GatewayDoor } from "../rpc/gateway-door.ts";
import type { PeerClient } from "../rpc/peer-door.ts";
import { RequestLimits } from "../rpc/request-limits.ts";
import { READ_NOW } from "../rpc/request.ts";
import { Route } from "../rpc/route.ts";
import { type Member, poolNodes } from "../server/leader/reconcile.ts";
import type { Server } from "../server/server.ts";
import { discardStaleBackups } from "../server/snapshots/backup.ts";
import type { StateStore } from "../state/store.ts";
import { OperationalError } from "../types/error.ts";
import type { Coordinate, UserMap } from "../types/records.ts";
import { assert } from "../util/assert.ts";
import { Random, seedOf } from "../util/random.ts";
import { TokenResolver } from "./acl/resolver.ts";
import { fetchToken } from "./actions/rights.ts";
import { AgentCertificates } from "./ca/certificates.ts";
import { ClientRole } from "./client-role.ts";
import { AgentDns } from "./dns/agent-dns.ts";
import { Events, USER_EVENT } from "./events.ts";
import type { Encryption } from "./keys/encryption.ts";
import { KEYRING_EVENT } from "./keys/keyring-pool.ts";
import { Keyring } from "./keys/keyring.ts";
import { LocalAgent } from "./local/local-agent.ts";
import { AgentMigration, type MigrationLoader } from "./migration.ts";
import { PeerNetwork } from "./peer-network.ts";
import { LanPools } from "./pool/choose-lan-pool.ts";
import { CoordinateSync } from "./pool/coordinate-sync.ts";
import type { PoolEvent } from "./pool/gossip-pool.ts";
import { forceLeave, joinThrough } from "./pool/join-and-force-leave.ts";
import { serversOf, serverWithId } from "./pool/known-servers.ts";
import { catalogMember, serverTags, shownMember } from "./pool/member-tags.ts";
import type { PoolConstructors } from "./pool/pool-constructors.ts";
import { LAST_ANSWERS_MS, ServerRole } from "./serving/server-role.ts";
import { agentGauges } from "./telemetry/agent-gauges.ts";
import { agentInstruments, type AgentInstruments, reportSlowTurns } from "./telemetry/agent-metrics.ts";
import { type Logger, Logs } from "./telemetry/logs.ts";
import { Metrics } from "./telemetry/metrics.ts";
import { statistics } from "./telemetry/self.ts";
import { Telemetry } from "./telemetry/telemetry.ts";
import { AgentTokens } from "./tokens.ts";
import { ORIGIN, Wan } from "./wan/wan.ts";
import { ConfiguredWatches } from "./watch/watches.ts";

/** The options of `createAgent`. */
export interface AgentOptions {
  config: AgentConfig;
  platform: Platform;
  /**
   * The servers of a new group, including this one. Every server must get the same list. By default the agent's
   * configuration decides.
   */
  bootstrap?: Configuration;
  /** Called when the agent has stopped by itself. The process should exit with `exitCode`. */
  stopped(exitCode: number): void;
  /** Reads the intro token. A runtime sets it if it has added the settings from auto_config to `config`. */
  introToken?(): string;
  /** Set by a runtime that can migrate from Consul. */
  migration?: MigrationLoader | undefined;
  /** Makes a `-dev` agent serve this store, for `backup open`. It takes no writes, and nothing expires. */
  backupStore?: StateStore | undefined;
}

/** One agent. */
export class Agent implements Topology {
  readonly config: AgentConfig;
  /** The configuration as it was last reloaded. Only its reloadable settings are in effect. */
  reloaded: AgentConfig;
  readonly platform: Platform;
  readonly timers: Timers;
  readonly logs: Logs;
  readonly log: Logger;
  readonly metrics: Metrics;
  readonly random: Random;
  readonly tokens: AgentTokens;
  /** Null while ACLs are off. */
  readonly resolver: TokenResolver | null;
  readonly gate: Gate;
  readonly route: Route;
  readonly migration: AgentMigration;
  readonly keyring: Keyring;
  readonly certificates: AgentCertificates;
  readonly local: LocalAgent;
  readonly events: Events = new Events();
  readonly lan: LanPools;
  /** Null on a client agent. */
  readonly wan: Wan | null;
  /** The read options of a query that sets none. */
  readonly defaultQuery: QueryOptions;
  readonly #role: ServerRole | ClientRole;
  readonly #network: PeerNetwork;
  readonly #dns: AgentDns;
  readonly #instruments: AgentInstruments;
  readonly #telemetry: Telemetry;
  readonly #watches: ConfiguredWatches;
  readonly #coordinate: CoordinateSync;
  readonly #stopped: (exitCode: number) => void;
  readonly sleeps = (datacenter: string): boolean => this.wan?.sleeps(datacenter) ?? this.lan.gossip === null;

  constructor(
    { config, platform, bootstrap, stopped, introToken, migration }: AgentOptions,
    ways: PoolConstructors | null,
  ) {
    const { telemetry, nodeName, timings, defaultQueryTimeMs: waitMs } = config;
    this.config = this.reloaded = config;
    this.platform = platform;
    this.#stopped = stopped;
    this.timers = new Timers(platform);
    this.logs = new Logs(platform);
    this.log = this.logs.logger("agent");
    this.random = new Random(seedOf(platform.random(4)));
    this.tokens = new AgentTokens(config.acl, platform.blobs, this.log);
    const { timers, logs, log: logger, random, tokens } = this;
    this.metrics = new Metrics({ platform, timers, telemetry, hostname: platform.host?.hostname ?? "" });
    this.#instruments = agentInstruments(this.metrics, config.server);
    reportSlowTurns(timers, this.metrics, logger);
    this.defaultQuery = { ...READ_NOW, waitMs };
    this.resolver = config.acl.enabled ? new TokenResolver(this, (...asked) => fetchToken(this.route, ...asked)) : null;
    this.gate = new Gate(this.resolver);
    this.#network = new PeerNetwork({ config, platform, timers, logger, answerGossip: this.#answerGossip.bind(this) });
    this.lan = this.#makePools(ways);
    this.wan = config.server ? this.#makeWan(ways) : null;
    this.#role = this.wan === null ? this.#makeClientRole() : this.#makeServerRole(this.wan.router, bootstrap);
    if (config.server) this.resolver?.useServer(this.server, () => this.local.serverUp());
    this.migration = new AgentMigration(this, migration);
    this.route = this.#makeRoute();
    this.#network.serveRequests(this);
    const { route, encryption } = this;
    const pools = { lan: this.lan.pool, wan: this.wan?.pool ?? null };
    this.keyring = new Keyring({ config, platform, timers, random, route, encryption, ...pools });
    this.certificates = new AgentCertificates(this, this.#network, introToken);
    this.#dns = new AgentDns(this);
    this.metrics.gauges(agentGauges(this));
    this.#telemetry = new Telemetry(this);
    const syncing = { timers, random, route, tokens, clusterSize: () => this.lan.pool.members.length };
    this.local = new LocalAgent({
      ...syncing,
      gate: this.gate,
      config,
      platform,
      logs,
      failed: (error) => this.#failed(error),
    });
    this.#coordinate = new CoordinateSync({ ...syncing, logger, nodeName, timings, coordinate: () => this.coordinate });
    this.#watches = new ConfiguredWatches({ platform, timers, logger, source: { route, tokens, waitMs } });
  }

  #makeRoute(): Route {
    const { config, platform, timers, gate } = this;
    return new Route({
      nodeName: this.config.nodeName,
      server: this.#serverRole?.server ?? null,
      upstream: this.#role.upstream,
      topology: this,
      router: this.wan?.router ?? null,
      client: this.#network.client,
      gate,
      limits: new RequestLimits(config, () => platform.now(), this.log.warn, this.#instruments.limitExceeded),
      agent: this,
      timers,
      now: () => platform.now(),
      requests: this.#instruments.requests,
      callFailed: ({ address }) => this.#instruments.callFailed(address),
      holdMs: config.performance.rpcHoldTimeoutMs,
      front: this.migration.isSupported ? this.migration : undefined,
    });
  }

  #makeClientRole(): ClientRole {
    const { config, platform, timers, random, log, lan } = this;
    const serverFound = (): void => this.local.serverUp();
    return new ClientRole({ config, platform, timers, random, log, lan, client: this.#network.client, serverFound });
  }

  #makePools(ways: PoolConstructors | null): LanPools {
    return new LanPools({
      agent: this,
      ways,
      client: this.#network.client,
      listener: {
        member: (event, member) => {
          this.#role.memberChanged(event, member);
          if (serverTags(member) === null) return;
          this.wan?.lanChanged();
          if (member.status === "alive" && member.tags.acls === "0") this.resolver?.warnings.inactive("");
        },
        userEvent: (event) => this.#userEvent(event),
        nameLost: () => this.#stopped(1),
        joinExhausted: () => this.#stopped(1),
        failed: (error) => this.#failed(error),
      },
      attached: () => this.#clientRole?.attached(),
      nodes: () => (this.server.leading ? poolNodes(this.datacenter, this.server.state) : null),
    });
  }

  #makeWan(ways: PoolConstructors | null): Wan {
    const { config, platform, timers, random, logs, metrics } = this;
    return new Wan({
      ways,
      config,
      platform,
      peers: this.encryption.peers,
      client: this.#network.client,
      timers,
      random,
      logs,
      meter: metrics,
      lanMembers: () => this.lan.pool.members,
      changed: () => this.#serverRole?.server.federation.look(true),
      stop: () => this.#stopped(1),
      failed: (error) => this.#failed(error),
    });
  }

  #makeServerRole(router: DatacenterRouter, bootstrap: Configuration | undefined): ServerRole {
    const { config, platform, timers, metrics, logs } = this;
    return new ServerRole({
      config,
      platform,
      timers,
      router,
      bootstrap,
      client: this.#network.client,
      door: this.#network.door,
      gate: this.gate,
      tokens: this.tokens,
      metrics,
      logs,
      route: () => this.route,
      self: () => this.self,
      members: () => this.#members,
      serverMember: (id) => serverWithId(this.lan.pool.members, id),
      servers: () => serversOf(this.lan.pool.members, this.datacenter).filter(({ id }) => id !== this.config.nodeId),
      seek: (addresses) => this.lan.seek(addresses),
      // This fails only while the agent is stopping.
      tagsChanged: (tags) => void Promise.all([this.lan.pool.setTags(tags), this.wan?.setTags(tags)]).catch(() => {}),
      leaderFound: () => this.local.serverUp(),
      failed: (error) => this.#failed(error),
    });
  }

  /** @throws AssertionError on a client agent. Check `config.server` first. */
  get serverRole(): ServerRole {
    assert(this.#role instanceof ServerRole, "a client agent has no server");
    return this.#role;
  }

  /** @throws AssertionError on a client agent. */
  get server(): Server {
    return this.serverRole.server;
  }

  get #serverRole(): ServerRole | null {
    return this.#role instanceof ServerRole ? this.#role : null;
  }

  get #clientRole(): ClientRole | null {
    return this.#role instanceof ClientRole ? this.#role : null;
  }

  get encryption(): Encryption {
    return this.#network.encryption;
  }

  get peerClient(): PeerClient {
    return this.#network.client;
  }

  get memberClient(): PeerClient {
    return this.#network.memberClient;
  }

  get gateway(): GatewayDoor {
    return this.#network.gateway;
  }

  get datacenter(): string {
    return this.config.datacenter;
  }

  datacenters(): string[] {
    return this.wan?.router.datacenters() ?? [this.datacenter];
  }

  /** Loads the stored data and joins the datacenter. @throws OperationalError if the data is unusable. */
  async start(): Promise<void> {
    await this.#telemetry.load();
    await discardStaleBackups(this.platform.blobs);
    await this.tokens.start();
    await this.encryption.start();
    if (this.config.tls.enrols) await this.certificates.load();
    // The pool starts first, because a new leader asks it for the members at once.
    await this.lan.pool.start(await this.#role.loadTags());
    await this.#role.start();
    this.migration.start();
    this.certificates.start();
    await this.wan?.start(this.#serverRole?.tags);
    await this.local.start();
    this.events.start(this.config.nodeName, this.local.state.services);
    this.#telemetry.start();
    this.#watches.set(this.config.watches);
    if (!this.config.disableCoordinates) this.#coordinate.start();
  }

  /** Starts only the parts that answer reads: see `AgentOptions.backupStore`. */
  async startReadOnly(store: StateStore): Promise<void> {
    await this.lan.pool.start(await this.#role.loadTags());
    await this.server.startReadOnly(store);
  }

  /** Answers one DNS message. */
  dns(packet: Uint8Array, transport: "udp" | "tcp", from: string): Uint8Array | null | Promise<Uint8Array | null> {
    return this.#dns.handle(packet, transport, from);
  }

  /** Answers a call from another agent. `from` is its IP address. Errors become replies, so it never rejects. */
  peer(path: string, bytes: Uint8Array, from: string): Promise<Uint8Array> {
    return this.certificates.answer(path, bytes, from) ?? this.encryption.peer(path, bytes, from);
  }

  /** Reloads the configuration files. The runtime sets it. @throws OperationalError if they are invalid. */
  onReload: () => void = () => {
    throw new OperationalError("unsupported", "This agent was configured by a program and has no files to reload");
  };

  /** Applies the reloadable settings. @throws OperationalError if they are invalid, without changing anything. */
  reload(config: AgentConfig): void {
    const useBackupKeys = this.#serverRole?.continuousBackup?.prepareReload();
    this.local.reload(config);
    useBackupKeys?.();
    this.reloaded = config;
    const warning = restartWarning(diffReloadable(this.config, config));
    if (warning !== null) this.log.warn(warning);
    this.tokens.reload(config.acl.tokens);
    this.#network.reload(config);
    this.wan?.setRemoteDatacenters(config.remoteDatacenters);
    this.#serverRole?.server.federation.setKVReplication(config.kvReplication);
    this.route.limits.reload(config);
    this.#dns.reload(config);
    this.#telemetry.reload(config.telemetry);
    this.#watches.set(config.watches);
  }

  /** Prepares a server to stop: transfers leadership, finishes forwarded writes and refuses further requests. */
  async handOver(): Promise<void> {
    await this.#serverRole?.handOver();
    await this.#network.drain.start();
  }

  /** Leaves the datacenter: transfers leadership and waits until the pools have been told. */
  async leave(): Promise<void> {
    this.log.info("leaving the datacenter");
    await this.local.leave();
    await this.handOver();
    await Promise.all([this.lan.pool.leave(), this.wan?.leave()]);
    const drainMs = this.config.server ? this.config.performance.leaveDrainTimeMs : 0;
    if (drainMs > 0) await new Promise<void>((resolve) => void this.timers.after(drainMs, resolve));
  }

  /** Leaves, and stops the agent a moment later, so that the request to leave still gets its reply. */
  async leaveAndStop(): Promise<void> {
    const stop = (code: number) => (): void => void this.timers.after(LAST_ANSWERS_MS, () => this.#stopped(code));
    await this.leave().then(stop(0), stop(1));
  }

  /** Joins a pool through the agent at an address. @throws OperationalError with the reason if that fails. */
  join(address: string, wan: boolean): Promise<void> {
    return joinThrough(address, wan ? this.wan : this.lan.pool);
  }

  /** Marks a failed member as left, in both pools or only the WAN pool. @throws OperationalError if it is unknown. */
  forceLeave(node: string, prune: boolean, wan: boolean): Promise<void> {
    return forceLeave(node, prune, wan ? null : this.lan.pool, this.wan, this.datacenter);
  }

  /** The members of the LAN pool or the WAN pool. A client agent knows no WAN members. */
  members(wan: boolean): AgentMember[] {
    return wan ? (this.wan?.members ?? []) : this.lan.pool.members.map(shownMember);
  }

  /** This agent's network coordinate. */
  get coordinate(): Coordinate {
    return (this.lan.pool.coordinate as Coordinate | null) ?? ORIGIN;
  }

  statistics(): UserMap<UserMap> {
    const { checks, services } = this.local.state;
    const memory = this.platform.host?.memory() ?? { rss: 0, heapUsed: 0 };
    return statistics(this.config, this.#serverRole?.server ?? null, {
      now: this.platform.now(),
      services: services.size,
      checks: checks.size,
      ttls: [...checks.values()].filter(({ spec }) => spec?.kind === "ttl").length,
      pool: this.lan.pool.statistics(this.encryption.enabled),
      knownServers: this.#clientRole?.upstream.peers.length ?? 0,
      wanPool: this.wan?.statistics(this.encryption.enabled) ?? null,
      datacenters: this.datacenters().length,
      heapUsed: memory.heapUsed,
      rss: memory.rss,
      runtime: this.platform.host?.runtime?.() ?? {},
    });
  }

  /** Called when the platform's timer fires. */
  wake(): void {
    const due = this.timers.next;
    // A timer can fire early.
    if (due !== null) {
      const lateMs = Math.max(0, this.platform.now() - due);
      this.#instruments.loopDelay.add(lateMs);
      this.lan.pool.loopDelay(lateMs);
      this.wan?.loopDelay(lateMs);
    }
    this.timers.wake();
  }

  /** Stops everything at once. Acknowledged writes are durable. */
  async stop(): Promise<void> {
    const pushed = this.#telemetry.stop();
    this.#watches.stop();
    this.#coordinate.stop();
    this.certificates.stop();
    this.#clientRole?.stop();
    this.migration.stop();
    this.route.stop();
    await Promise.all([this.lan.pool.stop(), this.wan?.stop()]);
    await this.local.stop();
    this.#serverRole?.stop();
    await Promise.all([this.platform.log.close(), pushed]);
  }

  /** This agent as the LAN pool sees it. */
  get self(): Member {
    return catalogMember(this.lan.pool.self);
  }

  get #members(): Member[] {
    return this.lan.pool.members.map(catalogMember);
  }

  #answerGossip(path: string, bytes: Uint8Array, from: string, isSealed: boolean): Promise<Uint8Array> | null {
    const answer = this.keyring.answer(path, bytes, isSealed);
    if (answer !== null) return answer;
    if (path === this.lan.gossip?.path) return this.lan.gossip.handle(from, bytes);
    return path === this.wan?.path ? this.wan.handle(from, bytes) : null;
  }

  #userEvent({ name, time, payload }: PoolEvent): void {
    if (name === KEYRING_EVENT) this.keyring.heard(payload);
    if (name === USER_EVENT && !this.events.receive(payload, time))
      this.log.warn("an event cannot be read: an agent of another version sent it");
  }

  #failed(error: unknown): void {
    this.log.error("server stopped: it cannot continue safely", { error });
    this.#stopped(1);
  }
}

// An agent without its HTTP API. It builds its parts, and starts and stops them in order. See DESIGN.md.
import type { AgentMember } from "../client/types.ts";
import type { AgentConfig } from "../config/config-types.ts";
import { diffReloadable, pendingProtections, protectionFault, restartWarning } from "../config/reload.ts";
import { WorkQueue } from "../host/work-queue.ts";
import { Timers } from "../host/timers.ts";
import type { Platform } from "../platform.ts";
import type { QueryOptions } from "../rpc/answer.ts";
import type { Topology } from "../rpc/route/route-dependencies.ts";
import { Gate } from "../rpc/acl-gate.ts";
import { RequestLimits } from "../rpc/rate-limits.ts";
import { type AnyEndpoint, READ_NOW } from "../rpc/request.ts";
import { Route } from "../rpc/route/route.ts";
import type { Server } from "../server/server.ts";
import type { StateStore } from "../state/store.ts";
import { OperationalError } from "../types/error.ts";
import { assert } from "../util/assert.ts";
import { Random, seedOf } from "../util/random.ts";
import { TokenResolver } from "./acl/resolver.ts";
import { fetchToken } from "./acl/token-calls.ts";
import type { CoreOptions } from "./agent-options.ts";
import { AgentDns } from "./dns/agent-dns.ts";
import { Events } from "./recent-user-events.ts";
import type { Encryption } from "./keys/encryption.ts";
import { Keyring } from "./keys/keyring.ts";
import { LinkReport } from "./link-report.ts";
import { LocalAgent } from "./local/local-agent.ts";
import type { Part } from "./agent-part.ts";
import { PeerNetwork } from "./peer-network.ts";
import { answerGossip, joinedPools } from "./pool-events.ts";
import type { LanPools } from "./pool/choose-lan-pool.ts";
import { CoordinateSync } from "./pool/coordinate-sync.ts";
import { forceLeave, joinThrough } from "./pool/join-and-force-leave.ts";
import { shownMember } from "./pool/member-tags.ts";
import type { PoolConstructors } from "./pool/pool-constructors.ts";
import { LAST_ANSWERS_MS, type AgentRole } from "./role.ts";
import type { ServerRole } from "./serving/server-role.ts";
import { agentGauges } from "./telemetry/agent-gauges.ts";
import { agentInstruments, type AgentInstruments, reportSlowTurns, STALL_MS } from "./telemetry/agent-metrics.ts";
import { ShedReport } from "./telemetry/shed-report.ts";
import { type Logger, Logs } from "./telemetry/logger.ts";
import { Metrics } from "./telemetry/metrics.ts";
import { Telemetry } from "./telemetry/telemetry.ts";
import { AgentTokens } from "./agent-tokens.ts";
import type { Wan } from "./wan/wan.ts";

/** One agent. */
export class Agent implements Topology {
  readonly config: AgentConfig;
  /** The configuration as it was last reloaded. Only its reloadable settings are in effect. */
  reloaded: AgentConfig;
  readonly platform: Platform;
  /** When this run began, in epoch milliseconds. */
  readonly startedWallMs: number;
  readonly timers: Timers;
  readonly logs: Logs;
  readonly log: Logger;
  readonly metrics: Metrics;
  readonly random: Random;
  readonly tokens: AgentTokens;
  /** Null while ACLs are off. */
  readonly resolver: TokenResolver | null;
  readonly gate: Gate;
  readonly network: PeerNetwork;
  readonly lan: LanPools;
  /** A server answers the LAN pool through this. When a fleet starts, every agent asks it for the whole pool. */
  readonly gossipCalls: WorkQueue;
  readonly role: AgentRole;
  readonly route: Route;
  readonly shed: ShedReport;
  readonly keyring: Keyring;
  readonly dns: AgentDns;
  readonly local: LocalAgent;
  readonly events: Events;
  /** What other agents may call on a server, by name. It is filled before the start. */
  readonly endpoints: Map<string, AnyEndpoint> = new Map();
  /** Member tags beside the configured ones. Features add them before the start. */
  readonly moreTags: Map<string, string> = new Map();
  /**
   * A lean agent, such as a Worker's, starts without its rarely used routes and endpoints. This loads them, and is null
   * once they are there.
   */
  loadRest: (() => Promise<void>) | null = null;
  /** The read options of a query that sets none. */
  readonly defaultQuery: QueryOptions;
  /** If a feature sets this before the start, a `-dev` agent serves it. It takes no writes, and nothing expires. */
  readOnlyStore: StateStore | null = null;
  /** It has begun to hand over or leave, so it reports that it is not ready. */
  isStopping = false;
  /** Once it is stopping, it still serves until this time, to honour the configured shutdown delay. */
  #servesUntilMs = -Infinity;
  /** It has promised apps not to leave before this time, so that they can move their registrations. */
  staysUntilMs: number = -Infinity;
  /** Called when the agent has stopped by itself. The process should exit with `exitCode`. */
  readonly stopped: (exitCode: number) => void;
  readonly sleeps = (datacenter: string): boolean => this.wan?.sleeps(datacenter) ?? this.lan.gossip === null;
  readonly #parts: Part[];
  readonly instruments: AgentInstruments;
  readonly links: LinkReport;

  /** A part that gets `this` may use only the fields that are set above it, until the constructor has ended. */
  constructor(options: CoreOptions, pools: PoolConstructors | null, roleOf: (agent: Agent) => AgentRole) {
    const { config, platform } = options;
    const { telemetry, nodeName, timings, defaultQueryTimeMs: waitMs } = config;
    const now = (): number => platform.now();
    this.config = this.reloaded = config;
    this.platform = platform;
    this.startedWallMs = platform.wall();
    this.stopped = options.stopped;
    this.events = new Events(platform.tables?.table("events"));
    const timers = (this.timers = new Timers(platform));
    const logs = (this.logs = new Logs(platform));
    logs.setLevel(config.logLevel);
    const logger = (this.log = logs.logger("agent"));
    const random = (this.random = new Random(seedOf(platform.random(4))));
    const tokens = (this.tokens = new AgentTokens(config.acl, platform.blobs, logger));
    this.metrics = new Metrics({ platform, timers, telemetry, hostname: platform.host?.hostname ?? "" });
    const instruments = (this.instruments = agentInstruments(this.metrics, config.server));
    reportSlowTurns(timers, this.metrics, logger);
    this.defaultQuery = { ...READ_NOW, waitMs };
    this.resolver = config.acl.enabled ? new TokenResolver(this, (...asked) => fetchToken(this.route, ...asked)) : null;
    const gate = (this.gate = new Gate(this.resolver));
    const shared = { config, platform, timers, logs, logger, random, tokens, gate, nodeName };
    this.network = new PeerNetwork({ ...shared, answerGossip: (...call) => answerGossip(this, ...call) });
    this.gossipCalls = new WorkQueue(timers);
    this.lan = joinedPools(this, pools);
    const { server, wan, upstream } = (this.role = roleOf(this));
    if (server !== null) this.resolver?.useServer(server, () => this.local.serverUp());
    const route = (this.route = new Route({
      ...shared,
      server,
      upstream,
      topology: this,
      agent: this,
      router: wan?.router ?? null,
      client: this.network.client,
      limits: new RequestLimits(config, now, logger.warn, instruments.limitExceeded),
      now,
      requests: instruments.requests,
      callFailed: ({ address }) => instruments.callFailed(address),
      holdMs: config.performance.rpcHoldTimeoutMs,
    }));
    this.shed = new ShedReport(timers, this.metrics, logger);
    route.admission.onShed = (reason) => this.shed.add(reason);
    const { pool: lan } = this.lan;
    this.keyring = new Keyring({ ...shared, route, encryption: this.encryption, lan, wan: wan?.pool ?? null });
    this.dns = new AgentDns(this);
    this.metrics.gauges(agentGauges(this));
    this.links = new LinkReport(this);
    const syncing = { ...shared, route, clusterSize: () => this.lan.size };
    this.local = new LocalAgent({ ...syncing, server, failed: (error) => this.failed(error) });
    this.#parts = [new Telemetry(this), this.network, this.role, route, this.dns];
    if (!config.disableCoordinates)
      this.add(new CoordinateSync({ ...syncing, timings, coordinate: () => this.lan.coordinate }));
  }

  /** Adds a part, before the agent starts. */
  add(part: Part): void {
    this.#parts.push(part);
  }

  /** Tells the parts. */
  serversChanged(): void {
    for (const part of this.#parts) part.serversChanged?.();
  }

  /** @throws AssertionError on a client agent. Check `config.server` first. */
  get serverRole(): ServerRole {
    assert(this.role.server !== null, "a client agent has no server");
    return this.role as ServerRole;
  }

  /** @throws AssertionError on a client agent. */
  get server(): Server {
    return this.serverRole.server;
  }

  /** Null on a client agent. */
  get wan(): Wan | null {
    return this.role.wan;
  }

  get encryption(): Encryption {
    return this.network.encryption;
  }

  get datacenter(): string {
    return this.config.datacenter;
  }

  datacenters(): string[] {
    return this.wan?.router.datacenters() ?? [this.datacenter];
  }

  /** The members of the LAN pool or the WAN pool. A client agent knows no WAN members. */
  members(wan: boolean): AgentMember[] {
    return wan ? (this.wan?.members ?? []) : this.lan.pool.members.map(shownMember);
  }

  /** Joins a pool through the agent at an address. @throws OperationalError with the reason if that fails. */
  join(address: string, wan: boolean): Promise<void> {
    return joinThrough(address, wan ? this.wan : this.lan.pool);
  }

  /** Marks a failed member as left, in both pools or only the WAN pool. @throws OperationalError if it is unknown. */
  forceLeave(node: string, prune: boolean, wan: boolean): Promise<void> {
    return forceLeave(node, prune, wan ? null : this.lan.pool, this.wan, this.datacenter);
  }

  /** Loads the stored data and joins the datacenter. @throws OperationalError if the data is unusable. */
  async start(): Promise<void> {
    if (this.readOnlyStore !== null) {
      await this.lan.pool.start(await this.role.loadTags());
      return this.server.startReadOnly(this.readOnlyStore);
    }
    await this.tokens.start();
    for (const part of this.#parts) await part.load?.();
    // The pool starts first, because a new leader asks it for the members at once.
    await this.lan.pool.start(await this.role.loadTags());
    await this.role.open();
    await this.local.start();
    this.events.start(this.config.nodeName, this.local.loadedServices);
    for (const part of this.#parts) part.start?.();
  }

  /**
   * Reloads the configuration files. The runtime sets it. So do programs with their own platform.
   * @throws OperationalError if the files are invalid.
   */
  onReload: () => void = () => {
    throw new OperationalError("unsupported", "This agent was configured by a program and has no files to reload");
  };

  /** Applies the reloadable settings. @throws OperationalError if they are invalid, without changing anything. */
  reload(config: AgentConfig): void {
    const prepared = this.#parts.map((part) => part.prepareReload?.(config));
    this.local.reload(config);
    for (const apply of prepared) apply?.();
    this.reloaded = config;
    this.logs.setLevel(config.logLevel);
    const warning = restartWarning(diffReloadable(this.config, config));
    if (warning !== null) this.log.warn(warning);
    this.tokens.reload(config.acl.tokens);
    for (const part of this.#parts) part.reload?.(config);
    const fault = protectionFault(this.pendingProtections);
    if (fault !== null) this.log.error("Reloading the configuration failed", { error: fault });
  }

  /** The protections that the last reload found changed. They keep their old values until a restart. */
  get pendingProtections(): string[] {
    return pendingProtections(this.config, this.reloaded, this.encryption.enabled);
  }

  /** Fails the readiness probe from now on. Returns until when the agent must still serve. */
  #beginStop(): number {
    if (!this.isStopping) this.#servesUntilMs = this.timers.now + this.config.performance.shutdownDelayMs;
    this.isStopping = true;
    return this.#servesUntilMs;
  }

  /** Prepares to stop. Features go first, then the role gives up its lead, and then the network drains. */
  async handOver(): Promise<void> {
    const delayMs = this.#beginStop() - this.timers.now;
    if (delayMs > 0) await this.timers.sleep(delayMs);
    for (const part of this.#parts.toReversed()) await part.handOver?.();
  }

  /** Leaves the datacenter: transfers leadership and waits until the pools have been told. */
  async leave(): Promise<void> {
    const delayMs = Math.max(this.#beginStop(), this.staysUntilMs) - this.timers.now;
    this.log.info("leaving the datacenter");
    if (delayMs > 0) await this.timers.sleep(delayMs);
    await this.local.leave();
    await this.handOver();
    await this.role.leave?.();
    await Promise.all([this.lan.pool.leave(), this.wan?.leave()]);
    const drainMs = this.config.server ? this.config.performance.leaveDrainTimeMs : 0;
    if (drainMs > 0) await this.timers.sleep(drainMs);
  }

  /** Leaves, and stops the agent a moment later, so that the request to leave still gets its reply. */
  async leaveAndStop(): Promise<void> {
    const stop = (code: number) => (): void => void this.timers.after(LAST_ANSWERS_MS, () => this.stopped(code));
    await this.leave().then(stop(0), stop(1));
  }

  /** Answers a server's blocking queries, as Consul does. Call it just before the listeners close. */
  async answerWaiting(): Promise<void> {
    const { server } = this.role;
    if (server === null || server.blocked === 0) return;
    this.route.isEnding = true;
    server.releaseQueries();
    // Encoding many replies takes long, and must not use up the time for sending them.
    await this.timers.sleep(0);
    await this.timers.sleep(LAST_ANSWERS_MS);
  }

  /** Called when the platform's timer fires. */
  wake(): void {
    const { lateMs } = this.timers;
    if (lateMs !== null) {
      this.instruments.loopDelay.add(lateMs);
      if (lateMs >= STALL_MS) this.instruments.stalls.add(this.platform.now(), lateMs);
      this.lan.pool.loopDelay(lateMs);
      this.wan?.loopDelay(lateMs);
    }
    this.timers.wake();
  }

  /** Stops everything at once. Acknowledged writes are durable. */
  async stop(): Promise<void> {
    const stopping = this.#parts.map((part) => part.stop?.());
    await Promise.all([this.lan.pool.stop(), this.wan?.stop()]);
    await this.local.stop();
    this.role.close?.();
    await Promise.all([this.platform.log.close(), ...stopping]);
  }

  /** A part cannot go on safely, so the agent stops. */
  failed(error: unknown): void {
    this.log.error("server stopped: it cannot continue safely", { error });
    this.stopped(1);
  }
}

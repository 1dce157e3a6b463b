// An agent without its HTTP face: configuration, platform and timers, the pool of agents, the server if it is one, and the
// one door of requests. `src/index.ts` puts the API on top and gives the whole to a runtime.
import type { AgentMember } from "../client/types.ts";
import type { AgentConfig } from "../config/config-types.ts";
import { diffReloadable, restartWarning } from "../config/reload.ts";
import { Timers } from "../host/timers.ts";
import type { MemberEventKind, MemberView } from "../gossip/types.ts";
import type { Platform } from "../platform.ts";
import type { Configuration } from "../raft/types.ts";
import type { QueryOptions, Topology, Upstream } from "../rpc/authority.ts";
import { FORWARD_PATH, PING_PATH } from "../rpc/call.ts";
import { GatewayDoor } from "../rpc/gateway-door.ts";
import { type Peer, PeerClient, PeerDoor, type PeerIdentity } from "../rpc/peer-door.ts";
import { RequestIds, RequestOutcomes } from "../rpc/request-ids.ts";
import { Route } from "../rpc/route.ts";
import { ServerList } from "../rpc/server-list.ts";
import { OperationalError } from "../types/error.ts";
import type { Coordinate, UserMap } from "../types/records.ts";
import { discardStaleBackups } from "../server/snapshots/backup.ts";
import { type Member, poolNodes } from "../server/leader/reconcile.ts";
import type { Server } from "../server/server.ts";
import { assert } from "../util/assert.ts";
import { Random, seedOf } from "../util/random.ts";
import { type AgentInstruments, agentInstruments } from "./telemetry/agent-metrics.ts";
import { agentGauges } from "./telemetry/agent-gauges.ts";
import { BACKUP_PATHS, type Backups, makeBackups } from "./serving/backups.ts";
import { ClientCluster } from "./pool/client-cluster-id.ts";
import { CoordinateSync } from "./pool/coordinate-sync.ts";
import { Encryption } from "./keys/encryption.ts";
import { DnsTiming } from "./dns/dns-timing.ts";
import { Metrics } from "./telemetry/metrics.ts";
import { ConfiguredWatches } from "./watch/watches.ts";
import { DATACENTER_CALL_PATHS, DatacenterCalls } from "./serving/datacenter-calls.ts";
import { encodeEvent, Events } from "./events.ts";
import { DnsService } from "../dns/service.ts";
import { dnsConfig, dnsQueryOptions } from "./dns/dns-settings.ts";
import { dnsSource } from "./dns/dns-source.ts";
import { gatewayPeers } from "./wan/gateway-tokens.ts";
import { Keyring, KEYRING_PATHS } from "./keys/keyring.ts";
import { KEYRING_EVENT } from "./keys/keyring-pool.ts";
import { LanPools } from "./pool/choose-lan-pool.ts";
import { LocalAgent } from "./local/local-agent.ts";
import { serversOf, serverWithId } from "./pool/known-servers.ts";
import { type Logger, Logs } from "./telemetry/logs.ts";
import { catalogMember, serverTags, shownMember } from "./pool/member-tags.ts";
import type { PoolEvent } from "./pool/gossip-pool.ts";
import type { PoolConstructors } from "./pool/pool-constructors.ts";
import { forceLeave, joinThrough } from "./pool/join-and-force-leave.ts";
import {
  LAST_ANSWERS_MS,
  RESTORE_PATH,
  serverAddress,
  ServerRole,
  type ServerRoleOptions,
} from "./serving/server-role.ts";
import { describeAgent, statistics } from "./telemetry/self.ts";
import { ORIGIN, Wan } from "./wan/wan.ts";

/** What an agent is made with. */
export interface AgentOptions {
  config: AgentConfig;
  platform: Platform;
  /** The servers of a new group, this one among them and the same on each; absent: what the configuration says. */
  bootstrap?: Configuration;
  /** The agent has stopped by itself and cannot go on: the process should end with `exitCode`. */
  stopped(exitCode: number): void;
}

const RESTORE_TIMEOUT_MS = 10 * 60_000;
/** The pool's name for all events of users: their own is in what it carries. */
const EVENT_NAME = "consul:event";
const PING_TIMEOUT_MS = 1000;

/** One agent. */
export class Agent implements Topology {
  readonly config: AgentConfig;
  readonly platform: Platform;
  readonly timers: Timers;
  readonly logs: Logs;
  readonly log: Logger;
  readonly metrics: Metrics;
  readonly route: Route;
  readonly backups: Backups;
  readonly calls: DatacenterCalls;
  readonly keyring: Keyring;
  /** How datacenters come in that know this one by one address alone. */
  readonly gateway: GatewayDoor;
  /** The options of a query that sets none. */
  readonly defaultQuery: QueryOptions;
  readonly local: LocalAgent;
  readonly random: Random;
  readonly events: Events = new Events();
  /** All calls between agents go through it, both ways. */
  readonly encryption: Encryption;
  readonly #serverPart: ServerRole | null;
  /** The servers that a client knows. */
  readonly #servers: ServerList | null;
  /** Null for a server. */
  readonly #cluster: ClientCluster | null;
  readonly lan: LanPools;
  /** What a server has of other datacenters. */
  readonly #wan: Wan | null;
  readonly #door: PeerDoor;
  readonly #stopped: (exitCode: number) => void;
  readonly #dns: DnsService;
  /** The configuration as it was read last: of what a reload may change it is what counts. */
  #reloaded: AgentConfig;
  /** How DNS reads. */
  #dnsQuery: QueryOptions;
  readonly #dnsTiming: DnsTiming;
  readonly #instruments: AgentInstruments;
  readonly #watches: ConfiguredWatches;
  readonly #coordinate: CoordinateSync;
  readonly sleeps = (datacenter: string): boolean => this.#wan?.sleeps(datacenter) ?? this.lan.gossip === null;

  constructor({ config, platform, bootstrap, stopped }: AgentOptions, ways: PoolConstructors | null) {
    this.config = config;
    this.#reloaded = config;
    this.platform = platform;
    this.#stopped = stopped;
    this.timers = new Timers(platform);
    this.logs = new Logs(platform);
    this.log = this.logs.logger("agent");
    this.random = new Random(seedOf(platform.random(4)));
    const { telemetry, nodeId: id, datacenter } = config;
    this.metrics = new Metrics({ platform, timers: this.timers, telemetry, hostname: platform.host?.hostname ?? "" });
    this.#instruments = agentInstruments(this.metrics);
    this.defaultQuery = { consistency: "default", index: 0, waitMs: config.defaultQueryTimeMs };
    const address = config.server ? serverAddress(config) : "";
    const identity: PeerIdentity = { id, datacenter, address };
    this.encryption = new Encryption({
      config,
      platform,
      logger: this.log,
      handle: (path, bytes, from, isSealed) => {
        const answer = this.keyring.answer(path, bytes, isSealed);
        if (answer !== null) return answer;
        if (path === this.lan.gossip?.path) return this.lan.gossip.handle(from, bytes);
        if (path === this.#wan?.path) return this.#wan.handle(from, bytes);
        return this.#door.handle(path, bytes, from);
      },
    });
    const peers = gatewayPeers({
      others: this.encryption.peers,
      platform,
      timers: this.timers,
      config,
      remoteDatacenters: () => this.#reloaded.remoteDatacenters,
    });
    const client = new PeerClient(identity, peers, new RequestIds((length) => platform.random(length)));
    const outcomes = new RequestOutcomes(() => platform.now());
    this.#door = new PeerDoor(
      identity,
      (error) => this.log.error("a call of another agent failed: this is a bug", { error }),
      (from, why) => this.encryption.refusals.note(from, why),
    );
    this.lan = this.#makePools(client, ways);
    this.#wan = config.server ? this.#makeWan(client, ways) : null;
    const router = this.#wan?.router ?? null;
    this.#serverPart = router === null ? null : this.#makeServerPart({ client, outcomes, router, bootstrap });
    const servers = (this.#servers = config.server ? null : this.#makeServerList(client));
    this.#cluster = servers && new ClientCluster(this, () => servers.peers.length > 0);
    const upstream = (this.#serverPart?.upstream ?? this.#servers) as Upstream;
    this.route = new Route({
      server: this.#serverPart?.server ?? null,
      upstream,
      topology: this,
      router,
      client,
      timers: this.timers,
      now: () => platform.now(),
      holdMs: config.performance.rpcHoldTimeoutMs,
    });
    this.#dnsQuery = dnsQueryOptions(config);
    const { server = null } = this.#serverPart ?? {};
    const { rpcHoldTimeoutMs: holdMs } = config.performance;
    const failed = (error: unknown): void => this.log.error("failed to delete a staged backup", { error });
    this.backups = makeBackups(
      server && router && { server, client, router, platform, timers: this.timers, holdMs, failed, door: this.#door },
      client,
      upstream,
    );
    this.keyring = new Keyring({ ...this, lan: this.lan.pool, wan: this.#wan?.pool ?? null, router });
    this.calls = new DatacenterCalls({
      datacenter,
      route: this.route,
      wan: this.#wan,
      server: this.#serverPart?.server ?? null,
      fire: (event) => this.lan.pool.fire(EVENT_NAME, encodeEvent(event), false),
      restore: (snapshot) => this.#restore(snapshot),
    });
    if (config.server) {
      this.#door.serve(FORWARD_PATH, (_from, body) => this.route.answerForwarded(outcomes, body));
      this.calls.serve(this.#door);
      this.keyring.serve(this.#door);
    }
    this.gateway = new GatewayDoor({
      door: this.#door,
      token: config.gatewayToken,
      paths: [...DATACENTER_CALL_PATHS, ...BACKUP_PATHS, ...KEYRING_PATHS],
      refusals: this.encryption.refusals,
    });
    this.#dns = new DnsService({
      config: dnsConfig(config),
      domain: config.domain,
      altDomain: config.altDomain,
      datacenter: config.datacenter,
      source: dnsSource(this.route, platform, this.timers, config.nodeName, () => this.#dnsQuery),
      random: this.random,
      wall: () => platform.wall(),
    });
    this.#dnsTiming = new DnsTiming(this.metrics, () => platform.now());
    this.metrics.gauges(agentGauges(this));
    this.local = new LocalAgent({
      config,
      platform,
      timers: this.timers,
      random: this.random,
      route: this.route,
      logs: this.logs,
      clusterSize: () => this.lan.pool.members.length,
      failed: (error) => this.#failed(error),
    });
    this.#coordinate = new CoordinateSync({
      ...this,
      logger: this.log,
      nodeName: config.nodeName,
      coordinate: () => this.coordinate,
      timings: config.timings,
      clusterSize: () => this.lan.pool.members.length,
    });
    this.#watches = new ConfiguredWatches({
      platform,
      timers: this.timers,
      logger: this.log,
      source: { route: this.route, events: this.events, local: this.local.state, waitMs: config.defaultQueryTimeMs },
    });
  }

  #makePools(client: PeerClient, ways: PoolConstructors | null): LanPools {
    return new LanPools({
      agent: this,
      ways,
      client,
      listener: {
        member: (event, member) => this.#memberChanged(event, member),
        userEvent: (event) => this.#userEvent(event),
        nameLost: () => this.#stopped(1),
        joinExhausted: () => this.#stopped(1),
        failed: (error) => this.#failed(error),
      },
      attached: () => {
        this.#servers?.update(this.lan.servers);
        this.local.serverUp();
      },
      nodes: () => (this.server.leading ? poolNodes(this.datacenter, this.server.state) : null),
    });
  }

  #makeWan(client: PeerClient, ways: PoolConstructors | null): Wan {
    const { config, platform, timers, random, logs, metrics } = this;
    return new Wan({
      ways,
      config,
      platform,
      peers: this.encryption.peers,
      client,
      timers,
      random,
      logs,
      meter: metrics,
      lanMembers: () => this.lan.pool.members,
      changed: () => this.#serverPart?.server.federation.look(true),
      stop: () => this.#stopped(1),
      failed: (error) => this.#failed(error),
    });
  }

  #makeServerPart(given: Pick<ServerRoleOptions, "client" | "outcomes" | "router" | "bootstrap">): ServerRole {
    const { config, platform, timers, metrics, logs } = this;
    return new ServerRole({
      config,
      platform,
      timers,
      ...given,
      door: this.#door,
      metrics,
      logs,
      reconciled: this.#instruments.reconcile,
      route: () => this.route,
      self: () => this.self,
      members: () => this.#members,
      serverMember: (id) => serverWithId(this.lan.pool.members, id),
      servers: () => serversOf(this.lan.pool.members, this.datacenter).filter(({ id }) => id !== this.config.nodeId),
      seek: (addresses) => this.lan.seek(addresses),
      // The pools end together with the agent.
      tagsChanged: (tags) => void Promise.all([this.lan.pool.setTags(tags), this.#wan?.setTags(tags)]).catch(() => {}),
      leaderFound: () => this.local.serverUp(),
      failed: (error) => this.#failed(error),
    });
  }

  #makeServerList(client: PeerClient): ServerList {
    const ping = (peer: Peer): Promise<unknown> => client.call(peer, PING_PATH, new Uint8Array(0), PING_TIMEOUT_MS);
    return new ServerList({ timers: this.timers, random: this.random, ping });
  }

  /** The server's part of a server agent. @throws AssertionError on a client, which has none: ask `config.server`. */
  get server(): Server {
    assert(this.#serverPart !== null, "a client agent has no server");
    return this.#serverPart.server;
  }

  get datacenter(): string {
    return this.config.datacenter;
  }

  datacenters(): string[] {
    return [...this.calls.names];
  }

  /** Reads what is stored and takes part. @throws OperationalError that says what is wrong with it and what to do. */
  async start(): Promise<void> {
    await discardStaleBackups(this.platform.blobs);
    await this.encryption.start();
    // A leader asks the pool at once who is there: this agent must be.
    await this.#serverPart?.loadTags();
    await this.lan.pool.start(this.#serverPart?.tags ?? (await this.#cluster?.start()));
    await this.#serverPart?.start();
    await this.#wan?.start(this.#serverPart?.tags);
    this.#servers?.start();
    await this.local.start();
    this.events.start(this.config.nodeName, this.local.state.services);
    this.metrics.start();
    this.#watches.set(this.config.watches);
    if (!this.config.disableCoordinates) this.#coordinate.start();
  }

  /** Answers one DNS message. */
  dns(packet: Uint8Array, transport: "udp" | "tcp", from: string): Uint8Array | null | Promise<Uint8Array | null> {
    return this.#dnsTiming.handle(this.#dns, packet, transport, from);
  }

  /** Answers a call of another agent, from an IP address. Errors are answers too: it never rejects. */
  peer(path: string, bytes: Uint8Array, from: string): Promise<Uint8Array> {
    return this.encryption.peer(path, bytes, from);
  }

  /** Reads the configuration anew; the runtime, which knows the files, sets it. @throws OperationalError when it is faulty. */
  onReload: () => void = () => {
    throw new OperationalError(
      "unsupported",
      "This agent was given its configuration by a program and cannot read it anew",
    );
  };

  /** Takes over what a reload may change. @throws OperationalError for what cannot be; all is as it was then. */
  reload(config: AgentConfig): void {
    this.local.reload(config);
    const warning = restartWarning(diffReloadable(this.config, config));
    if (warning !== null) this.log.warn(warning);
    this.#reloaded = config;
    this.gateway.setToken(config.gatewayToken);
    this.#wan?.setRemoteDatacenters(config.remoteDatacenters);
    this.#serverPart?.server.federation.setKVReplication(config.kvReplication);
    this.#dns.configure(dnsConfig(config));
    this.#dnsQuery = dnsQueryOptions(config);
    this.metrics.reload(config.telemetry);
    this.#watches.set(config.watches);
  }

  /** Has another server lead, if this one does, so that nobody need wait for an election when it ends. */
  async handOver(): Promise<void> {
    await this.#serverPart?.handOver();
  }

  /** Leaves the datacenter: hands leadership over, tells the pool, and answers until others have heard. */
  async leave(): Promise<void> {
    this.log.info("leaving the datacenter");
    await this.local.leave();
    await this.handOver();
    await Promise.all([this.lan.pool.leave(), this.#wan?.leave()]);
  }

  /** Leaves, and tells the runtime to end, a moment later: who asked for it is answered when others know. */
  async leaveAndStop(): Promise<void> {
    const stop = (code: number) => (): void => void this.timers.after(LAST_ANSWERS_MS, () => this.#stopped(code));
    await this.leave().then(stop(0), stop(1));
  }

  /** Joins the pool of the agent at an address. @throws OperationalError that says why there was no joining. */
  join(address: string, wan: boolean): Promise<void> {
    return joinThrough(address, wan ? this.#wan : this.lan.pool);
  }

  /** Takes a failed member for left, in both pools or in the WAN pool alone. @throws OperationalError when there is none. */
  forceLeave(node: string, prune: boolean, wan: boolean): Promise<void> {
    return forceLeave(node, prune, wan ? null : this.lan.pool, this.#wan, this.datacenter);
  }

  /** The members of the LAN pool; or of the WAN pool, which are the servers of all datacenters: a client knows none. */
  members(wan: boolean): AgentMember[] {
    return wan ? (this.#wan?.members ?? []) : this.lan.pool.members.map(shownMember);
  }

  /** This agent's place in the network. */
  get coordinate(): Coordinate {
    return (this.lan.pool.coordinate as Coordinate | null) ?? ORIGIN;
  }

  /** The body of /v1/agent/self. */
  describe(): unknown {
    const primary = this.#serverPart?.server.federation.primary.Datacenter ?? this.config.primaryDatacenter;
    return describeAgent(this.config, primary, this.coordinate, shownMember(this.lan.pool.self), this.statistics());
  }

  statistics(): UserMap<UserMap> {
    const { checks, services } = this.local.state;
    const memory = this.platform.host?.memory() ?? { rss: 0, heapUsed: 0 };
    return statistics(this.config, this.#serverPart?.server ?? null, {
      now: this.platform.now(),
      services: services.size,
      checks: checks.size,
      ttls: [...checks.values()].filter(({ spec }) => spec?.kind === "ttl").length,
      pool: this.lan.pool.statistics(this.encryption.enabled),
      knownServers: this.#servers?.peers.length ?? 0,
      wanPool: this.#wan?.statistics(this.encryption.enabled) ?? null,
      datacenters: this.calls.names.length,
      heapUsed: memory.heapUsed,
      rss: memory.rss,
    });
  }

  /** The platform's one timer has gone off. */
  wake(): void {
    const due = this.timers.next;
    // A timer that goes off early is not late by less than nothing.
    if (due !== null) {
      const lateMs = Math.max(0, this.platform.now() - due);
      this.#instruments.loopDelay.add(lateMs);
      this.lan.pool.loopDelay(lateMs);
      this.#wan?.loopDelay(lateMs);
    }
    this.timers.wake();
  }

  /** Ends everything at once; what was acknowledged is durable. */
  async stop(): Promise<void> {
    this.metrics.stop();
    this.#watches.stop();
    this.#coordinate.stop();
    this.#servers?.stop();
    this.#cluster?.stop();
    this.route.stop();
    await Promise.all([this.lan.pool.stop(), this.#wan?.stop()]);
    await this.local.stop();
    this.#serverPart?.stop();
    await this.platform.log.close();
  }

  /** This agent as the LAN pool sees it. */
  get self(): Member {
    return catalogMember(this.lan.pool.self);
  }

  get #members(): Member[] {
    return this.lan.pool.members.map(catalogMember);
  }

  /** The pool says something new of a member. */
  #memberChanged(event: MemberEventKind, changed: MemberView): void {
    // One that failed and was forgotten has left for good; the name of one that had left may be somebody else's by now.
    if (event !== "reap") this.#serverPart?.memberChanged(catalogMember(changed));
    else if (changed.status === "failed")
      this.#serverPart?.memberChanged({ ...catalogMember(changed), status: "left" });
    const isServer = serverTags(changed) !== null;
    if (isServer) this.#wan?.lanChanged();
    const servers = this.#servers;
    // Most members are clients like this one: the list is made anew only for who is a server, or was.
    if (servers === null || (!isServer && !servers.has(changed.tags.id))) return;
    const before = servers.peers.length;
    servers.update(this.lan.servers);
    this.#cluster?.serversChanged();
    if (before === 0 && servers.peers.length > 0) this.local.serverUp();
    if (before > 0 && servers.peers.length === 0) this.#cluster?.lost();
  }

  #userEvent({ name, time, payload }: PoolEvent): void {
    if (name === KEYRING_EVENT) this.keyring.heard(payload);
    if (name === EVENT_NAME && !this.events.receive(payload, time))
      this.log.warn("an event cannot be read: an agent of another version sent it");
  }

  #restore(snapshot: Uint8Array): Promise<Uint8Array> {
    const part = this.#serverPart as ServerRole;
    return this.route.toLeader(RESTORE_PATH, snapshot, RESTORE_TIMEOUT_MS, () => part.restoreHere(snapshot));
  }

  #failed(error: unknown): void {
    this.log.error("server stopped: it cannot go on safely", { error });
    this.#stopped(1);
  }
}

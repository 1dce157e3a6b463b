// The simulated world: machines, the network between them, the operator, and virtual time. It is what faults act upon
// and what workloads and checkers see (`Sim`).
import type { AgentConfig } from "../../src/config/agent-config.ts";
import { isVoter, makeConfiguration } from "../../src/raft/configuration.ts";
import type { Configuration } from "../../src/raft/types.ts";
import type { Random } from "../../src/util/random.ts";
import { testConfig } from "../support/agent.ts";
import { alertsConfigOf, SimReceivers } from "./alerts/receivers.ts";
import { SimBucket } from "./backup/bucket.ts";
import { SimDisk } from "./disk.ts";
import { COPIED, COPY, SHARED } from "./federation/replicated.ts";
import { EventQueue } from "./event-queue.ts";
import { Network } from "./network.ts";
import { Operator } from "./operator.ts";
import type { Scenario } from "./scenario.ts";
import { RemoteEntryPoint } from "./remote-entry-point.ts";
import { SecureSite } from "./setup/site.ts";
import { HELD_FORMAT } from "./releases.ts";
import { SimAgent, WAN_PORT } from "./sim-agent.ts";
import { Streams } from "./streams.ts";
import { Trace } from "./trace.ts";
import type { Said, Sim, SimNode } from "./types.ts";
import { MESSAGE_PATH } from "../../src/rpc/wire/raft-message-sender.ts";
import { Weather } from "./weather.ts";
import { raftMessages } from "./wire.ts";
import { aclConfigOf } from "./acl-settings.ts";

/** A checker's finding, or a bug that an agent reported itself. */
export class Violation extends Error {
  readonly checker: string;
  readonly atMs: number;

  constructor(checker: string, message: string, atMs: number) {
    super(message);
    this.checker = checker;
    this.atMs = atMs;
  }
}

/** The minimum and maximum delay before a process is restarted. */
const RESTART_MS: readonly [number, number] = [200, 3000];
/** New servers get a vote after this long. */
const STABILIZATION_MS = 2000;
const RETRY_JOIN_MS = 1000;
const ANTI_ENTROPY_MS = 20_000;
/** The limits per datacenter. The next datacenter's numbering starts above them. */
const MACHINES = 100;
const IDS = 10_000;
/** The election timeout per unit of `performance.raft_multiplier`. */
const MULTIPLIER_MS = 100;

export class World implements Sim {
  readonly scenario: Scenario;
  /** The name of the datacenter. */
  readonly datacenter: string;
  /** All datacenters of the simulation, this one among them. */
  readonly datacenters: World[];
  readonly events: EventQueue;
  readonly streams: Streams;
  readonly record: Trace;
  readonly network: Network;
  /** The health of the datacenters and their links. */
  readonly weather: Weather;
  readonly operator: Operator;
  readonly bucket: SimBucket;
  readonly receivers: SimReceivers = new SimReceivers(this);
  /** Null unless `init` sets the machines up. */
  readonly setup: SecureSite | null;
  readonly nodes: SimAgent[] = [];
  /** The witness of a two-server group. It gets no client requests, and server faults do not affect it. */
  witness: SimAgent | null = null;
  readonly touched: Set<SimAgent> = new Set();
  /** How often each kind of fault actually had an effect. */
  readonly fired: Map<string, number>;
  /** True once faults have ended and stopped agents are being restarted. */
  isHealing = false;
  /** Settings that a fault has changed. They apply from each agent's next start. */
  raftChanges: Partial<AgentConfig["raft"]> = {};
  readonly #base: AgentConfig = testConfig({ flags: ["-dev"] });
  readonly #byHost: Map<string, SimAgent>;
  readonly #first: World;
  /** The prefix for the names of its random streams. */
  readonly #prefix: string;
  readonly #remoteEntryPoints = new Map<SimAgent, SimNode>();
  /** Cached until any datacenter adds or removes a machine. */
  #entryPoints: SimNode[] | null = null;
  #violation: Violation | null = null;
  /** The machines that the group begins with. */
  readonly #firstServers = new Set<SimAgent>();
  #machines: number;
  #ids: number;

  /** @param first the first datacenter, whose clock and network this one shares. */
  constructor(scenario: Scenario, isTraced: boolean, first: World | null = null) {
    this.scenario = scenario;
    this.#first = first ?? this;
    this.datacenters = first?.datacenters ?? [];
    const before = this.datacenters.length;
    this.datacenter = `dc${before + 1}`;
    this.datacenters.push(this);
    this.#prefix = first === null ? "" : `${this.datacenter} `;
    this.#machines = before * MACHINES;
    this.#ids = before * IDS;
    this.events = first?.events ?? new EventQueue();
    this.streams = first?.streams ?? new Streams(scenario.seed);
    this.record = first?.record ?? new Trace(isTraced);
    this.fired = first?.fired ?? new Map<string, number>();
    this.weather = first?.weather ?? new Weather(this.events);
    this.#byHost = first === null ? new Map<string, SimAgent>() : first.#byHost;
    this.network =
      first?.network ??
      new Network({
        events: this.events,
        random: this.random("network"),
        trace: this.record,
        latencyMs: scenario.settings.latencyMs,
        linkMs: scenario.settings.linkMs ?? [],
        hostLinks: scenario.slowLinks?.links,
        agentAt: (host) => this.#byHost.get(host),
        fired: (kind) => this.fire(kind),
      });
    this.operator = new Operator(this);
    this.bucket = new SimBucket(this);
    this.setup = scenario.setup === true ? new SecureSite(this) : null;
  }

  /** Adds datacenters until there are this many. */
  federate(datacenters: number): readonly World[] {
    const { scenario } = this;
    return Array.from({ length: datacenters }, (_, at) => (at === 0 ? this : new World(scenario, false, this)));
  }

  /** The recorded violation, including one that could not be thrown. */
  get violation(): Violation | null {
    return this.#first.#violation;
  }

  // ------------------------------------------------------------------------------------------------------- Sim

  get now(): number {
    return this.events.now;
  }

  random(purpose: string): Random {
    return this.streams.of(this.#prefix + purpose);
  }

  at(ms: number, fn: () => void): void {
    this.events.at(ms, fn);
  }

  after(ms: number, fn: () => void): () => void {
    const event = this.events.after(ms, fn);
    return () => this.events.cancel(event);
  }

  sleep(ms: number): Promise<void> {
    return this.events.sleep(ms);
  }

  trace(text: string): void {
    this.record.time(this.now);
    this.record.text(text);
    this.record.line(this.now, text);
  }

  fail(checker: string, message: string): never {
    throw this.found(checker, message);
  }

  /** Remembers a violation; the run ends after the present event. */
  found(checker: string, message: string): Violation {
    const known = this.#first.#violation;
    if (known !== null) return known;
    this.trace(`VIOLATION ${checker}: ${message}`);
    return (this.#first.#violation = new Violation(checker, message, this.now));
  }

  onSaid(listener: (said: Said) => void): void {
    const { onSaid } = this.network;
    this.network.onSaid = (from, toHost, path, bytes, isReply) => {
      onSaid?.(from, toHost, path, bytes, isReply);
      const to = path === MESSAGE_PATH && from.datacenter === this.datacenter ? this.#byHost.get(toHost) : undefined;
      if (to === undefined) return;
      try {
        for (const message of raftMessages(path, bytes, isReply)) listener({ from, to, message });
      } catch (error) {
        // The violation has been recorded, and must not reach the sender.
        if (!(error instanceof Violation)) throw error;
      }
    };
  }

  /** The agents that clients can use: local ones, and those in other datacenters, which forward requests here. */
  get entryPoints(): readonly SimNode[] {
    if (this.datacenters.length === 1) return this.nodes;
    if (this.#entryPoints === null) {
      this.#entryPoints = [];
      for (const { nodes } of this.datacenters)
        for (const agent of nodes)
          this.#entryPoints.push(agent.datacenter === this.datacenter ? agent : this.#remoteEntryPoint(agent));
    }
    return this.#entryPoints;
  }

  #remoteEntryPoint(agent: SimAgent): SimNode {
    let remote = this.#remoteEntryPoints.get(agent);
    if (remote === undefined)
      this.#remoteEntryPoints.set(agent, (remote = new RemoteEntryPoint(agent, this.datacenter)));
    return remote;
  }

  // --------------------------------------------------------------------------------------------------- machines

  /** Marks all agents as possibly changed. */
  touchAll(): void {
    for (const node of this.nodes) this.touched.add(node);
  }

  /** Records that a fault actually had an effect. */
  fire(kind: string): void {
    this.fired.set(kind, (this.fired.get(kind) ?? 0) + 1);
  }

  get servers(): SimAgent[] {
    return this.nodes.filter(({ kind }) => kind === "server");
  }

  /** The servers whose processes run. */
  get running(): SimAgent[] {
    return this.servers.filter(({ up }) => up);
  }

  /** True if every running server knows the given datacenter. */
  knows({ datacenter }: World): boolean {
    return this.known.every((known) => known.includes(datacenter));
  }

  /** The datacenters that each running server knows. */
  get known(): readonly (readonly string[])[] {
    return this.running.map(({ running }) => running?.agent.datacenters() ?? []);
  }

  /** The server that claims to lead in the highest term, if any. */
  get leader(): SimAgent | null {
    let leader: SimAgent | null = null;
    for (const node of this.nodes) {
      const raft = node.server?.raft;
      if (raft?.role === "leader" && (leader === null || raft.term > (leader.server?.raft.term ?? 0))) leader = node;
    }
    return leader;
  }

  /** The newest configuration on any server. */
  get group(): Configuration {
    let newest: { configuration: Configuration; configurationIndex: number } | null = null;
    for (const { server } of this.nodes) {
      if (server === null) continue;
      const { raft } = server;
      if (newest === null || raft.configurationIndex > newest.configurationIndex) newest = raft;
    }
    return newest?.configuration ?? { servers: [] };
  }

  /** The highest format version of any running server. */
  get formatVersion(): number {
    return Math.max(1, ...this.running.map(({ server }) => server?.state.formatVersion ?? 1));
  }

  /**
   * Chooses the version of a server's next start. The released one gets the hold only while another voter has it, since
   * the format version may otherwise be about to rise.
   */
  install(agent: SimAgent, isReleased: boolean): void {
    const holds = (other: SimAgent): boolean =>
      other !== agent && other.isHeld && !other.retired && isVoter(this.group, other.id);
    agent.isReleased = isReleased;
    agent.isHeld = isReleased && !agent.isReadReplica && this.servers.some(holds);
  }

  agentOf(id: string): SimAgent | undefined {
    return this.nodes.find((node) => node.id === id);
  }

  /** Makes a machine with an empty disk. */
  add(kind: "server" | "client"): SimAgent {
    return this.admit(this.make(kind));
  }

  /** Makes a server with an empty disk. */
  addServer(isReadReplica: boolean): SimAgent {
    return this.admit(Object.assign(this.make("server"), { isReadReplica }));
  }

  admit(agent: SimAgent): SimAgent {
    if (this.scenario.upgradeFrom !== undefined) this.install(agent, true);
    this.nodes.push(agent);
    for (const each of this.datacenters) each.#entryPoints = null;
    return agent;
  }

  /** Makes a machine that is not one of `nodes`. */
  make(kind: SimAgent["kind"]): SimAgent {
    const number = ++this.#machines;
    const name = `${kind.slice(0, 1)}${number}`;
    const {
      scenario: { settings },
      setup,
    } = this;
    const agent: SimAgent = new SimAgent({
      name,
      id: this.#newId(),
      host: `10.${this.datacenters.indexOf(this)}.${number >> 8}.${number & 0xff}`,
      datacenter: this.datacenter,
      isFederated: this.datacenters.length > 1,
      kind,
      disk: new SimDisk({
        events: this.events,
        random: this.random(`disk ${name}`),
        syncMs: settings.syncMs,
        largeBytesMin: settings.largeBytesMin,
        fired: (fault) => this.fire(fault),
      }),
      events: this.events,
      network: this.network,
      random: this.random(`agent ${name}`),
      turnRows: this.scenario.turnRows,
      hasStreams: settings.hasStreams === true,
      touched: (which) => this.touched.add(which),
      archive: () => this.bucket.placeOf(agent),
      http: this.scenario.alerts && ((life, asked) => this.receivers.request(agent, life, asked)),
      config: () => this.#config(agent),
      open: setup === null ? undefined : (config, blobs) => setup.machineOf(agent).open(config, blobs),
      stopped: (which, why) => this.#stopped(which, why),
      bug: (which, text) => this.found("no bug reported", `${which.name}: ${text}`),
    });
    this.#byHost.set(agent.host, agent);
    this.network.links?.add(agent.host);
    return agent;
  }

  /** Takes a machine away for good. */
  remove(agent: SimAgent): void {
    const at = this.nodes.indexOf(agent);
    if (at < 0) return;
    agent.crash();
    this.touched.delete(agent);
    this.nodes.splice(at, 1);
    for (const each of this.datacenters) each.#entryPoints = null;
    this.#byHost.delete(agent.host);
    this.trace(`${agent.name} is gone`);
  }

  /** Creates the machines for the scenario's servers. */
  populate(): void {
    for (let i = 0; i < this.scenario.servers; i += 1) {
      const firstServer = this.add("server");
      firstServer.isReleased =
        this.scenario.upgradeFrom !== undefined || (i === 0 && this.scenario.oldAgent === "server");
      firstServer.isHeld = this.scenario.upgradeFrom === HELD_FORMAT;
      this.#firstServers.add(firstServer);
    }
    if (this.scenario.witness === true) this.witness = this.make("witness");
  }

  /** Starts the whole cluster of the scenario. */
  begin(): void {
    if (this.#firstServers.size === 0) this.populate();
    const { joining } = this.scenario.settings;
    const servers = this.nodes.map(({ id, address }) => ({ id, address, voter: true }));
    const group = makeConfiguration(servers, this.nodes.some(({ isHeld }) => isHeld) ? undefined : servers[0]?.id);
    const start = (node: SimAgent, given: Configuration | null): void =>
      this.setup === null ? node.start(given) : this.start(node);
    // With mixed values, forming/suite.ts starts them.
    if (this.scenario.expects === undefined) for (const node of this.nodes) start(node, joining ? null : group);
    for (let i = 0; i < (this.scenario.readReplicas ?? 0); i += 1) start(this.addServer(true), null);
    this.witness?.start(null);
    for (let i = 0; i < this.scenario.clients; i += 1) start(this.add("client"), null);
    this.operator.begin();
  }

  /** Ends a process, and has it started again after a while. */
  crash(agent: SimAgent, downMs: number | null): void {
    if (!agent.started) return;
    this.trace(`${agent.name} crashes`);
    agent.crash();
    if (downMs !== null) this.restartLater(agent, downMs);
  }

  restartLater(agent: SimAgent, downMs: number): void {
    const { life } = agent;
    this.events.after(downMs, () => {
      if (agent.life === life) this.start(agent);
    });
  }

  start(agent: SimAgent): void {
    if (agent.started || agent.retired || !this.nodes.includes(agent)) return;
    const machine = this.setup?.machineOf(agent);
    if (machine?.isSetUp === false) return void this.setup?.enrol(machine);
    this.trace(`${agent.name} starts${agent.isReleased ? " with the released version" : ""}`);
    agent.start(null);
  }

  /** Handles an agent that stopped by itself. It is restarted as a supervisor would, unless it needs the operator. */
  #stopped(agent: SimAgent, why: string): void {
    this.trace(`${agent.name} ended: ${why}`);
    if (agent === this.witness) {
      // Its platform starts a new instance.
      this.events.after(1, () => agent.start(null));
      return;
    }
    if (!agent.disk.isExcused) this.found("no server stops by itself", `${agent.name}: ${why}`);
    else if (agent.disk.isLost) this.operator.replace(agent);
    else {
      const [least, most] = RESTART_MS;
      this.restartLater(agent, least + this.random("supervisor").float() * (most - least));
    }
  }

  #config(agent: SimAgent): AgentConfig {
    const { settings, servers } = this.scenario;
    const { gossipLan } = this.#base;
    const { gossipStretch = 1 } = settings;
    const others = this.servers.filter((other) => other !== agent && !other.retired);
    const electionTimeoutMs = this.raftChanges.electionTimeoutMs ?? settings.electionTimeoutMs;
    return {
      ...this.#base,
      acl: aclConfigOf(this.#base.acl, this.scenario.acl),
      alerts: alertsConfigOf(this.scenario.alerts),
      backup: this.scenario.backup ?? null,
      nodeName: agent.name,
      nodeId: agent.id,
      server: agent.kind === "server",
      advertiseAddress: agent.host,
      taggedAddresses: Object.fromEntries(Object.keys(this.#base.taggedAddresses).map((name) => [name, agent.host])),
      // Any path will do. Setting one makes services survive restarts.
      dataDir: "data",
      timings: { ...this.#base.timings, antiEntropyIntervalMs: ANTI_ENTROPY_MS },
      raft: {
        ...this.#base.raft,
        // The agent derives its timings from this, at 100 ms per unit.
        multiplier: electionTimeoutMs / MULTIPLIER_MS,
        heartbeatTimeoutMs: electionTimeoutMs * (settings.patience ?? 1),
        snapshotThreshold: settings.snapshotThreshold,
        snapshotIntervalMs: settings.snapshotIntervalMs,
        trailingLogs: settings.trailingLogs,
        ...this.raftChanges,
      },
      autopilot: { ...this.#base.autopilot, serverStabilizationTimeMs: STABILIZATION_MS },
      readReplica: agent.isReadReplica,
      maxFormatVersion: agent.isHeld ? HELD_FORMAT : 0,
      bootstrapExpect:
        this.scenario.expects?.[[...this.#firstServers].indexOf(agent)] ??
        (settings.joining && (this.#firstServers.has(agent) || agent.isReadReplica) ? servers : 0),
      witness: this.witness === null ? null : { address: this.witness.address, token: "" },
      gossipLan: stretched({ ...gossipLan, advertiseAddress: agent.host }, gossipStretch),
      retryJoin: {
        ...this.#base.retryJoin,
        addresses: others.map(({ serfAddress }) => serfAddress),
        intervalMs: RETRY_JOIN_MS,
      },
      ...(this.datacenters.length > 1 ? this.#federated(agent) : {}),
    };
  }

  /** An agent's federation settings. */
  #federated({ host }: SimAgent): Partial<AgentConfig> {
    const { gossipWan, retryJoinWan } = this.#base;
    const { datacenter } = this;
    const others = this.datacenters.flatMap((world) => (world === this ? [] : world.servers));
    const first = this.#first.datacenter;
    const rule = { Prefix: SHARED, ToPrefix: SHARED, Mode: "two-way" } as const;
    const shared = this.datacenters.flatMap((world) => (world === this ? [] : [{ ...rule, From: world.datacenter }]));
    const copied = { From: first, Prefix: COPIED, ToPrefix: COPY, Mode: "one-way", Overwrite: true } as const;
    const { isReplicating = false, isCopying = isReplicating, wanStretch = 1 } = this.scenario.settings;
    return {
      datacenter,
      primaryDatacenter: isReplicating ? first : datacenter,
      kvReplication: !isCopying ? [] : datacenter === first ? shared : [...shared, copied],
      gossipWan: gossipWan && stretched({ ...gossipWan, advertiseAddress: host, port: WAN_PORT }, wanStretch),
      retryJoinWan: {
        ...retryJoinWan,
        addresses: others.filter(({ retired }) => !retired).map(({ wanAddress }) => wanAddress),
        intervalMs: RETRY_JOIN_MS,
      },
    };
  }

  #newId(): string {
    this.#ids += 1;
    return `${String(this.#ids).padStart(8, "0")}-1111-1111-1111-111111111111`;
  }
}

/** Slows a pool's gossip and probes by a factor. */
const stretched = (pool: AgentConfig["gossipLan"], times: number): AgentConfig["gossipLan"] => ({
  ...pool,
  gossipIntervalMs: pool.gossipIntervalMs * times,
  probeIntervalMs: pool.probeIntervalMs * times,
  probeTimeoutMs: pool.probeTimeoutMs * times,
});

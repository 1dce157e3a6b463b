// One agent on Node, Bun or Deno with all that its configuration opens: data directory, logs and listeners. It leaves
// the process alone, so both the `agent` command (run-agent.ts) and other programs (embed.ts) can run it.
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { CLUSTER_ID_BLOB } from "../../src/agent/pool/cluster-id.ts";
import { checkLoopbackOnly, LOOPBACK_ONLY } from "../../src/agent/keys/loopback-only.ts";
import { poolConstructors } from "../../src/agent/pool/pool-constructors.ts";
import type { AgentConfig, ConfigResult, ListenAddress } from "../../src/config/agent-config.ts";
import type { AgentFlags } from "../../src/config/agent-flags.ts";
import type { GossipPoolConfig } from "../../src/config/config-types.ts";
import { isLoopbackOnly } from "../../src/config/exposed-ports.ts";
import type { ConfigSource } from "../../src/config/merge.ts";
import { protectionFault } from "../../src/config/reload.ts";
import { idleSettingWarnings } from "../../src/config/idle-settings.ts";
import { exposureWarning, cannotJoinAdvice, remoteExecWarning } from "../../src/config/start-hints-and-warnings.ts";
import { tlsSettingInUse, usesTlsBetweenAgents } from "../../src/config/tls-config.ts";
import { type AgentOptions, features } from "../../src/features/all.ts";
import { FILES, secretSettings } from "../../src/features/init/init-files.ts";
import type { HttpRequest } from "../../src/http/request.ts";
import { MemoryBlobs, MemoryLogStore } from "../../src/host/memory-store.ts";
import { type RunningAgent, startAgent } from "../../src/running-agent.ts";
import type { Blobs, LogStore, Peers } from "../../src/platform.ts";
import type { StateStore } from "../../src/state/store.ts";
import { OperationalError } from "../../src/types/error.ts";
import { readIntroToken, settingsFromServers } from "./config/auto-config.ts";
import type { CallListenerOptions, PeerListener } from "./peers/listener.ts";
import { readConfig } from "./config/files.ts";
import { ConfigWatch, tlsPaths } from "./config/watch.ts";
import { DescriptorBudget, descriptorLimit } from "./sockets/descriptor-limit.ts";
import { listenDnsTcp } from "./dns/tcp.ts";
import { listenGateway } from "./peers/gateway-listener.ts";
import { listenGossip } from "./peers/gossip-listener.ts";
import { LoopbackFence } from "./peers/loopback-fence.ts";
import { WaitingQueries } from "../waiting-queries.ts";
import { drainRequests } from "./graceful-stop.ts";
import { GrpcPorts } from "./grpc/ports.ts";
import { statedLimit } from "./host/memory-limit.ts";
import { removePid, writePid } from "./host/pid-file.ts";
import { onDisk } from "./host/thread-pool.ts";
import type { Handle, HttpListener, HttpListenerOptions } from "./http.ts";
import { LogSink } from "./telemetry/log-output.ts";
import type { PeerHandle } from "./peers.ts";
import { NodePlatform } from "./platform.ts";
import type { LimitOptions } from "./sockets/connection-limits.ts";
import { limitReport, type ListenerName } from "./sockets/limit-report.ts";
import { serverPortLimit } from "./peers/server-port-limit.ts";
import { keepSpareDescriptors } from "./sockets/spare-descriptors.ts";
import { openBlobs } from "./storage/blobs.ts";
import type { ConsulDataDir } from "./storage/consul-data-dir.ts";
import { acquireDataDir, type DataDirLock } from "./storage/data-dir-lock.ts";
import { trackLastSeen } from "./storage/rejoin-age.ts";
import { openLogStore } from "./storage/log-store.ts";
import { ignoreDataDir } from "./storage/git-ignore.ts";
import { withNodeId } from "./storage/node-id.ts";
import { setAsideIfAsked } from "./storage/set-aside.ts";
import { textFiles, type TextFiles } from "../../src/host/text-files.ts";
import type { NodeTls } from "./tls/agent-tls.ts";
import { upgradeCheck } from "./upgrade-check.ts";

/** The parts that differ between runtimes. */
export interface Runtime {
  name: "node" | "bun" | "deno";
  listenHttp(handle: Handle, options: HttpListenerOptions): Promise<HttpListener>;
  listenPeers(handle: PeerHandle, options: CallListenerOptions): Promise<PeerListener>;
  httpPeers(): Peers;
  listenDns(handle: DnsPacketHandler, options: CallListenerOptions): Promise<{ port: number; close(): Promise<void> }>;
}
export type DnsPacketHandler = (
  packet: Uint8Array,
  transport: "udp" | "tcp",
  from: string,
) => Uint8Array | null | Promise<Uint8Array | null>;

interface Closable {
  close(): Promise<void>;
}

/** The address to bind, so that other agents reach an advertised IPv6 address too. */
const reachable = (address: string, { advertiseAddress, advertiseAddressWan }: AgentConfig): string =>
  address === "0.0.0.0" && `${advertiseAddress}${advertiseAddressWan}`.includes(":") ? "::" : address;

/** The options of an `AgentInstance`. */
export interface AgentInstanceOptions {
  runtime: Runtime;
  /** The result of `readConfig(flags, sources)`. */
  config: AgentConfig;
  warnings: readonly string[];
  flags: AgentFlags;
  /** Settings that files and flags override. */
  sources?: readonly ConfigSource[];
  /** Opens no port for other agents. */
  isAlone?: boolean;
  /**
   * The words that start the `proconsul` command. The server runs it to verify its backups, so without them it cannot.
   */
  tool?: readonly string[];
  backupStore?: StateStore | undefined;
  /** Called before the first port opens. @param advice set if a new agent would never find a leader */
  starting(config: AgentConfig, advice: string | null): void;
  /** Called before each request to the HTTP and HTTPS ports is handled. */
  noteRequest?: ((request: HttpRequest) => void) | undefined;
  /** Called after each reload, with its error or null. */
  reloaded?(fault: string | null): void;
  /** Called when the agent has stopped by itself. The caller must then call `close`. */
  stopped(exitCode: number): void;
}

/** An agent and its resources. Call `close` even if `start` fails. */
export class AgentInstance {
  readonly sink: LogSink;
  /** Set it to stop without waiting for requests. */
  isHurried = false;
  readonly #options: AgentInstanceOptions;
  #config: AgentConfig;
  /** The settings from auto_config, or the secret ones of `init`. */
  #fromServers: ConfigSource[] = [];
  readonly #runtime: Runtime;
  readonly #listeners: Closable[] = [];
  readonly #http: HttpListener[] = [];
  readonly #room = new DescriptorBudget(descriptorLimit(), (message) => this.#running?.agent.log.error(message));
  readonly #watch: ConfigWatch | null;
  /** The TLS files of the configuration that was read last. */
  #tlsPaths: readonly string[];
  #tls: NodeTls | undefined;
  #fence: LoopbackFence | undefined;
  #grpc: GrpcPorts | null = null;
  #syslog: Closable | null = null;
  #lastSeen: Closable | null = null;
  #lock: DataDirLock | null = null;
  /** The PID file's path; "" until it has been written. */
  #pidFile = "";
  #running: RunningAgent | null = null;
  /** A server that has failed may have a wrong store, so it gives no last answers. */
  #hasFailed = false;
  #queries: WaitingQueries | null = null;
  #draining: Promise<void> | undefined;
  #log: LogStore | null = null;
  #platform: NodePlatform | null = null;
  #stopWatching: (() => void) | undefined;
  /** Configuration warnings that have already been logged. */
  #warnings: readonly string[] = [];

  /** @throws OperationalError if the log file cannot be opened */
  constructor(options: AgentInstanceOptions) {
    const { config, flags, runtime } = options;
    this.#options = options;
    this.#config = config;
    this.sink = new LogSink({
      level: config.logLevel,
      json: config.logJson,
      file: config.logFile,
      rotateBytes: config.logRotateBytes,
      rotateDurationMs: config.logRotateDurationMs,
      rotateMaxFiles: config.logRotateMaxFiles,
    });
    this.#runtime = runtime;
    this.#tlsPaths = tlsPaths(config);
    this.#watch = config.autoReloadConfig ? new ConfigWatch(() => [...flags.configPaths, ...this.#tlsPaths]) : null;
  }

  /** The configuration at the start. */
  get config(): AgentConfig {
    return this.#config;
  }

  /**
   * @param registrations keeps services and checks, if there is no data directory
   * @throws OperationalError that explains the problem and the fix
   */
  async start(registrations?: Blobs): Promise<RunningAgent> {
    const { sink } = this;
    const { backupStore, tool } = this.#options;
    // Throws if it is malformed.
    statedLimit();
    const read = (path: string): Promise<string | null> => onDisk(() => readFile(path, "utf8")).catch(() => null);
    if (await checkLoopbackOnly(this.#config, read)) this.#fence = new LoopbackFence();
    if (this.#config.syslog !== null) this.#syslog = await sink.openSyslog(this.#config.syslog);
    const warn = (message: string): void => sink.report({ type: "log", level: "warn", module: "agent", message });
    if (tlsSettingInUse(this.#config) !== null) {
      const { NodeTls } = await import("./tls/agent-tls.ts");
      this.#tls = new NodeTls(this.#config, sink.report);
      const { certificateWarnings } = await import("./tls/certificate-self-test.ts");
      for (const warning of await certificateWarnings(this.#tls.state)) warn(warning);
    }
    const consulDir = await this.#consulDataDir();
    const { raftFiles, ...stores } = await this.#storage((message) =>
      sink.report({ type: "log", level: "warn", module: "agent.server.raft", message }),
    );
    for (const message of (await consulDir?.copyTo(stores.blobs)) ?? [])
      sink.report({ type: "log", level: "info", module: "agent", message });
    this.#lastSeen = await trackLastSeen(this.#config, stores.blobs, warn);
    if (this.#config.enrolment.mode === "auto_config") await this.#autoConfigure(stores.blobs, sink);
    if (this.#config.tls.isManaged) this.#addSettings(await secretSettings(stores.blobs), `repair ${FILES.settings}`);
    const advice = (await stores.blobs.read(CLUSTER_ID_BLOB)) === null ? cannotJoinAdvice(this.#config) : null;
    const config = await withNodeId(this.#config, stores.blobs);
    const platform = new NodePlatform({
      ...stores,
      registrations,
      ...(raftFiles === undefined ? {} : { raftFiles }),
      report: sink.report,
      wake: () => this.#running?.wake(),
      peers: this.#runtime.httpPeers(),
      tls: this.#tls,
      fence: this.#fence,
      watchesConfig: true,
      grpcAddresses: (port) => this.#grpc?.addresses(port) ?? [],
      tool,
    });
    this.#platform = platform;
    this.#options.starting(config, advice);
    // Listen first: other agents may call as soon as this one starts, and bind errors must surface before then. Early
    // calls wait until it has started.
    let made: (running: RunningAgent) => void = () => {};
    const started = new Promise<RunningAgent>((resolve) => {
      made = resolve;
    });
    if (this.#options.isAlone !== true)
      await this.#listenToPeers(async (...call) => (await started).peer(...call), config);
    if (config.server && config.ports.gateway > 0) {
      const at = { address: config.bindAddress, port: config.ports.gateway, ...this.#protection("gateway") };
      await this.#open(
        "ports.gateway, -bind",
        listenGateway(async () => (await started).gateway, at),
      );
    }
    const options: AgentOptions = {
      config,
      platform,
      stopped: (exitCode) => {
        this.#hasFailed ||= exitCode !== 0;
        this.#options.stopped(exitCode);
      },
      introToken: () => readIntroToken(config),
      migration: async (agent) => (await import("./consul-transport.ts")).loadMigration(agent),
      backupStore,
    };
    const running = await startAgent(options, { pools: poolConstructors, features: [...features, upgradeCheck] });
    this.#running = running;
    // Before any listener opens, or an early request would be told that there are no files to reload.
    running.agent.onReload = () => this.#reload(running);
    made(running);
    // Run any timer that fired while the agent was starting.
    running.wake();
    if (!config.disableRemoteExec)
      this.#listeners.push((await import("./remote-exec.ts")).serveRemoteExec(running.agent));
    await this.#listen(running, config);
    // Last, so that a gRPC port never takes the address of another listener.
    if (backupStore === undefined) {
      this.#listeners.push((this.#grpc = new GrpcPorts(running.agent, config, this.#room, this.#tls)));
      await this.#grpc.update(running.agent.reloaded);
    }

    this.#warn(running, this.#options.warnings, config);
    if (config.pidFile !== "") {
      writePid(config.pidFile);
      this.#pidFile = config.pidFile;
    }
    this.#stopWatching = this.#watch?.start(() => this.tryReload());
    return running;
  }

  /** Rereads the configuration. An error in it is logged, since there is no caller to report to. */
  tryReload(): void {
    try {
      if (this.#running !== null) this.#reload(this.#running);
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
    }
  }

  get isDraining(): boolean {
    return this.#draining !== undefined;
  }

  /**
   * Closes the HTTP ports, and answers the requests that have begun.
   * @param isBusy true while the program that embeds the agent waits for a request of its own
   */
  async drain(isBusy: () => boolean = () => false): Promise<void> {
    const agent = this.#running?.agent;
    const queries = this.#queries;
    if (this.#hasFailed || agent === undefined || queries === null) return;
    const isHurried = (): boolean => this.isHurried || this.#hasFailed;
    await (this.#draining ??= drainRequests({ agent, listeners: this.#http, queries, isBusy, isHurried }));
  }

  /** Drains, stops the agent and frees what it holds. */
  async close(): Promise<void> {
    this.#stopWatching?.();
    await this.drain();
    await Promise.all([...this.#listeners, ...this.#http].map((listener) => listener.close()));
    // A running agent closes its own log.
    await (this.#running?.stop() ?? this.#log?.close());
    this.#platform?.close();
    // Remove the PID file before unlocking the data directory, because the next agent writes its own.
    if (this.#pidFile !== "") removePid(this.#pidFile);
    await this.#lastSeen?.close();
    await this.#lock?.release();
    await this.#syslog?.close();
    this.sink.close();
  }

  #readConfig(): ConfigResult {
    return readConfig(this.#options.flags, [...this.#fromServers, ...(this.#options.sources ?? [])]);
  }

  async #autoConfigure(blobs: Blobs, { report }: LogSink): Promise<void> {
    const tls = this.#tls as NodeTls;
    const source = await settingsFromServers(this.#config, { blobs, report, peers: tls.peers as Peers });
    this.#addSettings([source], "delete auto-config.json to ask the servers again");
  }

  #addSettings(sources: ConfigSource[], remedy: string): void {
    this.#fromServers = sources;
    const read = this.#readConfig();
    if ("errors" in read) throw new OperationalError("refused", `${read.errors.join("; ")}; ${remedy}`);
    this.#config = read.config;
    this.#tls?.prepareReload(read.config)();
  }

  async #consulDataDir(): Promise<ConsulDataDir | null> {
    const dir = this.#config.takeOverDir;
    if (dir === "") return null;
    return new (await import("./storage/consul-data-dir.ts")).ConsulDataDir(dir, this.#config.dataDir);
  }

  /** @param notice called for each repair made after a crash */
  async #storage(notice: (message: string) => void): Promise<{ log: LogStore; blobs: Blobs; raftFiles?: TextFiles }> {
    const { dataDir } = this.#config;
    if (dataDir === "") return { log: new MemoryLogStore(), blobs: new MemoryBlobs() };
    this.#lock = await acquireDataDir(dataDir);
    ignoreDataDir(dataDir);
    keepSpareDescriptors();
    const aside = this.#config.server ? await setAsideIfAsked(dataDir) : null;
    if (aside !== null)
      notice(`this server joins as a new one. Delete its earlier data in ${aside} once it is a voter`);
    const { segmentBytes } = this.#config.raft;
    const lost = (error: OperationalError): void => {
      // A write that was under way reports the same error first.
      setImmediate(() => this.#hasFailed || this.#running?.agent.failed(error));
    };
    const log = await openLogStore(join(dataDir, "raft"), { notice, lost, segmentBytes });
    this.#log = log;
    return { log, blobs: await openBlobs(dataDir), raftFiles: textFiles(await openBlobs(join(dataDir, "raft"))) };
  }

  async #listen(running: RunningAgent, config: AgentConfig): Promise<void> {
    const { httpConfig, limits } = config;
    const { noteRequest } = this.#options;
    const noted: RunningAgent["handle"] = (request) => {
      noteRequest?.(request);
      return running.handle(request);
    };
    const { handle } = (this.#queries = new WaitingQueries(noteRequest === undefined ? running.handle : noted));
    const httpOptions = (at: ListenAddress, name: ListenerName): HttpListenerOptions => ({
      ...(at.type === "tcp"
        ? { address: at.host, port: at.port }
        : { address: "", port: 0, unix: { ...config.unixSockets, path: at.path } }),
      connectionsPerClientMax: limits.httpMaxConnsPerClient,
      headerRoom: running.headerRoom,
      readTimeoutMs: httpConfig.readTimeoutMs,
      headersTimeoutMs: httpConfig.readHeaderTimeoutMs,
      writeTimeoutMs: httpConfig.writeTimeoutMs,
      idleTimeoutMs: httpConfig.idleTimeoutMs,
      ...this.#limits(name),
      ...(httpConfig.headerBytesMax > 0 ? { headersMaxBytes: httpConfig.headerBytesMax } : {}),
    });
    for (const at of config.addresses.http) {
      const advice =
        at.type === "tcp"
          ? `the client's URL for this agent must begin with http://, as in http://${at.host}:${at.port}`
          : `the client's address for this agent must be unix://${at.path}`;
      this.#http.push(
        await this.#runtime.listenHttp(handle, {
          ...httpOptions(at, "http"),
          spokeTls: (from) =>
            running.agent.logs.log("warn", "agent.http", "a client attempted TLS on a plain HTTP port", {
              from,
              advice,
            }),
        }),
      );
    }
    for (const at of config.addresses.dns.filter((each) => each.type === "tcp")) {
      const options = { address: at.host, port: at.port, ...this.#limits("dns") };
      this.#listeners.push(await this.#runtime.listenDns(running.dns, options));
    }
    const tls = this.#tls;
    if (tls === undefined) return;
    for (const at of config.addresses.https) this.#http.push(await tls.listenHttps(handle, httpOptions(at, "https")));
    for (const at of config.addresses.dnsTls.filter((each) => each.type === "tcp")) {
      const options = { address: at.host, port: at.port, ...this.#limits("dns_tls") };
      await this.#open("ports.dns_tls", listenDnsTcp(running.dns, options, tls.dnsAcceptor()));
    }
  }

  /** The options that protect one port for calls between agents. */
  #protection(name: ListenerName): LimitOptions & Pick<CallListenerOptions, "security"> {
    return { ...this.#limits(name), security: this.#tls?.callSecurity(name === "gateway") };
  }

  #limits(name: ListenerName): LimitOptions {
    return { room: this.#room, report: limitReport(name, () => this.#running?.agent) };
  }

  async #listenToPeers(handle: PeerHandle, config: AgentConfig): Promise<void> {
    const peer = this.#fence?.incoming(handle, () => this.#running?.agent) ?? handle;
    const max = config.limits.rpcMaxConnsPerClient;
    const limit = max > 0 ? { perClientMax: serverPortLimit(max, () => this.#running?.agent) } : {};
    const refuses = (start: Uint8Array): boolean => this.#running?.agent.encryption.refuses(start) === true;
    const at = { address: reachable(config.bindAddress, config), port: config.ports.server, refuses, ...limit };
    if (config.server && at.port > 0)
      await this.#open(
        "-server-port, -bind",
        this.#runtime.listenPeers(peer, { ...at, ...this.#protection("server") }),
      );
    if (config.gossipLan.port > 0) await this.#listenGossip(peer, "lan", config.gossipLan);
    if (config.server && config.gossipWan !== null) await this.#listenGossip(peer, "wan", config.gossipWan);
  }

  #listenGossip(
    peer: PeerHandle,
    kind: "lan" | "wan",
    { bindAddress: address, port }: GossipPoolConfig,
  ): Promise<void> {
    const path = `/gossip/1/${kind}`;
    return this.#open(
      `-serf-${kind}-port, -serf-${kind}-bind`,
      listenGossip(peer, { address: reachable(address, this.#config), port, path, ...this.#protection("gossip") }),
    );
  }

  /** @throws OperationalError that names the flags for choosing another address. */
  async #open(flags: string, opening: Promise<Closable>): Promise<void> {
    try {
      this.#listeners.push(await opening);
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      throw new OperationalError(error.code, `${error.message} (${flags})`, { cause: error });
    }
  }

  /** Rereads the configuration. @throws OperationalError if it is invalid; the agent then keeps the old one. */
  #reload(running: RunningAgent): void {
    try {
      this.#applyFiles(running);
    } catch (error) {
      this.#options.reloaded?.("the configuration was refused: see the log");
      throw error;
    }
    this.#options.reloaded?.(protectionFault(running.agent.pendingProtections));
  }

  #applyFiles(running: RunningAgent): void {
    running.agent.log.info("Reloading configuration...");
    const read = this.#readConfig();
    if ("errors" in read) {
      running.agent.log.error("Reloading the configuration failed", { error: read.errors.join("; ") });
      throw new OperationalError("refused", read.errors.join("\n"));
    }
    this.sink.level = read.config.logLevel;
    this.#warn(running, read.warnings, read.config);
    this.#tlsPaths = tlsPaths(read.config);
    try {
      refuseEnablingTls(this.#config, read.config);
      const isFenced = isLoopbackOnly(this.#config, running.agent.encryption.enabled, read.config);
      // The new settings would restrict this server to loopback. That could cut a cluster apart, which only a start can
      // tell.
      if (isFenced && this.#fence?.isUp !== true)
        throw new OperationalError("refused", `these settings need a restart: ${LOOPBACK_ONLY}`);
      const useCertificates = this.#tls?.prepareReload(read.config);
      running.reload({ ...read.config, nodeId: running.agent.config.nodeId });
      useCertificates?.();
      if (this.#fence !== undefined) this.#fence.isUp = isFenced;
    } catch (error) {
      running.agent.log.error("Reloading the configuration failed", { error });
      throw error;
    }
    for (const listener of this.#http) listener.limit(read.config.limits.httpMaxConnsPerClient);
    void this.#grpc?.update(read.config);
  }

  /** Logs configuration warnings that are new. */
  #warn({ agent }: RunningAgent, ofFiles: readonly string[], config: AgentConfig): void {
    const complaint = this.#room.complaint(config.limits.httpMaxConnsPerClient);
    const exposure = exposureWarning(agent.config, agent.encryption.enabled, config);
    const warnings = [...ofFiles, complaint, exposure, remoteExecWarning(agent.config)].filter((line) => line !== null);
    warnings.push(...idleSettingWarnings(config));
    for (const warning of warnings) if (!this.#warnings.includes(warning)) agent.log.warn(warning);
    this.#warnings = warnings;
  }
}

/** Refuses a reload that enables TLS. It must not appear to succeed, since open ports would stay without TLS. */
function refuseEnablingTls(before: AgentConfig, after: AgentConfig): void {
  const isFirstUse = tlsSettingInUse(before) === null && tlsSettingInUse(after) !== null;
  if (isFirstUse || (usesTlsBetweenAgents(after) && !usesTlsBetweenAgents(before)))
    throw new OperationalError("refused", "tls: a reload cannot turn TLS on; restart the agent");
}

// Runs an agent process on Node, Bun and Deno: configuration, data directory, listeners, banner, signals and shutdown.
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CLUSTER_ID_BLOB } from "../../src/agent/pool/cluster-id.ts";
import type { AgentConfig, ListenAddress } from "../../src/config/agent-config.ts";
import { type AgentFlags, agentUsage, parseAgentFlags } from "../../src/config/agent-flags.ts";
import type { GossipPoolConfig } from "../../src/config/config-types.ts";
import type { ConfigSource } from "../../src/config/merge.ts";
import { exposureWarning, lonelyAdvice, refusalAdvice, remoteExecWarning } from "../../src/config/start-advice.ts";
import { tlsSettingInUse, usesTlsBetweenAgents } from "../../src/config/tls-config.ts";
import { MemoryBlobs, MemoryLogStore } from "../../src/host/memory-store.ts";
import { createAgent, type RunningAgent } from "../../src/index.ts";
import type { Blobs, LogStore, Peers } from "../../src/platform.ts";
import type { StateStore } from "../../src/state/store.ts";
import { OperationalError } from "../../src/types/error.ts";
import { whenShellEnds } from "../script-shell.ts";
import { readIntroToken, settingsFromServers } from "./auto-config.ts";
import { banner } from "./banner.ts";
import type { CallListenerOptions } from "./call-listener.ts";
import { interfaceAddresses, readConfig } from "./config-files.ts";
import { ConfigWatch, tlsPaths } from "./config-watch.ts";
import { DescriptorBudget, descriptorLimit } from "./descriptors.ts";
import { listenDnsTcp } from "./dns-tcp.ts";
import { listenGateway } from "./gateway.ts";
import { listenGossip } from "./gossip.ts";
import { heapWatch } from "./heap-watch.ts";
import type { Handle, HttpListener, HttpListenerOptions } from "./http.ts";
import { LogSink, print } from "./log-output.ts";
import { listenPeers, type PeerHandle, type PeerListener } from "./peers.ts";
import { NodePlatform } from "./platform.ts";
import { serverPortLimit } from "./server-port-limit.ts";
import { selfCommand } from "./self-command.ts";
import { keepSpareDescriptors } from "./spare-descriptors.ts";
import { openBlobs } from "./storage/blobs.ts";
import type { ConsulDataDir } from "./storage/consul-data-dir.ts";
import { acquireDataDir, type DataDirLock } from "./storage/data-dir-lock.ts";
import { trackLastSeen } from "./storage/last-seen.ts";
import { openLogStore } from "./storage/log-store.ts";
import { withNodeId } from "./storage/node-id.ts";
import type { NodeTls } from "./tls/agent-tls.ts";

/** The parts that differ between runtimes. */
export interface Runtime {
  name: "node" | "bun" | "deno";
  listenHttp(handle: Handle, options: HttpListenerOptions): Promise<HttpListener>;
  listenPeers(handle: PeerHandle, options: CallListenerOptions): Promise<PeerListener>;
  httpPeers(): Peers;
  listenDns(handle: DnsHandle, options: CallListenerOptions): Promise<{ port: number; close(): Promise<void> }>;
  /** Tells systemd that the API is ready, if systemd is waiting. @returns the reason for a failure, or null */
  tellReady(): string | null;
}
export type DnsHandle = (
  packet: Uint8Array,
  transport: "udp" | "tcp",
  from: string,
) => Uint8Array | null | Promise<Uint8Array | null>;

/** Runs the `agent` command until it ends, and returns the exit code. */
export async function runAgent(args: readonly string[], runtime: Runtime, backupStore?: StateStore): Promise<number> {
  const flags = parseAgentFlags(args);
  if ("error" in flags) {
    if (flags.help) console.log(agentUsage("proconsul"));
    else console.error(`${flags.error}\n\n${agentUsage("proconsul")}`);
    return flags.help ? 0 : 1;
  }
  const read = readConfig(flags);
  if ("errors" in read) {
    for (const error of read.errors) console.error(`==> ${error}`);
    for (const line of refusalAdvice(read.errors, flags, interfaceAddresses())) console.error(`    ${line}`);
    return 1;
  }
  const { config, warnings } = read;
  const process_ = new AgentProcess(config, flags, runtime);
  try {
    return await process_.run(warnings, backupStore);
  } catch (error) {
    console.error(
      `==> Error starting agent: ${error instanceof OperationalError ? error.message : ((error as Error).stack ?? error)}`,
    );
    return 1;
  } finally {
    await process_.close();
  }
}

/** Interval between heap usage checks. */
const HEAP_CHECK_MS = 1000;

interface Closable {
  close(): Promise<void>;
}

class AgentProcess {
  #config: AgentConfig;
  /** The settings from auto_config. */
  #fromServers: ConfigSource[] = [];
  readonly #flags: AgentFlags;
  readonly #runtime: Runtime;
  readonly #listeners: Closable[] = [];
  readonly #http: HttpListener[] = [];
  readonly #room = new DescriptorBudget(descriptorLimit(), (message) => this.#running?.agent.log.error(message));
  readonly #watch: ConfigWatch | null;
  /** The TLS files of the configuration that was read last. */
  #tlsPaths: readonly string[];
  #tls: NodeTls | undefined;
  #syslog: Closable | null = null;
  #lastSeen: Closable | null = null;
  #lock: DataDirLock | null = null;
  /** The PID file's path; "" until it has been written. */
  #pidFile = "";
  #running: RunningAgent | null = null;
  /** Configuration warnings that have already been logged. */
  #warnings: readonly string[] = [];

  constructor(config: AgentConfig, flags: AgentFlags, runtime: Runtime) {
    this.#config = config;
    this.#flags = flags;
    this.#runtime = runtime;
    this.#tlsPaths = tlsPaths(config);
    this.#watch = config.autoReloadConfig ? new ConfigWatch(() => [...flags.configPaths, ...this.#tlsPaths]) : null;
  }

  async run(warnings: readonly string[], backupStore: StateStore | undefined): Promise<number> {
    const sink = new LogSink({
      level: this.#config.logLevel,
      json: this.#config.logJson,
      file: this.#config.logFile,
      rotateBytes: this.#config.logRotateBytes,
      rotateDurationMs: this.#config.logRotateDurationMs,
      rotateMaxFiles: this.#config.logRotateMaxFiles,
    });
    if (this.#config.syslog !== null) this.#syslog = await sink.openSyslog(this.#config.syslog);
    // Watch the heap during startup too. Bun is skipped because it does not use V8.
    const warn = (message: string): void => sink.report({ type: "log", level: "warn", module: "agent", message });
    if (this.#runtime.name !== "bun") setInterval(heapWatch(warn), HEAP_CHECK_MS).unref();
    if (tlsSettingInUse(this.#config) !== null) {
      const { NodeTls } = await import("./tls/agent-tls.ts");
      this.#tls = new NodeTls(this.#config, sink.report);
    }
    const consulDir = await this.#consulDataDir();
    const { raftFiles, ...stores } = await this.#storage((message) =>
      sink.report({ type: "log", level: "warn", module: "agent.server.raft", message }),
    );
    for (const message of (await consulDir?.copyTo(stores.blobs)) ?? [])
      sink.report({ type: "log", level: "info", module: "agent", message });
    this.#lastSeen = await trackLastSeen(this.#config, stores.blobs, warn);
    if (this.#config.enrolment.mode === "auto_config") await this.#autoConfigure(stores.blobs, sink);
    const advice = (await stores.blobs.read(CLUSTER_ID_BLOB)) === null ? lonelyAdvice(this.#config) : null;
    const config = await withNodeId(this.#config, stores.blobs);
    let end: (code: number) => void = () => {};
    const ended = new Promise<number>((resolve) => {
      end = resolve;
    });
    const platform = new NodePlatform({
      ...stores,
      ...(raftFiles === undefined ? {} : { raftFiles }),
      report: sink.report,
      wake: () => this.#running?.wake(),
      peers: this.#runtime.httpPeers(),
      tls: this.#tls,
      watchesConfig: true,
      tool: selfCommand(),
    });
    if (backupStore === undefined) print(`==> Starting Proconsul agent...\n${banner(config, this.#runtime.name)}\n`);
    if (advice !== null) print(`==> ${advice}\n`);
    // Listen first: other agents may call as soon as this one starts, and bind errors must surface before then. Early
    // calls wait until it has started.
    let made: (running: RunningAgent) => void = () => {};
    const started = new Promise<RunningAgent>((resolve) => {
      made = resolve;
    });
    if (backupStore === undefined)
      await this.#listenToPeers(async (path, body, from) => (await started).peer(path, body, from), config);
    if (config.server && config.ports.gateway > 0) {
      const at = { address: config.bindAddress, port: config.ports.gateway, ...this.#protection() };
      await this.#open(
        "ports.gateway, -bind",
        listenGateway(async () => (await started).gateway, at),
      );
    }
    const running = await createAgent({
      config,
      platform,
      stopped: end,
      introToken: () => readIntroToken(config),
      migration: async (agent) => (await import("./migration.ts")).loadMigration(agent),
      backupStore,
    });
    this.#running = running;
    made(running);
    // Run any timer that fired while the agent was starting.
    running.wake();
    if (!config.disableRemoteExec)
      this.#listeners.push((await import("./remote-exec.ts")).serveRemoteExec(running.agent));
    await this.#listen(running, config);

    this.#warn(running, warnings, config);
    if (config.pidFile !== "") {
      writePid(config.pidFile);
      this.#pidFile = config.pidFile;
    }
    const signals = this.#signals(running, sink, end);
    const mute = this.#runtime.tellReady();
    if (mute !== null)
      running.agent.log.warn(
        `cannot notify systemd, which will stop this agent: set Type=exec in the [Service] section of its unit`,
        { error: mute },
      );
    try {
      return await ended;
    } finally {
      signals();
    }
  }

  async close(): Promise<void> {
    await Promise.all([...this.#listeners, ...this.#http].map((listener) => listener.close()));
    await this.#running?.stop();
    // Remove the PID file before unlocking the data directory, because the next agent writes its own.
    if (this.#pidFile !== "") removePid(this.#pidFile);
    await this.#lastSeen?.close();
    await this.#lock?.release();
    await this.#syslog?.close();
  }

  async #autoConfigure(blobs: Blobs, { report }: LogSink): Promise<void> {
    const tls = this.#tls as NodeTls;
    this.#fromServers = [await settingsFromServers(this.#config, { blobs, report, peers: tls.peers as Peers })];
    const read = readConfig(this.#flags, this.#fromServers);
    if ("errors" in read)
      throw new OperationalError(
        "refused",
        `${read.errors.join("; ")}; delete auto-config.json to ask the servers again`,
      );
    this.#config = read.config;
    tls.prepareReload(read.config)();
  }

  async #consulDataDir(): Promise<ConsulDataDir | null> {
    const dir = this.#config.takeOverDir;
    if (dir === "") return null;
    return new (await import("./storage/consul-data-dir.ts")).ConsulDataDir(dir, this.#config.dataDir);
  }

  /** @param notice called for each repair made after a crash */
  async #storage(notice: (message: string) => void): Promise<{ log: LogStore; blobs: Blobs; raftFiles?: Blobs }> {
    const { dataDir } = this.#config;
    if (dataDir === "") return { log: new MemoryLogStore(), blobs: new MemoryBlobs() };
    this.#lock = await acquireDataDir(dataDir);
    keepSpareDescriptors();
    const log = await openLogStore(join(dataDir, "raft"), { notice, segmentBytes: this.#config.raft.segmentBytes });
    return { log, blobs: await openBlobs(dataDir), raftFiles: await openBlobs(join(dataDir, "raft")) };
  }

  async #listen(running: RunningAgent, config: AgentConfig): Promise<void> {
    const { httpConfig, limits } = config;
    const httpOptions = (at: ListenAddress): HttpListenerOptions => ({
      ...(at.type === "tcp"
        ? { address: at.host, port: at.port }
        : { address: "", port: 0, unix: { ...config.unixSockets, path: at.path } }),
      connectionsPerClientMax: limits.httpMaxConnsPerClient,
      readTimeoutMs: httpConfig.readTimeoutMs,
      headersTimeoutMs: httpConfig.readHeaderTimeoutMs,
      writeTimeoutMs: httpConfig.writeTimeoutMs,
      idleTimeoutMs: httpConfig.idleTimeoutMs,
      room: this.#room,
      ...(httpConfig.headerBytesMax > 0 ? { headersMaxBytes: httpConfig.headerBytesMax } : {}),
    });
    for (const at of config.addresses.http) {
      const advice =
        at.type === "tcp"
          ? `the client's URL for this agent must begin with http://, as in http://${at.host}:${at.port}`
          : `the client's address for this agent must be unix://${at.path}`;
      this.#http.push(
        await this.#runtime.listenHttp(running.handle, {
          ...httpOptions(at),
          spokeTls: (from) =>
            running.agent.logs.log("warn", "agent.http", "a client attempted TLS on a plain HTTP port", {
              from,
              advice,
            }),
        }),
      );
    }
    for (const at of config.addresses.dns.filter((each) => each.type === "tcp")) {
      const options = { address: at.host, port: at.port, room: this.#room };
      this.#listeners.push(await this.#runtime.listenDns(running.dns, options));
    }
    const tls = this.#tls;
    if (tls === undefined) return;
    for (const at of config.addresses.https) this.#http.push(await tls.listenHttps(running.handle, httpOptions(at)));
    for (const at of config.addresses.dnsTls.filter((each) => each.type === "tcp")) {
      const options = { address: at.host, port: at.port, room: this.#room };
      await this.#open("ports.dns_tls", listenDnsTcp(running.dns, options, tls.dnsAcceptor()));
    }
  }

  /** The options that protect one port for calls between agents. */
  #protection(): Pick<CallListenerOptions, "room" | "security"> {
    return { room: this.#room, security: this.#tls?.callSecurity() };
  }

  async #listenToPeers(peer: PeerHandle, config: AgentConfig): Promise<void> {
    const max = config.limits.rpcMaxConnsPerClient;
    const limit = max > 0 ? { admit: serverPortLimit(max, () => this.#running?.agent) } : {};
    // The native servers of Bun and Deno reveal neither connections nor the caller's certificate.
    const listen = max > 0 || usesTlsBetweenAgents(config) ? listenPeers : this.#runtime.listenPeers;
    if (config.server && config.ports.server > 0)
      await this.#open(
        "-server-port, -bind",
        listen(peer, { address: config.bindAddress, port: config.ports.server, ...this.#protection(), ...limit }),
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
      listenGossip(peer, { address, port, path, ...this.#protection() }),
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

  /** Handles signals as Consul does. Returns a function that removes the handlers. */
  #signals(running: RunningAgent, sink: LogSink, end: (code: number) => void): () => void {
    const { log } = running.agent;
    let ending = false;
    const stop = (signal: string, leave: boolean): void => {
      log.info("Caught", { signal });
      if (ending) {
        end(1);
        return;
      }
      ending = true;
      if (!leave) {
        running.handOver().then(
          () => end(1),
          () => end(1),
        );
        return;
      }
      log.info("Gracefully shutting down agent...");
      running.leave().then(
        () => end(0),
        () => end(1),
      );
    };
    const interrupt = (): void => stop("interrupt", !this.#config.skipLeaveOnInterrupt);
    const terminate = (): void => stop("terminated", this.#config.leaveOnTerminate);
    const reload = (): void => {
      try {
        this.#reload(running, sink);
      } catch (error) {
        // The configuration error has been logged, and there is no caller to report to.
        if (!(error instanceof OperationalError)) throw error;
      }
    };
    const hangUp = (): void => {
      log.info("Caught", { signal: "hangup" });
      reload();
    };
    const stopWatching = this.#watch?.start(reload);
    running.agent.onReload = () => this.#reload(running, sink);
    process.on("SIGINT", interrupt).on("SIGTERM", terminate).on("SIGHUP", hangUp);
    const stopLooking = whenShellEnds(terminate);
    return () => {
      stopLooking();
      stopWatching?.();
      process.off("SIGINT", interrupt).off("SIGTERM", terminate).off("SIGHUP", hangUp);
    };
  }

  /** Rereads the configuration. @throws OperationalError if it is invalid; the agent then keeps the old one. */
  #reload(running: RunningAgent, sink: LogSink): void {
    running.agent.log.info("Reloading configuration...");
    const read = readConfig(this.#flags, this.#fromServers);
    if ("errors" in read) {
      running.agent.log.error("Reloading the configuration failed", { error: read.errors.join("; ") });
      throw new OperationalError("refused", read.errors.join("\n"));
    }
    sink.level = read.config.logLevel;
    this.#warn(running, read.warnings, read.config);
    this.#tlsPaths = tlsPaths(read.config);
    try {
      refuseEnablingTls(this.#config, read.config);
      const useCertificates = this.#tls?.prepareReload(read.config);
      running.reload({ ...read.config, nodeId: running.agent.config.nodeId });
      useCertificates?.();
    } catch (error) {
      running.agent.log.error("Reloading the configuration failed", { error });
      throw error;
    }
    for (const listener of this.#http) listener.limit(read.config.limits.httpMaxConnsPerClient);
  }

  /** Logs configuration warnings that are new. */
  #warn({ agent }: RunningAgent, ofFiles: readonly string[], { limits }: AgentConfig): void {
    const complaint = this.#room.complaint(limits.httpMaxConnsPerClient);
    const warnings = [...ofFiles, complaint, exposureWarning(agent.config), remoteExecWarning(agent.config)].filter(
      (line) => line !== null,
    );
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

function writePid(path: string): void {
  try {
    writeFileSync(path, String(process.pid));
  } catch (error) {
    throw new OperationalError("storage-failed", `Could not write pid file ${path}: ${(error as Error).message}`, {
      cause: error,
    });
  }
}

function removePid(path: string): void {
  try {
    rmSync(path, { force: true });
  } catch {
    // Permission to write a file does not imply permission to delete it.
  }
}

// The platform of Node, Bun and Deno: clocks, the timer, sockets and subprocesses, all built on `node:*` modules.
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import type { ConnectionOptions } from "node:tls";
import { TIMER_MS_MAX } from "../../src/util/duration.ts";
import type {
  AgentTls,
  Blobs,
  Cipher,
  Compression,
  DnsClient,
  Exec,
  HostFacts,
  Http2Probe,
  HttpProbe,
  LogStore,
  Peers,
  Platform,
  ProfileOrder,
  ReportEvent,
  RotatedFile,
  RotatedFileOptions,
  TcpProbe,
} from "../../src/platform.ts";
import { joinHostPort } from "../../src/util/ip-address.ts";
import { readableError } from "./file-error.ts";
import { hostFacts, ownAddresses, runtimeFacts } from "./host/facts.ts";
import { dialCheck } from "./checks/check-dial.ts";
import { checkTlsOptions, withGoCompatibility } from "./checks/check-tls.ts";
import { cipher } from "./cipher.ts";
import { cloudLookup } from "./cloud-lookup.ts";
import { nativeHash } from "../../src/util/native-hash.ts";
import { compression, gzip } from "./compression.ts";
import { gzipStreams } from "./gzip-streams.ts";
import { dialError, dialTimeout } from "./sockets/dial-error.ts";
import { withGossip } from "./peers/call-client.ts";
import { http2ProbeBy } from "./checks/http2-transport.ts";
import { httpProbeBy } from "./checks/http-transport.ts";
import { knock } from "./peers/knock.ts";
import type { LoopbackFence } from "./peers/loopback-fence.ts";
import { descriptorLimit } from "./sockets/descriptor-limit.ts";
import { recurse } from "./dns.ts";
import { forwardingAddresses } from "./host/forwarding-addresses.ts";
import { liveBytes } from "./host/collect-when-short.ts";
import { cacheBytes, heapUse, residentUse } from "./host/heap-watch.ts";
import { memoryLimit } from "./host/memory-limit.ts";
import { stallAwareTimeout } from "./checks/stall-aware-timeout.ts";
import { runProgram } from "./checks/run-program.ts";
import { portNamed } from "./checks/service-ports.ts";
import { checkRefusal, systemCheck } from "./checks/system-checks.ts";
import { engineFacts, hostUsage } from "./host/usage.ts";
import { acceptedCount } from "./sockets/open-port.ts";
import { LogFile } from "./telemetry/log-file.ts";
import { httpPeers } from "./peers.ts";
import type { NodeTls } from "./tls/agent-tls.ts";
import { verifiedFetch } from "./tls/outside-fetch.ts";
import { openWebSocket } from "./sockets/web-socket.ts";
import { hostname } from "./host/system-answers.ts";
import { onDisk } from "./host/thread-pool.ts";
import { addressesOf } from "./lookup/look-up.ts";

/** Options for `NodePlatform`. */
export interface NodePlatformOptions {
  log: LogStore;
  blobs: Blobs;
  registrations?: Blobs | undefined;
  raftFiles?: Platform["raftFiles"];
  report(event: ReportEvent): void;
  /** Called when the platform's timer fires. */
  wake(): void;
  /** The transport for calls to other agents. Defaults to Node's. */
  peers?: Peers;
  /** Set by the `agent` command, which also secures its listeners with it. */
  tls?: NodeTls | undefined;
  fence?: LoopbackFence | undefined;
  /** The caller implements `auto_reload_config`. */
  watchesConfig?: boolean;
  grpcAddresses?: Platform["grpcAddresses"];
  /**
   * The words that start the `proconsul` command. The server runs it to verify its backups, so without them it cannot.
   */
  tool?: readonly string[];
}

/** The platform that Node, Deno and Bun share. */
export class NodePlatform implements Platform {
  readonly log: LogStore;
  readonly blobs: Blobs;
  readonly registrations?: Blobs;
  readonly raftFiles?: NonNullable<Platform["raftFiles"]>;
  readonly report: (event: ReportEvent) => void;
  readonly peers: Peers;
  readonly http: HttpProbe;
  readonly http2: Http2Probe;
  readonly tcp: TcpProbe;
  readonly tls?: AgentTls;
  readonly watchesConfig: boolean;
  readonly grpcAddresses: Platform["grpcAddresses"];
  readonly memoryBytes: number = memoryLimit();
  readonly cacheBytes: number = cacheBytes();
  readonly dns: DnsClient = { recurse };
  readonly exec: Exec = { run: runProgram, isWindows: process.platform === "win32" };
  readonly host: HostFacts = {
    hostname: hostname(),
    facts: hostFacts,
    runtime: runtimeFacts,
    memory: () => this.#memory(),
    openFilesMax: () => [descriptorLimit()].find(Number.isFinite) ?? null,
    heap: heapUse,
    resident: residentUse,
    liveBytes,
    engine: engineFacts,
    usage: hostUsage,
    addresses: ownAddresses,
    forwardingAddresses,
  };
  readonly readFile: NonNullable<Platform["readFile"]> = (path) => onDisk(() => readFile(path)).catch(() => null);
  readonly readSecretFile = (path: string): string => {
    try {
      return readFileSync(path, "utf8");
    } catch (error) {
      throw readableError(path, error, true);
    }
  };
  readonly knock: typeof knock = knock;
  readonly accepted: () => number = acceptedCount;
  readonly systemCheck: typeof systemCheck = systemCheck;
  readonly portNamed: typeof portNamed = portNamed;
  readonly checkRefusal: typeof checkRefusal = checkRefusal;
  readonly discover: NonNullable<Platform["discover"]> = cloudLookup;
  readonly sendStatsd: NonNullable<Platform["sendStatsd"]> = async (...args) =>
    (await import("./telemetry/statsd-sender.ts")).sendStatsd(...args);
  readonly compression: Compression = compression;
  readonly gzip: typeof gzip = gzip;
  readonly gzipStreams: typeof gzipStreams = gzipStreams;
  readonly cipher: Cipher = cipher;
  readonly webSocket: NonNullable<Platform["webSocket"]> = openWebSocket;
  readonly openArchive: NonNullable<Platform["openArchive"]>;
  readonly #wake: () => void;
  #timer: NodeJS.Timeout | undefined;
  #immediate: NodeJS.Immediate | undefined;
  #isClosed = false;
  #lastMemory: ReturnType<HostFacts["memory"]> = { rss: 0, heapUsed: 0, heapTotal: 0 };

  constructor(options: NodePlatformOptions) {
    nativeHash.sha256 = sha256;
    this.log = options.log;
    this.blobs = options.blobs;
    if (options.registrations !== undefined) this.registrations = options.registrations;
    if (options.raftFiles !== undefined) this.raftFiles = options.raftFiles;
    this.report = options.report;
    this.#wake = options.wake;
    this.openArchive = async (config, datacenter) =>
      (await import("./backup/open-archive.ts")).archivePlace(config, datacenter, options.tool);
    this.grpcAddresses = options.grpcAddresses;
    this.watchesConfig = options.watchesConfig ?? false;
    if (options.tls !== undefined) this.tls = options.tls;
    const peers = options.tls?.peers ?? withGossip(options.peers ?? httpPeers());
    this.peers = options.fence?.outgoing(peers) ?? peers;
    const tlsOptions = options.tls?.checkOptions ?? checkTlsOptions;
    this.http = httpProbeBy(process.env, tlsOptions);
    this.http2 = http2ProbeBy(tlsOptions);
    this.tcp = {
      connect: (host, port, timeoutMs, tls) =>
        connectTcp(host, port, timeoutMs, tls && withGoCompatibility(tlsOptions(tls, host))),
    };
  }

  now(): number {
    return performance.now();
  }

  wall(): number {
    return Date.now();
  }

  wakeAt(at: number | null): void {
    clearTimeout(this.#timer);
    clearImmediate(this.#immediate);
    this.#timer = undefined;
    this.#immediate = undefined;
    if (at === null || this.#isClosed) return;
    const delay = Math.ceil(at - performance.now());
    // Run a due timer at the end of this turn. `setTimeout` would add at least a millisecond.
    if (delay <= 0) this.#immediate = setImmediate(() => this.#wake());
    else this.#timer = setTimeout(() => this.#wake(), Math.min(delay, TIMER_MS_MAX));
  }

  /** Clears the timer for good, so that a stopped agent does not keep the program alive. */
  close(): void {
    this.#isClosed = true;
    this.wakeAt(null);
  }

  random(length: number): Uint8Array<ArrayBuffer> {
    return crypto.getRandomValues(new Uint8Array(length));
  }

  sha256(): ReturnType<typeof createHash> {
    return sha256();
  }

  async profile(order: ProfileOrder): Promise<Uint8Array<ArrayBuffer>> {
    return (await import("./profiles/profiler.ts")).takeProfile(order);
  }

  rotatedFile(options: RotatedFileOptions): RotatedFile {
    return new LogFile(options);
  }

  fetch(request: Request): Promise<Response> {
    return verifiedFetch(request);
  }

  /** Reading memory usage needs a descriptor. If none is free, this returns the previous value. */
  #memory(): ReturnType<HostFacts["memory"]> {
    try {
      this.#lastMemory = process.memoryUsage();
    } catch (error) {
      const message = `Could not read the memory in use: ${(error as Error).message}`;
      this.report({ type: "log", level: "warn", module: "agent", message });
    }
    return this.#lastMemory;
  }

  resolve(name: string): Promise<readonly string[]> {
    return addressesOf(name);
  }
}

async function connectTcp(host: string, port: number, timeoutMs: number, tls?: ConnectionOptions): Promise<void> {
  const address = joinHostPort(host, port);
  const late = new AbortController();
  const cancelTimeout = stallAwareTimeout(timeoutMs, () => late.abort());
  try {
    (await dialCheck({ host, port }, tls, late.signal)).destroy();
  } catch (error) {
    throw late.signal.aborted ? dialTimeout(address) : dialError(address, error as Error);
  } finally {
    cancelTimeout();
  }
}

const sha256 = (): ReturnType<typeof createHash> => createHash("sha256");

// The interfaces that an agent needs from its environment. Each runtime in `runtimes/` implements `Platform`, as does
// the simulator. Agent code uses no global clock, timer, fetch or randomness.
import type { CheckOutcome } from "./check/alias.ts";
import type { CheckQueue } from "./check/check-queue.ts";
import type { CheckerAnswer, CheckerOrder } from "./check/checker-orders.ts";
import type { CheckSpec, CheckTls, SystemCheckSpec } from "./check/spec.ts";
import type { RotatedFileOptions } from "./config/audit.ts";
import type { BackupConfig } from "./config/backup.ts";
import type { CloudQuery } from "./config/cloud-join.ts";
import type { ListenAddress, StatsdAddress } from "./config/config-types.ts";
import type { Entry, HardState } from "./raft/types.ts";
import type { TableStorage } from "./state/storage/stored-tables.ts";
import type { HostFacts } from "./types/host-facts.ts";
import type { ArchiveAccess, ArchiveKey } from "./types/object-storage.ts";
import type { Peers } from "./types/peers.ts";
import type { QuotaReport } from "./types/usage.ts";
import type { Chunks } from "./util/chunks.ts";
import type { MemoryBudget } from "./util/memory-budget.ts";
import type { Sha256 } from "./util/native-hash.ts";

export type { RotatedFileOptions } from "./config/audit.ts";
export type { StoredTable, TableStorage } from "./state/storage/stored-tables.ts";
export type { EngineFacts, HeapUse, HostFacts, HostUsage } from "./types/host-facts.ts";
export type {
  CallCarrier,
  CallKind,
  CallTracker,
  Direction,
  LinkMeter,
  OutgoingConnection,
  Peers,
  PlannedCall,
  TlsConnection,
} from "./types/peers.ts";

/** Everything outside an agent. Times are milliseconds. */
export interface Platform {
  /** Monotonic milliseconds; the only clock that protocols use. */
  now(): number;
  /** Milliseconds since the epoch, for displayed times and deadlines that outlast the process. */
  wall(): number;
  /** Sets the one timer: the host's `wake` is called at `at` (monotonic ms) or soon after; null clears it. */
  wakeAt(at: number | null): void;
  /**
   * Restarts a sleeping agent at `at` (monotonic ms) or earlier, even though its memory and timer are gone. Null means
   * that no alarm is needed. Absent on platforms that never put idle agents to sleep.
   */
  alarmAt?(at: number | null): void;
  /** For when the alarm is set, or was if it rings now; null if unknown. Earlier lasting timers have fired. */
  alarmWasAt?(): number | null;
  /** When the alarm that this agent found at its start is due (monotonic ms). Null if it found none. */
  readonly inheritedAlarm?: number | null;
  /** Absent if the agent has a machine's memory. */
  readonly memory?: MemoryBudget | undefined;
  /** The memory of the machine or container, which `util/memory-budget.ts` divides. Absent or Infinity if unknown. */
  readonly memoryBytes?: number | undefined;
  /** On a machine, the memory for all caches and the log. The default is their share of `memoryBytes`. */
  readonly cacheBytes?: number | undefined;
  /** How many rows one turn of the event loop handles for long requests. The default is 8,192. */
  readonly turnRows?: number;
  /** Counts accepted connections, on a runtime that accepts only one in each turn of the event loop. */
  accepted?(): number;
  /** Cryptographically random bytes. */
  random(length: number): Uint8Array<ArrayBuffer>;
  /** The transport for calls to other agents. */
  readonly peers: Peers;
  /**
   * A TCP probe: opens a new connection to another server, sends nothing, and closes it after `holdMs`. Until then,
   * `told` gets true when it is accepted or other bytes come from that machine, and false when it fails or the peer
   * closes it. Absent without sockets: a stalled server then counts as dead.
   */
  knock?(address: string, holdMs: number, told: (isOpen: boolean) => void): void;
  /** Sends outbound HTTP requests, for HTTP checks and watch handlers. */
  fetch(request: Request): Promise<Response>;
  readonly log: LogStore;
  readonly blobs: Blobs;
  /**
   * Durable tables for the store. Writes to them and to `log` are atomic if there is no await in between. Absent if the
   * store lives in memory and is rebuilt from the newest snapshot and the log.
   */
  readonly tables?: TableStorage;
  /**
   * Called for each consistent read. Later replies are sent only if no other instance of this agent has taken over.
   * Absent if a second instance cannot exist.
   */
  barrier?(): void;
  /** What this agent has used. Absent if the platform does not bill for that. */
  usage?(): QuotaReport;
  /** Keeps the services and checks of an agent that has no data directory. */
  readonly registrations?: Blobs;
  /** Files that an operator puts next to the log, such as `peers.json`. Absent if there is no such directory. */
  readonly raftFiles?: Pick<Blobs, "read" | "write" | "delete">;
  /** Records a log line or a metric. Never throws. */
  report(event: ReportEvent): void;
  /** Sends statsd lines over a new connection. Rejects with a readable message. Absent without sockets. */
  sendStatsd?(address: StatsdAddress, lines: readonly string[], signal: AbortSignal): Promise<void>;
  /** Opens a file for the audit log. Absent if the runtime has no files. @throws OperationalError */
  rotatedFile?(options: RotatedFileOptions): RotatedFile;
  /** Opens and closes a connection, for TCP checks. Absent if the runtime has no sockets. */
  readonly tcp?: TcpProbe;
  /** HTTP/2 without an upgrade from HTTP/1, for gRPC and H2PING checks. Absent if the runtime lacks it. */
  readonly http2?: Http2Probe;
  /** An HTTP client for checks, without the limits of `fetch`. Absent if the runtime has only `fetch`. */
  readonly http?: HttpProbe;
  /**
   * Checkers that run HTTP and TCP checks for the agent, so that it can sleep. Requires `tables`. Absent if the agent
   * runs its own checks.
   */
  readonly checkers?: Checkers;
  /** Makes HTTP and TCP checks wait for a free connection. Absent if connections are not scarce. */
  readonly checkQueue?: CheckQueue<{ http: HttpProbe; tcp: TcpProbe }, AbortSignal>;
  /** Runs a UDP, Docker or OS service check once, within its timeout. A rejection makes the check critical. */
  systemCheck?(spec: SystemCheckSpec, signal: AbortSignal): Promise<CheckOutcome>;
  /** Returns why a check can never run here, or null. If absent, such checks are accepted and turn critical. */
  checkRefusal?(spec: CheckSpec): string | null;
  /** The TCP port with a name such as "ssh". */
  readonly portNamed?: (name: string) => number | undefined;
  /** Forwards DNS questions for names outside the agent's domain. Absent if the runtime has no UDP. */
  readonly dns?: DnsClient;
  /** Runs programs for script checks and watch handlers. Absent if the runtime cannot. */
  readonly exec?: Exec;
  /** Reads a file of `ui_config.dir`. Returns null if it cannot be read. Absent without a file system. */
  readFile?(path: string): Promise<Uint8Array<ArrayBuffer> | null>;
  /** Reads a small file that a setting names. It blocks, because a reload cannot wait. @throws Error with the reason */
  readonly readSecretFile?: (path: string) => string;
  /** Resolves a name to IP addresses, and rejects if it has none. Absent if names resolve only on connect. */
  resolve?(name: string): Promise<readonly string[]>;
  /** Lists addresses for cloud auto-join. Rejects with a message that has no secrets. Absent if unsupported. */
  discover?(query: CloudQuery): Promise<readonly string[]>;
  /** Host information for `/v1/agent/host` and the metrics. */
  readonly host?: HostFacts;
  /** Profiles the process, in pprof's format. Absent if the runtime has no profiler. @throws OperationalError */
  profile?(order: ProfileOrder): Promise<Uint8Array<ArrayBuffer>>;
  /** Opens a WebSocket with request headers, to attach a spoke to its hub. Absent if the runtime cannot. */
  webSocket?(url: string, headers: Readonly<Record<string, string>>, listener: SocketListener): Socket;
  /** A hub's WebSockets to its spokes, which stay open while this agent sleeps. Absent if the agent uses gossip. */
  readonly anchor?: Anchor;
  /** The names of the platform's own secrets that could be guessed. Absent if it has none. */
  readonly weakSecrets?: readonly string[];
  /** Compresses files that the agent keeps for long. If absent, they are stored as they are. */
  readonly compression?: Compression;
  /** Compresses a whole body. Absent if a `CompressionStream` is as fast. */
  readonly gzip?: (body: string | Uint8Array) => Promise<Uint8Array<ArrayBuffer>>;
  /** For snapshot files. Absent if a `CompressionStream` is as fast. */
  readonly gzipStreams?: GzipStreams;
  /** Starts a native SHA-256, for snapshots. If absent, they are slower. The first one serves the whole process. */
  sha256?(): Sha256;
  /** Encrypts traffic between agents (`encrypt`). Absent if the runtime has no AES. */
  readonly cipher?: Cipher;
  /**
   * Present if the platform's listeners and `peers` honour the `tls` settings. If absent, those settings are refused.
   */
  readonly tls?: AgentTls;
  /** Opens the archive of a `backup` block, without making a request. Absent if the runtime cannot reach one. */
  openArchive?(config: BackupConfig, datacenter: string): Promise<ArchivePlace>;
  /** The addresses on which a gRPC port really listens. Absent if the runtime cannot serve gRPC. */
  readonly grpcAddresses?: ((port: "grpc" | "grpcTls") => readonly ListenAddress[]) | undefined;
  /** True if the platform implements `auto_reload_config`. Otherwise that setting is refused. */
  readonly watchesConfig?: boolean;
}

/** Gzip that works only as fast as its result is read. */
export interface GzipStreams {
  compress(chunks: Chunks): AsyncGenerator<Uint8Array>;
  /** Throws the runtime's own error for damaged input. */
  decompress(chunks: Chunks): AsyncGenerator<Uint8Array>;
}

/** A server's access to its backup archive. */
export interface ArchivePlace extends Pick<ArchiveAccess, "storage" | "gzip"> {
  /** Reads the current keys. @throws OperationalError */
  readKeys(): readonly ArchiveKey[];
  /** Proves a timeline's new snapshots in another process, which stores the results. Absent if there can be none. */
  readonly prove?: (timeline: string, signal: AbortSignal) => Promise<void>;
}

/** The live holder of an agent's certificates and trusted roots, all in PEM. A change applies to new connections. */
export interface AgentTls {
  /**
   * Presents this certificate chain wherever no `cert_file` is configured. It survives a reload.
   * @throws OperationalError if it is invalid or the key does not match. The previous one then stays in use.
   */
  setCertificate(chain: string, key: string): void;
  /**
   * Trusts these roots in addition to `ca_file`, replacing the roots of the previous call. A certificate signed by one
   * of them is never accepted as a server certificate. It is accepted as an agent certificate if its only URI is
   * `spiffe://<id>.consul/agent/...`.
   * @throws OperationalError if a root is invalid.
   */
  setRoots(roots: readonly string[]): void;
  /** Corrects `ca_file` after a lock-out. It also applies to the next call on an open connection. */
  setTrust?(trust: AgentTrust): void;
  /** True if `ca_file` still has a CA that `setTrust` has retired. */
  hasRetiredRoot?(): boolean;
  /** The certificates in use, and the configured roots that signed them. */
  expiries(): readonly CertificateExpiry[];
  /** Like `fetch`, but presents the agent's certificate and also trusts the servers of `datacenter`. */
  fetchGateway(request: Request, datacenter: string): Promise<Response>;
}

/** The CAs that an agent trusts after a lock-out, which revokes a compromised node. */
export interface AgentTrust {
  /** They count like those in `ca_file`. */
  readonly authorities: readonly string[];
  /** They do not count, even if they are in `ca_file`. */
  readonly retired: readonly string[];
  /** A client agent's certificate from `authorities` must name at least this generation. */
  readonly generation: number;
}

/** When a certificate expires, in epoch milliseconds. */
export interface CertificateExpiry {
  readonly kind: "cert" | "ca";
  /** Empty for the certificate that was passed to `setCertificate`. */
  readonly file: string;
  readonly expiresAtMs: number;
  /** When it became valid, if that is known. */
  readonly startsAtMs?: number;
}

/** A log file that is open for appending. */
export interface RotatedFile {
  /** @param line includes its line break. @throws if it cannot be written. */
  write(line: string): void;
  close(): void;
}

/** One atomic write to the log store. */
export interface LogBatch {
  /** Contiguous entries to append. If they overlap the stored log, they replace its tail from their first index. */
  entries: readonly Entry[];
  /** Term and vote, as one record. Null leaves them unchanged. */
  hardState: HardState | null;
}

/** The result of `LogStore.load`. `entries` are contiguous and start at `base.index + 1`. */
export interface LoadedLog {
  hardState: HardState | null;
  /** Index and term of the last entry that compaction removed. Zeros if there is none. */
  base: { index: number; term: number };
  entries: Entry[];
}

/**
 * The Raft log and hard state on stable storage. It is read whole at boot, and after that only through `large`.
 *
 * Contract:
 * 1. A method completes only once its effect would survive a power cut. It returns `undefined` if it is already done.
 * 2. A batch is atomic. After a crash it is either complete or absent, and complete if it was reported durable.
 * 3. Batches become durable in call order. Batches from one turn of the event loop may share a sync.
 * 4. `load` truncates a torn tail. For other damage it throws `LogDamaged` with location and remedy; it never guesses.
 * 5. After a failed write or sync, all later calls fail. The server must stop, because the state on disk is unknown.
 * 6. If the disk is full before any of a batch is written, the batch is rejected with OperationalError `disk-full`.
 *    The store stays intact and usable.
 */
export interface LogStore {
  load(): Promise<LoadedLog>;
  /**
   * @param isUrgent true if other servers are waiting for this batch. The write should then start now, rather than at
   * the end of the event loop turn.
   */
  append(batch: LogBatch, isUrgent?: boolean): void | Promise<void>;
  /** Discards entries up to and including `index`. A durable snapshot must cover them. */
  compact(index: number, term: number): void | Promise<void>;
  /** Discards all entries and continues after `index`. Used when a snapshot from the leader replaces the log. */
  reset(index: number, term: number): void | Promise<void>;
  close(): Promise<void>;
  /** Absent if entries cannot be read back. The server then keeps all of its log in memory. */
  readonly large?: LargeEntries | undefined;
}

/** The durable entries of a log that have at least `bytesMin` bytes of data. */
export interface LargeEntries {
  readonly bytesMin: number;
  /** Returns those in [from, to], in order. Compacted ones may be missing. Rejects on damage, and the log goes on. */
  read(from: number, to: number): Promise<Entry[]>;
}

/**
 * Named byte strings: snapshots, node id, persisted services and checks. Names consist of `[A-Za-z0-9._-]` and `/`.
 * `write` and `commit` are atomic and durable: a crash leaves either the old content or the new.
 */
export interface Blobs {
  read(name: string): Promise<Uint8Array<ArrayBuffer> | null>;
  write(name: string, bytes: Uint8Array): Promise<void>;
  /** Names that begin with `prefix`, sorted. */
  list(prefix: string): Promise<string[]>;
  /** Does nothing if the blob does not exist. */
  delete(name: string): Promise<void>;
  /** Reads a large blob in chunks. Null if it does not exist. */
  open(name: string): Promise<AsyncIterable<Uint8Array> | null>;
  /** Writes a large blob in chunks. Nothing is visible before `commit`. */
  create(name: string): Promise<BlobWriter>;
  /** The blobs directly in a folder (`checks/`), by name. Absent if that is no cheaper than reading each. */
  readFolder?(folder: string): Iterable<readonly [name: string, bytes: Uint8Array<ArrayBuffer>]>;
  /** How many more bytes fit on the storage. Null or absent if that is not known. */
  freeBytes?(): Promise<number | null>;
  /** The blob's file, which may be named differently. Absent if blobs are not files. */
  pathOf?(name: string): string;
}

export interface BlobWriter {
  /** True if it no longer needs a chunk once `write` has resolved. That saves a copy. */
  readonly keepsNoChunks?: boolean;
  write(chunk: Uint8Array): Promise<void>;
  commit(): Promise<void>;
  abort(): Promise<void>;
}

/** One checker per region and per 200 checks. Each reports through the agent's `local.checks.report`. */
export interface Checkers {
  /** The regions that run every check. If empty, the agent takes its checks back and runs them itself. */
  readonly regions: readonly string[];
  /** Sends an order to one checker. Rejects if the checker is unreachable or refuses the order. */
  call(region: string, shard: number, order: CheckerOrder): Promise<CheckerAnswer>;
}

export interface TcpProbe {
  /** Resolves once connected, or rejects with a readable message. @param tls if set, also performs a TLS handshake. */
  connect(host: string, port: number, timeoutMs: number, tls?: CheckTls, signal?: AbortSignal): Promise<void>;
}

/** Each call opens and closes its own connection. Both methods reject with a readable message. */
export interface Http2Probe {
  /** Resolves when a PING frame is answered. */
  ping(to: Http2Place): Promise<void>;
  /** Posts a body. Returns the reply's body, headers and trailers, with names in lower case. */
  post(
    to: Http2Place,
    path: string,
    headers: Readonly<Record<string, string>>,
    body: Uint8Array,
  ): Promise<{ headers: Readonly<Record<string, string>>; body: Uint8Array }>;
}
/** The target and options of an HTTP/2 probe. */
export interface Http2Place {
  /** "host:port". */
  address: string;
  /** Null for plaintext. */
  tls: CheckTls | null;
  /** Aborts the probe. */
  signal: AbortSignal;
}

/**
 * An HTTP client for checks, on runtimes that can do better than `fetch`. `fetch` drops the Host header on some
 * runtimes, refuses a GET with a body, blocks certain ports and has no TLS options.
 */
export interface HttpProbe {
  /** True if requests can have a `caCert`. */
  readonly takesCaCert?: boolean;
  /** Resolves once the headers arrive, with the body unread. Rejects with a readable message. */
  request(request: HttpProbeRequest): Promise<HttpProbeAnswer>;
}
export interface HttpProbeRequest extends CheckTls {
  url: string;
  method: string;
  headers: [string, string][];
  body: string;
  followRedirects: boolean;
  /** The request is for a watch handler or a login, so `enable_agent_tls_for_checks` does not apply. */
  withoutAgentTls?: boolean;
  /** The request may be repeated in another spelling or protocol if it fails. */
  isCheck?: boolean;
  /** The CA certificates to trust instead of the system's, in PEM. Set it only if the probe has `takesCaCert`. */
  caCert?: string;
  /** Aborts the request, including the reading of the reply. */
  signal: AbortSignal;
}
export interface HttpProbeAnswer {
  status: number;
  reason: string;
  body: ReadableStream<Uint8Array> | null;
  /** Reads the body without the cost of a stream. Use either this or `body`. */
  reader?: Pick<ReadableStreamDefaultReader<Uint8Array>, "read" | "cancel">;
  /** The Location header, for a caller that follows redirects itself. */
  location?: string | null;
  /** The Retry-After header. */
  retryAfter?: string | undefined;
}

/** Brotli (RFC 7932). */
export interface Compression {
  compress(bytes: Uint8Array): Promise<Uint8Array>;
  decompress(bytes: Uint8Array): Promise<Uint8Array>;
}

/** AES-256-GCM (NIST SP 800-38D) with 12-byte nonces. A 16-byte tag follows the ciphertext. */
export interface Cipher {
  /** @param bytes a 32-byte key. */
  key(bytes: Uint8Array): CipherKey;
}
/** A cipher key. Its methods may return promises, but should handle small messages synchronously. */
export interface CipherKey {
  /** Returns `headBytes` bytes for the caller to fill, followed by the ciphertext and its tag. */
  seal(
    nonce: Uint8Array,
    aad: Uint8Array,
    plain: Uint8Array,
    headBytes: number,
  ): Uint8Array<ArrayBuffer> | Promise<Uint8Array<ArrayBuffer>>;
  /** Decrypts a ciphertext with its tag. Returns null if authentication fails. */
  open(nonce: Uint8Array, aad: Uint8Array, sealed: Uint8Array): Uint8Array | null | Promise<Uint8Array | null>;
}

/** A WebSocket that this agent has opened: text frames only. */
export interface Socket {
  /** Does nothing if the socket is closed. */
  send(text: string): void;
  close(code: number, reason: string): void;
}
/** Receives the events of a `Socket`. */
export interface SocketListener {
  opened(): void;
  message(text: string): void;
  /** Called once, even if the socket never opened. @param reason readable text, or "" if none was given. */
  closed(code: number, reason: string): void;
}

/** WebSockets that the runtime keeps open while the agent sleeps. The runtime answers their pings. */
export interface Anchor {
  /** Returns the open links. */
  links(): readonly AnchorLink[];
}
/** The WebSocket of one spoke. */
export interface AnchorLink {
  /** Unique, and stable for the lifetime of the WebSocket. */
  readonly id: string;
  /** The value last passed to `keep`, or "". It survives the agent's sleep. */
  readonly record: string;
  /** When the socket was opened or a ping was last answered, in epoch milliseconds. */
  readonly heardAtMs: number;
  /** @param record at most a few thousand characters */
  keep(record: string): void;
  /** Does nothing if the socket is closed. */
  send(text: string): void;
  close(code: number, reason: string): void;
}

export interface DnsClient {
  /** Sends a query to `server` (`address:port`) and returns the answer. Rejects on timeout. */
  recurse(packet: Uint8Array, transport: "udp" | "tcp", server: string, timeoutMs: number): Promise<Uint8Array>;
}

export interface Exec {
  /** Whether the shell is cmd instead of sh. */
  readonly isWindows?: boolean;
  /** Runs `args` without a shell. The output is the last `outputBytes` bytes of stdout and stderr combined. */
  run(args: readonly string[], options: ExecOptions): Promise<ExecResult>;
}
export interface ExecOptions {
  timeoutMs: number;
  outputBytes: number;
  stdin?: Uint8Array;
  env?: Record<string, string>;
  /** Receives all output as it is written. */
  onOutput?(chunk: Uint8Array): void;
  /** Kills the program and everything it started. */
  signal?: AbortSignal;
}
export interface ExecResult {
  /** Null when the program was killed, by the timeout or the signal. */
  exitCode: number | null;
  timedOut: boolean;
  output: Uint8Array;
  /** Total bytes written, including those cut from `output`. */
  outputTotal: number;
}

/** Which profile to take. */
export interface ProfileOrder {
  readonly kind: "cpu" | "heap";
  /** A heap profile shows the change during this time, or the whole heap if it is 0. */
  readonly durationMs: number;
  /** Ends the profile early. */
  readonly signal: AbortSignal;
}

export type LogLevel = "trace" | "debug" | "info" | "warn" | "error";

/** A log line: `module` is Consul's logger name such as `agent.server.raft`; `fields` become key=value pairs. */
export interface LogEvent {
  type: "log";
  level: LogLevel;
  module: string;
  message: string;
  fields?: Record<string, unknown>;
}
/** A metric: Consul's name without the `consul.` prefix. */
export interface MetricEvent {
  type: "metric";
  kind: "counter" | "gauge" | "sample";
  name: string;
  value: number;
  labels?: Record<string, string>;
}
export type ReportEvent = LogEvent | MetricEvent;

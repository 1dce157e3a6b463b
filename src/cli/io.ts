// The command line's only interface to the outside world. A runtime's `main` builds a `CliIo` and calls `runCli`;
// tests pass a scripted one.

import type { CheckSpec } from "../check/spec.ts";
import type { ClientStorage } from "../client/replica/storage.ts";
import type { ClientFetch, Transport } from "../client/transport.ts";
import type { InterfaceAddress } from "../config/address-template/network-interface.ts";
import type { AgentConfig } from "../config/config-types.ts";
import type { ConfigSource } from "../config/merge.ts";
import type { Blobs, LoadedLog, Peers } from "../platform.ts";
import type { StateStore } from "../state/store.ts";
import type { ArchiveAccess } from "../types/object-storage.ts";

/** The subset of `fetch` that we use: an absolute URL and the usual options. */
export interface Fetch {
  (url: string, init?: RequestInit): Promise<Response>;
  /**
   * A smaller `fetch` to the same agent, with only what the client needs. A command that uses it need not load the
   * runtime's own `fetch`.
   */
  readonly light?: { fetch: ClientFetch; Headers: typeof Headers };
}

/** Signals a user or a supervisor sends. */
export type CliSignal =
  `SIG${"INT" | "TERM" | "HUP" | "QUIT" | "USR1" | "USR2" | "WINCH" | "ALRM" | "VTALRM" | "XCPU" | "IO" | "ABRT"}`;

export interface CliIo {
  /** The arguments after the program's name. */
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly version: VersionInfo;

  /** Writes in order and never throws. The caller of `runCli` drains both streams before the process ends. */
  stdout(chunk: string | Uint8Array): void;
  stderr(text: string): void;
  /** From now on, the process ends once standard output takes no more. Otherwise further output is dropped. */
  endWithReader?(): void;
  /** Whether a stream goes to a terminal. Absent if none does. */
  isTerminal?(stream: "stdout" | "stderr"): boolean;
  /** The width of the terminal on standard output. Undefined if that is none. */
  terminalColumns?(): number | undefined;
  /**
   * Redraws one line on standard error, which any other output and a signal erase. "" erases it too. Absent unless
   * that is a terminal.
   */
  readonly statusLine?: ((text: string) => void) | undefined;
  /**
   * A command calls this if its output is data that the user may save to a file. If standard output is a terminal,
   * there is no status line from then on: `ssh -t` and `docker exec -t` merge both streams, so the line would end up in
   * that file.
   */
  printsData?(): void;
  /** Sets a message to print if a signal ends the process. "" clears it. Absent unless standard error is a terminal. */
  readonly interruptNote?: ((text: string) => void) | undefined;
  /** Resolves when the output so far has been taken. Absent if output never queues up. */
  drain?(): Promise<void>;
  /** Reads standard input to the end. */
  stdin(): Promise<Uint8Array>;
  /**
   * Asks for one line. It returns null, and reads nothing, unless standard input is a terminal.
   * @param isEnough makes it read lines until they are enough, or until the user enters an empty one.
   */
  prompt?(question: string, isEnough?: (text: string) => boolean): Promise<string | null>;
  /** Asks a yes-or-no question. The end of the input counts as no. */
  confirm?(question: string): Promise<boolean>;

  /** @throws Error with a readable message such as `open x: no such file or directory`. */
  readFile(path: string): Promise<Uint8Array>;
  /**
   * Replaces a file atomically: writes a temporary file, syncs it, then renames it. `mode` is the Unix permission bits,
   * by default 0o666 less the umask. If the stream fails, no file is left behind.
   */
  writeFile(path: string, content: Uint8Array | ReadableStream<Uint8Array>, mode?: number): Promise<void>;
  /**
   * Opens the blob storage at a URL such as `s3://bucket/path`. Absent if the runtime does not support it.
   * @throws Error naming the missing setting or package.
   */
  storage?(url: string): Promise<ClientStorage>;
  /** Opens a backup archive, with the keys of a file or those given. Absent if unsupported. @throws OperationalError */
  archive?(url: string, keyFile: string, keyLines?: readonly string[]): Promise<ArchiveAccess>;
  /** Makes git ignore a file, if it is in a repository. It never rejects. */
  keepOutOfGit?(path: string): Promise<void>;
  /** Creates a directory and its parents. Absent if files need no directories. */
  makeDir?(path: string): Promise<void>;
  /** Names in a directory, sorted, without "." and "..". */
  listDir(path: string): Promise<string[]>;
  /** Returns null if the path does not exist. */
  stat(path: string): Promise<FileInfo | null>;
  /** The absolute path, with links resolved. Absent if there are no links and no working directory. */
  realPath?(path: string): Promise<string>;
  /** Runs a JavaScript or TypeScript file, and returns its exports. Absent if unsupported. */
  importModule?(path: string): Promise<Record<string, unknown>>;

  /** Starts `args[0]` with the rest as arguments, without a shell. The child inherits stdout and stderr. */
  spawn(args: readonly string[], options: SpawnOptions): Promise<ChildHandle>;

  /** Absent if the runtime cannot run a program as a service. */
  supervisor?(): Promise<Supervisor>;

  /** Absent if the runtime cannot hand its process to another program. */
  programs?(): Promise<OtherPrograms>;

  /**
   * HTTP over TCP, using the runtime's trust store. It should have no timeout of its own, because a blocking query or
   * log stream may be silent for minutes.
   */
  readonly fetch: Fetch;
  /** Returns a `fetch` for a Unix socket, custom CA or client certificate. Absent if unsupported. */
  transport?(options: CliTransportOptions): Promise<Fetch>;

  /** Returns a function that says how far the body of the next request with this signal has got. */
  followUpload?(signal: AbortSignal): Promise<() => Promise<Sent>>;

  /** Serves HTTP on 127.0.0.1. Port 0 picks a free one. Absent if unsupported. */
  serve?(port: number, handle: (request: Request) => Promise<Response>): Promise<LoopbackServer>;
  /** Opens an address in the user's browser. Does nothing if there is none. */
  browse?(url: string): void;

  /** Cryptographically random bytes. */
  random(length: number): Uint8Array;
  /** Monotonic milliseconds. */
  now(): number;
  /** Milliseconds since the epoch. */
  wall(): number;
  /** Resolves after `ms`, or at once when `signal` is aborted; never rejects. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
  /** Calls `tick` until the result is called, and keeps no process alive. Without it, transfers are not watched. */
  every?(ms: number, tick: () => void): () => void;
  /**
   * Adds a listener for SIGINT, SIGTERM, SIGHUP and `others`, which stops them from ending the process. Returns a
   * function that removes it.
   */
  onSignal(listener: (signal: CliSignal) => void, others?: readonly CliSignal[]): () => void;

  /** Returns the host name and interface addresses. Absent if the runtime does not expose them. */
  machine?(): Promise<MachineInfo>;

  /** Absent if the runtime cannot run an agent with TLS. */
  installer?(): Promise<Installer>;

  /** Where this program's package can be installed from; null if there is no such package. Absent if unsupported. */
  ownPackage?(): Promise<PackageSource | null>;
  /** Whether a package manager would take this folder for a member of a workspace. */
  isInWorkspace?(dir: string): Promise<boolean>;

  /**
   * Loads the certificates of a configuration as an agent would, and returns warnings.
   * @throws OperationalError if they are unusable.
   */
  checkCertificates?(config: AgentConfig): Promise<string[]>;

  /** Says why an agent on this machine could never run a check, or returns null. */
  checkRefusal?(spec: CheckSpec): Promise<string | null>;

  /** Starts an agent with ACLs that keeps its data in memory, and calls nobody. Absent if unsupported. */
  memoryAgent?(datacenter: string): Promise<{ transport: Transport; close(): Promise<void> }>;

  /** Runs an agent until it stops, and returns the exit code. */
  runAgent(args: readonly string[], backup?: ShownBackup): Promise<number>;
}

/** What the agent of `backup open` serves. See `AgentOptions.backupStore`. */
export interface ShownBackup {
  readonly store: StateStore;
  /** Gets the agent's HTTP API. */
  started(fetch: (request: Request) => Promise<Response>): void;
}

/** How much of a request's body has been sent so far. */
export interface Sent {
  readonly bytes: number;
  /** The other side has acknowledged them. Otherwise some may still be in the socket's buffer. */
  readonly isConfirmed: boolean;
}

/** What it takes to run a program in a command's place. `words` start with its path. */
export interface OtherPrograms {
  /** Returns the path of an executable file, or null. A name without a slash is looked up on the PATH. */
  find(name: string): string | null;
  /** Runs a program, and returns its standard output. Rejects if it fails. */
  output(words: readonly string[]): Promise<string>;
  /**
   * Replaces this process, or else passes signals on and returns the exit code. The program can read `input` from
   * /dev/fd/0, which is a file without a name.
   */
  become(words: readonly string[], input: Uint8Array, env: Record<string, string>): Promise<number>;
}

/** What it takes to run a program as a service. */
export interface Supervisor {
  /** Calls `ended` if a shell that only waits for this process dies. Returns a function that stops watching. */
  whenShellEnds(ended: () => void): () => void;
  /** Whether such a shell makes the stop signal of a container or a systemd unit useless. */
  isStuckBehindShell(): boolean;
  /** Opens a TCP connection, and closes it. Rejects if that fails, or `signal` aborts. */
  connect(host: string, port: number, signal: AbortSignal): Promise<void>;
}

/** What it takes to prepare a machine for an agent. Every method throws an error that names the path or the address. */
export interface Installer extends MachineInfo {
  absolute(path: string): string;
  /** Creates a directory and its parents, unless it exists. */
  makeDir(path: string, mode: number): Promise<void>;
  /** Makes git ignore these files of a directory, or else all that an agent keeps there. It never throws. */
  keepOutOfGit?(dir: string, names?: readonly string[]): void;
  /** The names in a directory. Empty if it does not exist. */
  list(path: string): Promise<string[]>;
  read(path: string): Promise<string>;
  /** Replaces a file atomically and durably. It then belongs to the directory's owner. */
  write(path: string, text: string, mode: number): Promise<void>;
  remove(path: string): Promise<void>;
  /** Replaces the Raft data and the node ID in an unused data directory. Null only removes them. */
  seed(dataDir: string, seed: ServerSeed | null): Promise<void>;
  /** The files of a configuration directory, as an agent reads them. */
  settingsIn?(dir: string): Promise<readonly ConfigSource[]>;
  /** Locks a data directory, and reads its log. Null if it has none. */
  openStopped?(dataDir: string): Promise<StoppedServer | null>;
  /** Completes a TLS handshake and sends nothing. Returns the certificates that it saw, unverified, in DER. */
  chainAt(address: string): Promise<Uint8Array[]>;
  /** The addresses that `retry_join` leads to, with the server port, and why some entries have none. */
  serversOf(config: AgentConfig): Promise<{ found: string[]; failures: { text: string }[] }>;
  /** Calls agents as one with this configuration would. */
  peersOf(config: AgentConfig): Peers;
}

/** The data of a server that does not run. No agent can use it until `close`. */
export interface StoppedServer {
  readonly blobs: Blobs;
  readonly log: LoadedLog;
  close(): Promise<void>;
}

/** The data with which a rebuilt server starts. `name` and `term` are the snapshot's. */
export interface ServerSeed {
  readonly nodeId: string;
  readonly term: number;
  readonly name: string;
  readonly snapshot: Uint8Array;
}

/** A package as npm can install it: by a git or HTTP URL, or from the bytes of a packed archive. */
export type PackageSource = { url: string } | { archive: Uint8Array };

/** A running HTTP server on loopback. */
export interface LoopbackServer {
  readonly port: number;
  close(): void;
}

export interface MachineInfo {
  hostname: string;
  interfaces: readonly InterfaceAddress[] | null;
}

export interface VersionInfo {
  /** Without a leading "v". */
  version: string;
  /** Commit, or "" when not known. */
  revision: string;
  /** RFC 3339, or "". */
  buildDate: string;
}

export interface FileInfo {
  isDirectory: boolean;
  size: number;
  /** Set for a pipe, a socket or a device. */
  isSpecial?: true;
}

export interface SpawnOptions {
  /** The child's whole environment. */
  env: Record<string, string>;
  /** Bytes to write before closing the stream, "inherit" for this process's input, or "none" for empty input. */
  stdin: "inherit" | "none" | Uint8Array;
}

/** A program: its first process, and all that this starts, unless they call `setsid`. It dies with this process. */
export interface ChildHandle {
  /** Resolves when the first process has ended. Rejects if it could not start, with the system's error as the cause. */
  readonly exit: Promise<ChildExit>;
  /** Signals the first process. No effect once that has ended. */
  kill(signal: CliSignal): void;
  /** Signals every process once. While `ended` waits, later orphans get the signal too. */
  killAll(signal: CliSignal | "SIGKILL"): void;
  /** Names the processes that run, such as "node (12)". */
  running(): string[];
  /** Resolves when every process has ended. */
  ended(): Promise<void>;
  /** Lets whatever still runs outlive this process. Every caller ends with this. */
  release(): Promise<void>;
}

/** `code` is null when a signal ended the child. */
export interface ChildExit {
  code: number | null;
  signal: string | null;
  signalNumber?: number;
}

export interface CliTransportOptions {
  /** The path of a Unix socket to connect to, instead of the URL's host. */
  unixSocket?: string;
  /** PEM text. */
  ca?: string;
  cert?: string;
  key?: string;
  serverName?: string;
  /** Accept any certificate. */
  insecure?: boolean;
}

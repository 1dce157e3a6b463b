// The launcher of long-running programs, for tests and benchmarks: agents of any version, Consul and etcd. It keeps a
// program's output, waits until it is ready, sends it signals, and kills it at the latest when this process exits.
// process.ts builds on it, and starts an agent with the usual flags in one call.
//
//   const ports = await agentPorts();
//   const consul = new Subprocess().spawn(["consul", "agent", "-dev", ...portFlags(ports)]);
//   await untilReady([consul], "Consul answers", () => fetch(`http://127.0.0.1:${ports.http}/v1/status/leader`));
//   await consul.end();
import { type ChildProcess, spawn, type SpawnOptions } from "node:child_process";
import { mkdtempSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { compileCache } from "./built.ts";
import "./environment.ts";
import { poll, removeDir, WAIT_MS_MAX } from "./eventually.ts";
import { killTree } from "./kill-tree.ts";
import { freePorts } from "./ports.ts";

/** The environment for child processes. The compile cache avoids stripping types on every start. */
export function childEnvironment(more: Record<string, string> = {}): NodeJS.ProcessEnv {
  return { ...process.env, NODE_COMPILE_CACHE: compileCache(), ...more };
}

const PORT_NAMES = ["http", "dns", "server", "serf-lan", "serf-wan"] as const;

/** An agent's ports, named as in its flags: "serf-lan" is `-serf-lan-port`. */
export type Ports = Readonly<Record<(typeof PORT_NAMES)[number], number>>;

/** Finds free ports for one agent. */
export async function agentPorts(): Promise<Ports> {
  const free = await freePorts(PORT_NAMES.length);
  return Object.fromEntries(PORT_NAMES.map((name, at) => [name, free[at]])) as Ports;
}

/** Turns `{ http: 8500, grpc: -1 }` into `-http-port=8500 -grpc-port=-1`. An agent does not open a port of -1. */
export const portFlags = (ports: Readonly<Record<string, number>>): string[] =>
  Object.entries(ports).map(([name, port]) => `-${name}-port=${port}`);

/** By default, the environment is `childEnvironment()`, there is no input, and both outputs go to the `log`. */
export interface SubprocessOptions extends Pick<SpawnOptions, "cwd" | "env" | "stdio"> {
  /** For a command that starts the real program as its child, as `npm run` does. Signals then go to both. */
  isGroup?: boolean;
  /** Makes this process fail, with the program's log, if the program ends without a signal from here. */
  mustRun?: boolean;
}

const running = new Set<Subprocess>();
const folders: string[] = [];
let isWatchingExit = false;

/** From the first call on, this process leaves no program and no `folderUntilExit` behind, even after Ctrl-C. */
function cleanUpAtExit(): void {
  if (isWatchingExit) return;
  isWatchingExit = true;
  process.on("exit", () => {
    for (const each of running) void each.signal("SIGKILL");
    for (const folder of folders) removeDir(folder);
  });
  // A signal that nobody handles would end this process without the event "exit".
  for (const signal of ["SIGINT", "SIGTERM"] as const)
    process.prependOnceListener(signal, () => process.listenerCount(signal) === 0 && process.exit(1));
}

/** Creates a temporary folder that is removed when this process exits, after its programs have been killed. */
export function folderUntilExit(prefix: string): string {
  cleanUpAtExit();
  folders.push(mkdtempSync(join(tmpdir(), prefix)));
  return folders.at(-1)!;
}

/** One program. After it has ended, `spawn` can start it again, and the log goes on. */
export class Subprocess {
  /** What it has printed. A test may clear it. */
  log = "";
  /** Resolves when the latest start has ended, with the exit code, or with null if a signal ended it. */
  ended: Promise<number | null> = Promise.resolve(null);
  readonly #logCharsMax: number;
  readonly #signalled = new WeakSet<ChildProcess>();
  #child: ChildProcess | null = null;
  #isGroup = false;

  /** @param logCharsMax A longer log is cut to its last half. */
  constructor(logCharsMax: number = Infinity) {
    this.#logCharsMax = logCharsMax;
  }

  /** Starts the program, and does not wait for it. A failure to start goes to the log, and counts as its end. */
  spawn([program, ...words]: readonly string[], options: SubprocessOptions = {}): this {
    const { cwd, env = childEnvironment(), stdio = ["ignore", "pipe", "pipe"], isGroup = false } = options;
    cleanUpAtExit();
    const child = spawn(program!, words, { cwd, env, stdio, detached: isGroup && process.platform !== "win32" });
    this.#child = child;
    this.#isGroup = isGroup;
    running.add(this);
    for (const stream of [child.stdout, child.stderr]) stream?.on("data", (chunk) => this.#note(String(chunk)));
    child.on("error", (error) => this.#note(`${error.message}\n`));
    child.once("close", () => {
      if (options.mustRun === true && !this.#signalled.has(child))
        throw new Error(`${child.spawnargs.join(" ")} has ended:\n${this.log.slice(-2000)}`);
    });
    this.ended = new Promise((resolve) => {
      const end = (code: number | null): void => {
        if (this.#child === child) running.delete(this);
        resolve(code);
      };
      child.once("exit", end).once("error", () => end(null));
    });
    return this;
  }

  #note(text: string): void {
    this.log += text;
    if (this.log.length > this.#logCharsMax) this.log = this.log.slice(-this.#logCharsMax / 2);
  }

  /** The process of the latest start. */
  get child(): ChildProcess {
    return this.#child!;
  }

  get pid(): number {
    return this.child.pid!;
  }

  get isRunning(): boolean {
    return this.#child?.pid !== undefined && this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** Sends a signal, if the program is running. For SIGKILL and SIGTERM, it also waits for the end. */
  async signal(name: NodeJS.Signals): Promise<void> {
    if (!this.isRunning) return;
    this.#signalled.add(this.child);
    if (this.#isGroup) killTree(this.pid, name);
    else this.child.kill(name);
    if (name === "SIGKILL" || name === "SIGTERM") await this.ended;
  }

  /** Sends a signal, and waits for the end. Returns the exit code, or null if the program did not handle the signal. */
  end(name: NodeJS.Signals = "SIGKILL"): Promise<number | null> {
    const { ended } = this;
    return this.signal(name).then(() => ended);
  }
}

/** What a look returns once the programs are ready. */
export type Ready<T> = NonNullable<Exclude<T, false>>;

interface ReadyOptions {
  /** The default is `WAIT_MS_MAX`. */
  limitMs?: number;
  /** A fixed pause between two looks, for a benchmark that times the wait. By default it grows, as in `eventually`. */
  pauseMs?: number;
}

/**
 * Calls `look` until it returns something truthy, and returns that. An error from `look` means "not yet", because the
 * programs may not be listening.
 * @throws Error with their logs, after the limit or as soon as one of the programs has ended
 */
export function untilReady<T>(
  programs: readonly Subprocess[],
  what: string,
  look: () => Promise<T>,
  { limitMs = WAIT_MS_MAX, pauseMs }: ReadyOptions = {},
): Promise<Ready<T>> {
  let lastError = "";
  const logs = (): string => programs.map(({ pid, log }) => `\n--- ${pid} ${stateOf(pid)}\n${log}`).join("");
  const holds = async (): Promise<T | null> => {
    const gone = programs.find(({ isRunning }) => !isRunning);
    if (gone !== undefined) {
      const { spawnargs, exitCode, signalCode } = gone.child;
      throw new Error(`${what}: \`${spawnargs.join(" ")}\` ended with ${exitCode ?? signalCode}:\n${gone.log}`);
    }
    try {
      return (await look()) || null;
    } catch (error) {
      lastError = `\nThe last error was: ${String(error)}`;
      return null;
    }
  };
  return poll(limitMs, () => what + lastError + logs(), holds, pauseMs) as Promise<Ready<T>>;
}

/** The kernel's view of a process, which tells a hang from a lack of CPU time. It is "" outside Linux. */
function stateOf(pid: number): string {
  try {
    const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]!.split(" ");
    return `(state ${fields[0]}, ${fields[11]} ticks in user mode, ${fields[12]} in the kernel)`;
  } catch {
    return "";
  }
}

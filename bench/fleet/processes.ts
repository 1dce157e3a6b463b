// Starts the processes of `host.ts`, and calls them.
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { getPriority, setPriority } from "node:os";
import { fileURLToPath } from "node:url";
import type { Orders } from "./host.ts";
import { profileFlags } from "../profile-flags.ts";

/** How a process starts. */
export interface HostOptions {
  /** The checkout whose agents it runs. */
  code: string;
  /** The interval of push-pull in a small pool. */
  pushPullMs: number;
  /** Added to its nice value. */
  yields: number;
  /** The heap that it may fill before its first full garbage collection, in MiB. 0 keeps all of V8's defaults. */
  heapMib: number;
  /** The descriptor of the file for its log. */
  log: number;
  /** The folder and the name of a V8 profile. */
  profile: { folder: string; name: string } | null;
}

const NICE_MAX = 19;
const children = new Set<ChildProcess>();
process.on("exit", () => {
  for (const child of children) child.kill("SIGKILL");
});

/** One process. The benchmark fails if it ends by itself. */
export class Host {
  readonly #child: ChildProcess;
  readonly #isProfiled: boolean;
  readonly #waiting = new Map<number, (result: never) => void>();
  #lastId = 0;

  private constructor({ code, pushPullMs, yields, heapMib, log, profile }: HostOptions) {
    const profiling = profile === null ? [] : profileFlags(profile.folder, profile.name);
    // The cores are full, so the collector's helper threads would only add work.
    const collecting = heapMib > 0 ? [`--initial-old-space-size=${heapMib}`, "--single-threaded-gc"] : [];
    const child = fork(fileURLToPath(new URL("host.ts", import.meta.url)), [code, String(pushPullMs)], {
      execArgv: ["--expose-gc", ...collecting, ...profiling],
      stdio: ["ignore", log, "inherit", "ipc"],
    });
    this.#child = child;
    this.#isProfiled = profile !== null;
    children.add(child);
    setPriority(child.pid as number, Math.min(NICE_MAX, getPriority() + yields));
    child.on("message", ([id, result]: [number, never]) => {
      this.#waiting.get(id)?.(result);
      this.#waiting.delete(id);
    });
    child.on("exit", (status, signal) => {
      if (children.has(child)) throw new Error(`a process of agents ended with ${signal ?? status}`);
    });
  }

  /** Resolves when the process has loaded its code. It runs no agent yet. */
  static async load(options: HostOptions): Promise<Host> {
    const host = new Host(options);
    await once(host.#child, "message");
    return host;
  }

  ask<N extends keyof Orders>(name: N, ...argument: Parameters<Orders[N]>): Promise<Awaited<ReturnType<Orders[N]>>> {
    return new Promise((resolve) => {
      this.#waiting.set(++this.#lastId, resolve);
      this.#child.send([this.#lastId, name, ...argument]);
    });
  }

  /** Ends the process as a crash does: its agents tell nobody. */
  async kill(): Promise<void> {
    children.delete(this.#child);
    if (this.#isProfiled) void this.ask("exit");
    else this.#child.kill("SIGKILL");
    await once(this.#child, "exit");
  }
}

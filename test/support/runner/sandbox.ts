// Gives a job a temporary folder and a process group of its own, measures it, and finds what it leaves behind.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, realpathSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import "../environment.ts";
import { eventually, removeDir } from "../eventually.ts";
import { killIfRunning, killTree } from "../kill-tree.ts";
import { root } from "../suites.ts";
import { processesOf, takeChildrenCpuMs } from "./processes.ts";

/** Every job's process loads this first. */
export const OBSERVER: URL = new URL("observer.ts", import.meta.url);

/** The limit for a process is generous, because the machine may be busy. The grace lets processes clean up and end. */
const LIMITS = { processMs: 40 * 60_000, graceMs: 15_000 };
/** Outside programs keep these in the temporary folder, and no test could remove them. */
const NOT_OURS = /^(?:node-compile-cache|miniflare-|\.?org\.chromium\.|playwright|bun-node-|bunx-|hsperfdata_)/;

export interface Ending {
  code: number | null;
  /** In words, such as "its process ended with SIGKILL". */
  how: string;
  isTimedOut: boolean;
}

const open = new Set<Sandbox>();
/** Once this is set, jobs wait for it, so that no further one starts. */
let exiting: Promise<never> | undefined;

/** Stops all jobs, and then this process. They are in other process groups, so Ctrl-C does not reach them. */
export function exitAfterJobs(): void {
  exiting ??= Promise.all([...open].map((sandbox) => sandbox.stop())).then(() => process.exit(1));
}

export class Sandbox {
  /** What its processes have printed. */
  output = "";
  /** Null where the system does not tell. */
  cpuMs: number | null = null;
  /** Further variables for its processes. */
  readonly env: Record<string, string> = {};
  readonly leftovers: string[] = [];
  /** Short, because the path of a Unix socket has at most 103 bytes. */
  readonly #dir = realpathSync(mkdtempSync(join(tmpdir(), "pc")));
  readonly #temporary = join(this.#dir, "t");
  readonly #limits: typeof LIMITS;
  #leader: number | undefined;

  constructor(limits: Partial<typeof LIMITS> = {}) {
    this.#limits = { ...LIMITS, ...limits };
    mkdirSync(this.#temporary);
    // Some tests run programs as another user.
    chmodSync(this.#dir, 0o755);
    chmodSync(this.#temporary, 0o1777);
    open.add(this);
  }

  /** The path of a file through which the runner and the job talk. */
  path(name: string): string {
    return join(this.#dir, name);
  }

  /** The text of such a file, or "" if nothing wrote it. */
  read(name: string): string {
    return existsSync(this.path(name)) ? readFileSync(this.path(name), "utf8") : "";
  }

  /** Runs a program. Afterwards, none of the processes that it started is left, and the temporary folder is empty. */
  async run(program: string, words: readonly string[]): Promise<Ending> {
    // With that variable, Node would report to a parent test instead.
    const { NODE_TEST_CONTEXT: _, ...inherited } = process.env;
    const folders = { TMPDIR: this.#temporary, TEMP: this.#temporary, TMP: this.#temporary };
    const child = spawn(program, words, {
      cwd: root,
      env: { ...inherited, ...folders, ...this.env, PROCONSUL_TEST_JOB: this.#dir, DENO_NO_UPDATE_CHECK: "1" },
      stdio: ["ignore", "pipe", "pipe"],
      detached: process.platform !== "win32",
    });
    this.#leader = child.pid;
    const streams = [child.stdout, child.stderr];
    for (const stream of streams) stream.setEncoding("utf8").on("data", (text: string) => (this.output += text));
    let isTimedOut = false;
    const limit = setTimeout(() => {
      isTimedOut = true;
      void this.#terminate();
    }, this.#limits.processMs);
    const [code, signal] = (await once(child, "exit")) as [number | null, string | null];
    clearTimeout(limit);
    const cpuMs = takeChildrenCpuMs();
    if (cpuMs !== null) this.cpuMs = (this.cpuMs ?? 0) + cpuMs;

    await this.#removeLeftovers();
    if (!(await this.#withinGrace(() => streams.every(({ closed }) => closed))))
      this.leftovers.push("a process that holds its output open");
    for (const stream of streams) stream.destroy();
    await exiting;
    const how = isTimedOut ? `did not end within ${this.#limits.processMs / 1000} s` : `ended with ${signal ?? code}`;
    return { code, how: `its process ${how}`, isTimedOut };
  }

  /** Ends the job early. */
  async stop(): Promise<void> {
    await this.#terminate();
    this.remove();
  }

  remove(): void {
    open.delete(this);
    removeDir(this.#dir);
  }

  /** SIGTERM comes first, so that the test's helpers can remove their networks and mounts. */
  async #terminate(): Promise<void> {
    if (this.#leader === undefined) return;
    killTree(this.#leader, "SIGTERM");
    await this.#killAfterGrace();
  }

  /** @returns the commands of the processes that had to be killed */
  async #killAfterGrace(): Promise<string[]> {
    const leader = this.#leader!;
    await this.#withinGrace(() => processesOf(leader, this.#dir).length === 0);
    const left = processesOf(leader, this.#dir);
    for (const { pid } of left) killIfRunning(pid, "SIGKILL");
    // Windows may already have given that ID to another program.
    if (process.platform !== "win32") killTree(leader);
    return left.map(({ command }) => command);
  }

  async #removeLeftovers(): Promise<void> {
    for (const command of await this.#killAfterGrace()) this.leftovers.push(`the process ${command.slice(0, 300)}`);
    for (const name of open.has(this) ? readdirSync(this.#temporary) : []) {
      if (!NOT_OURS.test(name)) this.leftovers.push(`the temporary file ${name}`);
      removeDir(join(this.#temporary, name));
    }
  }

  #withinGrace(holds: () => boolean): Promise<boolean> {
    const deadline = performance.now() + this.#limits.graceMs;
    return eventually("the end of the grace", () => holds() || performance.now() > deadline).then(holds);
  }
}

// One agent under the supervisor of limits.c, which ends when this process does.
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { USER_ENVIRONMENT } from "../../test/support/environment.ts";
import type { Ports } from "../../test/support/subprocess.ts";
import { folder } from "../ordinary/datacenter.ts";

const RESTART_MS = 2000;

const supervisor = join(folder, "limits");
execFileSync("cc", ["-O1", "-o", supervisor, join(import.meta.dirname, "limits.c"), "-lm"]);

interface ContainerOptions {
  readonly name: string;
  readonly command: readonly string[];
  readonly ports: Ports;
  readonly millicores: number;
  readonly mib: number;
  /** The folder for its log, and for its use of CPU time and memory. */
  readonly logs: string;
  died(code: number | null): void;
}

/** The CPU time and the peak of anonymous memory since the sample before. */
interface Sample {
  readonly atMs: number;
  readonly cpuMs: number;
  readonly peakMiB: number;
}

export class Container {
  readonly name: string;
  readonly ports: Ports;
  /** Gives it three times its CPU time, from the next sample on. */
  isBoosted = false;
  readonly #options: ContainerOptions;
  readonly #samples: Sample[] = [];
  readonly #logFile: number;
  readonly #useFile: number;
  #child: ChildProcess | null = null;
  #isStopped = false;

  constructor(options: ContainerOptions) {
    this.name = options.name;
    this.ports = options.ports;
    this.#options = options;
    this.#logFile = openSync(join(options.logs, `${this.name}.log`), "w");
    this.#useFile = openSync(join(options.logs, `${this.name}.csv`), "w");
    writeSync(this.#useFile, "time,CPU ms,MiB\n");
    this.#start();
  }

  get log(): string {
    return readFileSync(join(this.#options.logs, `${this.name}.log`), "utf8");
  }

  use(fromMs: number, toMs: number): { millicores: number; peakMiB: number } {
    const samples = this.#samples.filter(({ atMs }) => atMs > fromMs && atMs <= toMs);
    return {
      millicores: (1000 * samples.reduce((sum, { cpuMs }) => sum + cpuMs, 0)) / (toMs - fromMs),
      peakMiB: samples.reduce((most, { peakMiB }) => Math.max(most, peakMiB), 0),
    };
  }

  /** A request outside the measured load. Any status but 200 is an error whose message starts with it. */
  async send(
    method: string,
    path: string,
    body?: string | Uint8Array<ArrayBuffer>,
    timeoutMs = 10_000,
  ): Promise<Response> {
    const options = { method, body: body ?? null, signal: AbortSignal.timeout(timeoutMs) };
    const reply = await fetch(`http://127.0.0.1:${this.ports.http}/v1/${path}`, options);
    if (!reply.ok) throw new Error(`${reply.status} ${await reply.text()}`);
    return reply;
  }

  /** Like `send`, with JSON. An empty reply reads as true. */
  async ask<T>(method: string, path: string, body?: unknown): Promise<T> {
    const reply = await this.send(method, path, JSON.stringify(body));
    return JSON.parse((await reply.text()) || "true") as T;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    if (this.#child?.kill()) await once(this.#child, "close");
  }

  #start(): void {
    if (this.#isStopped) return;
    const { millicores, mib, command, died } = this.#options;
    const child = spawn(supervisor, [String(millicores), String(mib), ...command], {
      env: USER_ENVIRONMENT,
      stdio: ["ignore", this.#logFile, this.#logFile, "pipe"],
    });
    this.#child = child;
    let beforeMs = 0;
    createInterface(child.stdio[3] as Readable).on("line", (line) => {
      const [usedMs = 0, peakMiB = 0] = line.split(" ").map(Number);
      this.#samples.push({ atMs: performance.now(), cpuMs: Math.max(0, usedMs - beforeMs), peakMiB });
      beforeMs = usedMs;
      writeSync(this.#useFile, `${new Date().toISOString()},${usedMs},${peakMiB}\n`);
      child.kill(this.isBoosted ? "SIGUSR1" : "SIGUSR2");
    });
    child.on("close", (code) => {
      if (this.#isStopped) return;
      died(code);
      setTimeout(() => this.#start(), RESTART_MS);
    });
  }
}

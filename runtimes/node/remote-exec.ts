// The agent's side of `exec`: https://developer.hashicorp.com/consul/commands/exec. An event names a job in the
// key-value store. The agent runs it, and writes the results as keys that the job's session holds.
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Agent } from "../../src/agent/agent.ts";
import { kvGet, kvPut } from "../../src/endpoint/kv.ts";
import type { ExecOptions } from "../../src/platform.ts";
import { askedBy, newRequest } from "../../src/rpc/request.ts";
import type { KVEntry } from "../../src/types/records.ts";
import { concat, text, utf8 } from "../../src/util/bytes.ts";
import { bytes, decode, type Decoded, int, list, object, string } from "../../src/util/decode-json.ts";
import { nsPerMs, TIMER_MS_MAX } from "../../src/util/duration.ts";
import { parseJsonBody } from "../../src/util/json.ts";
import { runProgram } from "./checks/run-program.ts";
import { onDisk } from "./host/thread-pool.ts";
import { shellWords } from "./host/launch.ts";

const EVENT = "_rexec";
const FLUSH_MS = 250;
/** All output passes through Raft and stays in the servers' memory until the job ends. */
const OUTPUT_BYTES_MAX = 4 * 1024 * 1024;
const VALUE_BYTES_MAX = 64 * 1024;
/** The exit code of a program that was killed or could not start. */
const FAILED = 255;

const announcement = object({ Prefix: string, Session: string });
/** `Wait` is how many nanoseconds of silence the client tolerates. */
const jobSpec = object({ Command: string, Args: list(string), Script: bytes, Wait: int });

/** Runs the jobs that are announced from now on. Closing kills those that still run. */
export function serveRemoteExec(agent: Agent): { close(): Promise<void> } {
  const { events, log } = agent;
  const running = new Map<string, RemoteJob>();
  const start = async (payload: Uint8Array): Promise<void> => {
    const { Prefix, Session } = decode(announcement, parseJsonBody(text(payload)));
    if (running.has(Session)) return;
    const job = new RemoteJob(agent, Prefix, Session);
    running.set(Session, job);
    await job.run().finally(() => running.delete(Session));
  };
  const unsubscribe = events.onEvent(() => {
    const event = events.list("").at(-1);
    if (event?.Name === EVENT && event.Payload !== null)
      start(event.Payload).catch((error: Error) => log.error("remote exec failed", { error: error.message }));
  });
  return {
    async close() {
      unsubscribe();
      for (const job of running.values()) job.kill();
    },
  };
}

class RemoteJob {
  readonly #agent: Agent;
  readonly #session: string;
  readonly #folder: string;
  readonly #killer = new AbortController();
  readonly #unsent: Uint8Array[] = [];
  #outputBytes = 0;
  #parts = 0;

  constructor(agent: Agent, prefix: string, session: string) {
    this.#agent = agent;
    this.#session = session;
    this.#folder = `${prefix.replace(/\/+$/, "")}/${session}`;
  }

  kill(): void {
    this.#killer.abort();
  }

  async run(): Promise<void> {
    const job = await this.#get("job");
    // Gossip can deliver an old event again after a restart.
    if (job?.Session !== this.#session || (await this.#get(`${this.#agent.config.nodeName}/ack`)) !== null) return;
    const spec = decode(jobSpec, parseJsonBody(text(job.Value ?? utf8(""))));
    await this.#put("ack", utf8(""));
    this.#agent.log.info("running a remote exec job", { session: this.#session });
    const ended = execute(spec, { signal: this.#killer.signal, onOutput: (chunk) => this.#collect(chunk) });
    try {
      await this.#put("exit", utf8(String(await this.#relay(ended, spec.Wait / nsPerMs))));
    } catch (error) {
      this.kill();
      throw error;
    }
  }

  #collect(chunk: Uint8Array): void {
    if (this.#outputBytes > OUTPUT_BYTES_MAX) return;
    this.#outputBytes += chunk.length;
    this.#unsent.push(this.#outputBytes > OUTPUT_BYTES_MAX ? utf8("\n(further output is dropped)\n") : chunk);
  }

  /** Writes the output until the program ends, and returns its exit code. Empty output is a heartbeat. */
  async #relay(ended: Promise<number>, heartbeatMs: number): Promise<number> {
    for (let quietMs = FLUSH_MS; ; quietMs += FLUSH_MS) {
      const code = await Promise.race([ended, sleep(FLUSH_MS, null)]);
      if (this.#unsent.length > 0 || quietMs >= heartbeatMs) {
        await this.#flush();
        quietMs = 0;
      }
      if (code !== null) return code;
    }
  }

  async #flush(): Promise<void> {
    let output = concat(this.#unsent.splice(0));
    do {
      // The client prints each part as whole lines.
      const lineEnd = output.length > VALUE_BYTES_MAX ? output.lastIndexOf(0x0a, VALUE_BYTES_MAX - 1) + 1 : 0;
      const part = output.slice(0, lineEnd || VALUE_BYTES_MAX);
      await this.#put(`out/${(this.#parts++).toString(16).padStart(5, "0")}`, part);
      output = output.subarray(part.length);
    } while (output.length > 0);
  }

  async #get(name: string): Promise<KVEntry | null> {
    const { route, tokens } = this.#agent;
    return (await route.query(newRequest(kvGet, `${this.#folder}/${name}`, askedBy(tokens.agent)))).shared.read.value;
  }

  /** @throws Error once the session has ended, which is how a client cancels its job. */
  async #put(name: string, value: Uint8Array): Promise<void> {
    const { route, tokens, config } = this.#agent;
    const args = { key: `${this.#folder}/${config.nodeName}/${name}`, value, flags: 0, acquire: this.#session };
    if (!(await route.command(newRequest(kvPut, args, askedBy(tokens.agent)))))
      throw new Error(`cannot acquire ${args.key}`);
  }
}

/** Runs the program and returns its exit code. A failure to start it is reported as output. */
async function execute(
  { Command, Args, Script }: Decoded<typeof jobSpec>,
  options: Required<Pick<ExecOptions, "signal" | "onOutput">>,
): Promise<number> {
  const run = async (args: readonly string[]): Promise<number> =>
    (await runProgram(args, { ...options, timeoutMs: TIMER_MS_MAX, outputBytes: 0 })).exitCode ?? FAILED;
  try {
    if (Script.length === 0) return await run(Args.length > 0 ? Args : shellWords(Command));
    if (process.platform === "win32") throw new Error("Windows cannot run a script for sh: give exec a command");
    const folder = await onDisk(() => mkdtemp(join(tmpdir(), "proconsul-exec-")));
    try {
      await onDisk(() => writeFile(join(folder, "script"), Script, { mode: 0o700 }));
      // The shell honours `#!`, and interprets a script without it.
      return await run(["/bin/sh", "-c", '"$0"', join(folder, "script")]);
    } finally {
      await onDisk(() => rm(folder, { recursive: true, force: true }));
    }
  } catch (error) {
    options.onOutput(utf8(`${(error as Error).message}\n`));
    return FAILED;
  }
}

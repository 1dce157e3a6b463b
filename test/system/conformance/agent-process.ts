// Runs an agent in its own process, on any runtime, for tests that drive the product as a user would.
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { compileCache, toolFile } from "../../support/built.ts";
import "../../support/environment.ts";
import { WAIT_MS_MAX, removeDir, within } from "../../support/eventually.ts";
import { killTree } from "../../support/kill-tree.ts";
import { freePorts } from "../../support/ports.ts";
import { runtimeProgram } from "../../support/runtime-program.ts";
import type { Ended } from "./cli-step.ts";
import type { Step } from "./scenario.ts";

export type RuntimeName = "node" | "bun" | "deno";
export const RUNTIMES: readonly RuntimeName[] = ["node", "bun", "deno"];

/** The command that runs a JavaScript or TypeScript file on a runtime. */
export function runtimeCommand(runtime: RuntimeName): string[] {
  const program = runtimeProgram(runtime);
  return runtime === "deno" ? [program, "run", "-A"] : [program];
}

/** The command that runs the tool. */
export function toolCommand(runtime: RuntimeName): string[] {
  return [...runtimeCommand(runtime), toolFile()];
}

/** The environment for child processes. The compile cache avoids stripping types on every start. */
export function childEnvironment(more: Record<string, string> = {}): NodeJS.ProcessEnv {
  return { ...process.env, NODE_COMPILE_CACHE: compileCache(), ...more };
}

export interface AgentProcess {
  /** "http://127.0.0.1:<port>" */
  readonly base: string;
  /** By name: http, dns, server, serf-lan, serf-wan. */
  readonly ports: Record<string, number>;
  /** A temporary folder that holds its `agent.json`. It is deleted when the agent stops. */
  readonly dir: string;
  readonly pid?: number | undefined;
  /**
   * True if the server closes a connection after replying without reading the body (RFC 9112, 9.6). The close can race
   * with the next request on that connection.
   */
  readonly hangsUp?: boolean;
  /** Its output so far. */
  log(): string;
  stop(): Promise<void>;
  /** Does what `kill -9` does, and keeps its folder. */
  kill?(): Promise<void>;
  /** Does what Ctrl-C does to a `group`, and waits for the end of its output. */
  interrupt?(): Promise<unknown>;
  /** Answers a DNS message, for agents that do not use UDP. */
  dns?(query: Uint8Array<ArrayBuffer>): Promise<Buffer>;
  /** Runs a command line, for setups where the command is not a separate process. */
  cli?(words: readonly string[], step: Step): Promise<Ended>;
}

export interface AgentProcessOptions {
  config?: Record<string, unknown>;
  args?: readonly string[];
  node?: string;
  dc?: string;
  token?: string;
  /** A standalone `-dev` server (the default), or a client agent of the servers named in `args`. */
  role?: "server" | "client";
  /** Set this if the command starts the agent as a child, as `npm run` does, so that both are stopped. */
  group?: boolean;
  /** Passes no configuration file, for a command that may not read one. */
  flagsOnly?: boolean;
  /** Extra time for a command that installs packages before it starts the agent. */
  installMs?: number;
  /** False for an agent that will have no leader. */
  waits?: boolean;
  /** Takes over the folder and the ports of an agent that was killed. */
  after?: Pick<AgentProcess, "dir" | "ports">;
}

/** These run when the test process exits, so that no agent outlives it. */
const running = new Set<() => void>();
process.on("exit", () => {
  for (const kill of running) kill();
});

const PORTS = ["http", "dns", "server", "serf-lan", "serf-wan"];

/** Starts `<command> agent -dev …` and waits until it leads and is in its own catalog. @throws Error with its log. */
export async function startAgentProcess(
  command: readonly string[],
  options: AgentProcessOptions = {},
): Promise<AgentProcess> {
  const { config = {}, args = [], node = "n1", dc = "dc1", token, role = "server", group = false } = options;
  const dir = options.after?.dir ?? mkdtempSync(join(tmpdir(), "proconsul-agent-"));
  const found = await freePorts(PORTS.length);
  const ports = options.after?.ports ?? Object.fromEntries(PORTS.map((name, at) => [name, found[at] as number]));
  const file = join(dir, "agent.json");
  writeFileSync(file, JSON.stringify(config));
  const words = [
    ...command.slice(1),
    "agent",
    ...(role === "server" ? ["-dev"] : [`-data-dir=${join(dir, "data")}`]),
    `-node=${node}`,
    `-datacenter=${dc}`,
    "-bind=127.0.0.1",
    "-client=127.0.0.1",
    ...PORTS.map((name) => `-${name}-port=${ports[name]}`),
    "-grpc-port=-1",
    ...(options.flagsOnly ? [] : [`-config-file=${file}`]),
    ...args,
  ];
  const child = spawn(command[0] as string, words, {
    cwd: dir,
    env: childEnvironment(),
    stdio: ["ignore", "pipe", "pipe"],
    detached: group && process.platform !== "win32",
  });
  const kill = (): void => void (group ? killTree(child.pid as number, "SIGKILL") : child.kill("SIGKILL"));
  if (child.pid !== undefined) running.add(kill);
  child.once("exit", () => running.delete(kill));
  let log = "";
  const collect = (chunk: Buffer): void => void (log += chunk.toString());
  child.stdout.on("data", collect);
  child.stderr.on("data", collect);
  child.on("error", (error) => (log += `${error}\n`));
  const agent: AgentProcess = {
    base: `http://127.0.0.1:${ports.http}`,
    ports,
    dir,
    pid: child.pid,
    log: () => log,
    interrupt: () => {
      killTree(child.pid as number, "SIGINT");
      return once(child, "close");
    },
    kill: () => end(child, kill),
    stop: async () => {
      await end(child, kill);
      removeDir(dir);
    },
  };
  if (options.waits === false) return agent;
  // With ACLs on, the catalog may be hidden, so having a leader must do.
  const given = token ?? (config["acl"] === undefined ? undefined : "");
  try {
    await within((options.installMs ?? 0) + WAIT_MS_MAX, "the agent is ready", async () => {
      if (await isReady(agent.base, node, role === "client" || given !== undefined, given)) return true;
      if (child.exitCode !== null || child.pid === undefined) throw new Error(`the agent ended with ${child.exitCode}`);
      return false;
    });
  } catch (error) {
    await agent.stop();
    throw new Error(`${(error as Error).message}:\n${log}`, { cause: error });
  }
  return agent;
}

/** @param isEnough true if the node only has to be in the catalog, and does not need a server's service. */
async function isReady(base: string, node: string, isEnough: boolean, token: string | undefined): Promise<boolean> {
  const headers: Record<string, string> = token === undefined ? {} : { "X-Consul-Token": token };
  try {
    const leader = (await (await fetch(`${base}/v1/status/leader`)).json()) as string;
    const self = (await (await fetch(`${base}/v1/catalog/node/${node}`, { headers })).json()) as {
      Services?: Record<string, unknown>;
    } | null;
    return leader !== "" && (isEnough ? self !== null || token !== undefined : self?.Services?.consul !== undefined);
  } catch {
    return false;
  }
}

async function end(child: ChildProcess, kill: () => void): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null || child.pid === undefined) return;
  const gone = new Promise((resolve) => child.once("exit", resolve));
  kill();
  await gone;
}

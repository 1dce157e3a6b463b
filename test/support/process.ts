// Runs a real agent as a user would, on free ports of loopback. Use it for tests that need a process: bytes on the
// wire, another runtime, a crash, or a restart on the same data directory. subprocess.ts does the launching.
//
//   const agent = await startAgent({ runtime: "bun", dataDir });
//   await agent.send("PUT", "/v1/kv/a", "x");
//   await agent.kill();
import { once } from "node:events";
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseJson } from "../../src/util/json.ts";
import { toolFile } from "./built.ts";
import { removeDir, WAIT_MS_MAX } from "./eventually.ts";
import { killTree } from "./kill-tree.ts";
import { runtimeProgram } from "./runtime-program.ts";
import { agentPorts, portFlags, type Ports, Subprocess, untilReady } from "./subprocess.ts";

export { eventually, temporaryDir } from "./eventually.ts";
export { killTree } from "./kill-tree.ts";
export { childEnvironment, type Ports } from "./subprocess.ts";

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

/** A reply with its complete body. */
export interface Answer {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
  /** The body; integers past 2^53 are bigints. */
  // oxlint-disable-next-line typescript/no-explicit-any -- tests read arbitrary fields
  json(): any;
}

export interface AgentProcess {
  readonly pid: number;
  /** `http://127.0.0.1:<port>` */
  readonly base: string;
  readonly ports: Ports;
  /** The folder in which it runs, and which holds its configuration file. */
  readonly dir: string;
  /** Its stdout and stderr so far. */
  log(): string;
  /** Waits until it has a leader and its node is in the catalog. @throws Error with its log */
  ready(): Promise<void>;
  /** Sends a request; an object is sent as JSON. @throws when no answer comes within `WAIT_MS_MAX`. */
  send(method: string, path: string, body?: BodyInit | object, headers?: Record<string, string>): Promise<Answer>;
  /** Sends SIGTERM, then SIGKILL after `WAIT_MS_MAX`. Returns the exit code, or null if it had to be killed. */
  terminate(): Promise<number | null>;
  /** Does what Ctrl-C does to a `group`, and waits for the end of its output. */
  interrupt(): Promise<unknown>;
  /** Sends SIGKILL, so the agent cannot clean up. Its data stays, for a restart. */
  kill(): Promise<void>;
  /** Sends SIGKILL, and removes its folder, unless that is the test's own `dataDir`. */
  stop(): Promise<void>;
}

export interface AgentOptions {
  /** Default `node`. */
  runtime?: RuntimeName;
  /** Starts a server that stores its state here. Without it, the agent runs in memory with `-dev`. */
  dataDir?: string;
  /** The keys of a configuration file. */
  config?: Record<string, unknown>;
  /** Extra command-line arguments. */
  args?: readonly string[];
  /** Reuses the ports of an earlier agent. */
  ports?: Ports;
  /** The tool's entry file, such as an earlier version's. The default is the current version. */
  tool?: string;
}

/** Starts the only server of a datacenter, and waits until it is ready. @throws Error with its log. */
export async function startAgent(options: AgentOptions = {}): Promise<AgentProcess> {
  return whenReady(await launchAgent(options));
}

/** Like `startAgent`, without waiting. */
export async function launchAgent(options: AgentOptions = {}): Promise<AgentProcess> {
  const { runtime = "node", dataDir, config, args = [], tool = toolFile() } = options;
  const dir = dataDir ?? newFolder();
  mkdirSync(dir, { recursive: true });
  const role = dataDir === undefined ? ["-dev"] : ["-server", "-bootstrap-expect=1", `-data-dir=${dataDir}`];
  const file = config === undefined ? [] : [configFlag(join(dir, "test-config.json"), config)];
  return launch([...runtimeCommand(runtime), tool], [...role, ...args, ...file], {
    dir,
    ports: options.ports ?? (await agentPorts()),
    removesDir: dataDir === undefined ? "at its end" : "never",
  });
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

/**
 * Starts an agent with any command, such as the executable or `npm run`, and waits until it is ready. It runs in a
 * temporary folder with its `agent.json`, which `stop` removes. @throws Error with its log.
 */
export async function startAgentProcess(
  command: readonly string[],
  options: AgentProcessOptions = {},
): Promise<AgentProcess> {
  const { config = {}, args = [], dc = "dc1", role = "server" } = options;
  const { dir, ports } = options.after ?? { dir: newFolder(), ports: await agentPorts() };
  const file = configFlag(join(dir, "agent.json"), config);
  const flags = [
    role === "server" ? "-dev" : `-data-dir=${join(dir, "data")}`,
    `-datacenter=${dc}`,
    ...(options.flagsOnly ? [] : [file]),
    ...args,
  ];
  const token = options.token ?? (config["acl"] === undefined ? undefined : "");
  const agent = launch(command, flags, { ...options, dir, ports, token, removesDir: "at stop" });
  return options.waits === false ? agent : whenReady(agent);
}

const newFolder = (): string => mkdtempSync(join(tmpdir(), "proconsul-agent-"));

/** Writes a configuration file, and returns the flag that names it. */
function configFlag(file: string, config: object): string {
  writeFileSync(file, JSON.stringify(config));
  return `-config-file=${file}`;
}

async function whenReady(agent: AgentProcess): Promise<AgentProcess> {
  try {
    await agent.ready();
  } catch (error) {
    await agent.stop();
    throw error;
  }
  return agent;
}

interface Launch extends Pick<AgentProcessOptions, "node" | "role" | "group" | "installMs"> {
  dir: string;
  ports: Ports;
  removesDir: "at its end" | "at stop" | "never";
  /** Given if ACLs are on. It may be "". */
  token?: string | undefined;
}

/** @param flags follow the usual ones, and so override them */
function launch(command: readonly string[], flags: readonly string[], options: Launch): AgentProcess {
  const { dir, ports, removesDir, node = "n1", group = false, installMs = 0 } = options;
  const usual = [`-node=${node}`, "-bind=127.0.0.1", "-client=127.0.0.1", ...portFlags({ ...ports, grpc: -1 })];
  const program = new Subprocess().spawn([...command, "agent", ...usual, ...flags], { cwd: dir, isGroup: group });
  if (removesDir === "at its end") void program.ended.then(() => removeDir(dir));
  const base = `http://127.0.0.1:${ports.http}`;
  return {
    pid: program.pid,
    base,
    ports,
    dir,
    log: () => program.log,
    ready: async () => {
      const limitMs = installMs + WAIT_MS_MAX;
      await untilReady([program], "the agent is ready", () => isReady(base, node, options), { limitMs });
    },
    send: (method, path, body, headers) => send(method, base + path, body, headers),
    terminate: () => {
      const force = setTimeout(() => program.end(), WAIT_MS_MAX);
      return program.end("SIGTERM").finally(() => clearTimeout(force));
    },
    interrupt: () => {
      killTree(program.pid, "SIGINT");
      return once(program.child, "close");
    },
    kill: () => program.signal("SIGKILL"),
    stop: async () => {
      await program.end();
      if (removesDir === "at stop") removeDir(dir);
    },
  };
}

async function isReady(base: string, node: string, { role, token }: Launch): Promise<boolean> {
  const signal = AbortSignal.timeout(2000);
  if ((await (await fetch(`${base}/v1/status/leader`, { signal })).json()) === "") return false;
  const headers: Record<string, string> = token === undefined ? {} : { "X-Consul-Token": token };
  const reply = await fetch(`${base}/v1/catalog/node/${node}`, { signal, headers });
  const listed = (await reply.json()) as { Services?: Record<string, unknown> } | null;
  // With ACLs on, the catalog may hide the node, so any answer must do. Only a server has the service "consul".
  return token !== undefined || (role === "client" ? listed !== null : listed?.Services?.["consul"] !== undefined);
}

async function send(method: string, url: string, body?: BodyInit | object, headers: HeadersInit = {}): Promise<Answer> {
  const isJson = body?.constructor === Object || Array.isArray(body);
  const response = await fetch(url, {
    method,
    headers,
    redirect: "manual",
    signal: AbortSignal.timeout(WAIT_MS_MAX),
    ...(body === undefined ? {} : { body: isJson ? JSON.stringify(body) : (body as BodyInit) }),
  });
  const text = await response.text();
  return { status: response.status, headers: response.headers, text, json: () => parseJson(text) };
}

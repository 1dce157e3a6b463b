// Agents of a real Consul and of Proconsul, as processes on loopback, with ACLs. `consul` must be on the PATH.
// If FIRST_PORT is set, ports count up from there. Otherwise they are random.
import { execFile, spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { parseJson } from "../../../../src/util/json.ts";
import { eventually, WAIT_MS_MAX, temporaryDir } from "../../../support/eventually.ts";
import { freePorts } from "../../../support/ports.ts";
import { childEnvironment, toolCommand } from "../../../support/process.ts";
import { Subprocess } from "../../../support/subprocess.ts";
import { type Ask, ROOT_TOKEN } from "./sample.ts";

export type Program = "consul" | "proconsul";
type Ports = Record<"http" | "server" | "serf_lan", number>;

/** The version of the `consul` on the PATH, or null if there is none. */
export function consulVersion(): string | null {
  return /^Consul v(\S+)/.exec(spawnSync("consul", ["version"], { encoding: "utf8" }).stdout ?? "")?.[1] ?? null;
}

/** Since 1.14, every server of Consul opens the same port for gRPC with TLS. Older versions refuse the setting. */
export const grpcTlsOff = (program: Program): object =>
  program === "consul" && Number(consulVersion()?.split(".")[1]) >= 14 ? { grpc_tls: -1 } : {};

const commandOf = (program: Program) =>
  (program === "consul" ? ["consul"] : toolCommand("node")) as [string, ...string[]];

export class LabAgent extends Subprocess {
  readonly program: Program;
  readonly name: string;
  readonly ports: Ports;
  readonly dataDir: string;
  readonly base: string;
  readonly #flags: readonly string[];

  constructor(program: Program, name: string, ports: Ports, dataDir: string, flags: readonly string[]) {
    super();
    this.program = program;
    this.name = name;
    this.ports = ports;
    this.dataDir = dataDir;
    this.base = `http://127.0.0.1:${ports.http}`;
    this.#flags = flags;
  }

  get gossipAddress(): string {
    return `127.0.0.1:${this.ports.serf_lan}`;
  }

  start(): void {
    this.spawn([...commandOf(this.program), "agent", ...this.#flags]);
  }

  /** Waits until the agent finds itself in the catalog. */
  async ready(): Promise<this> {
    const isListed = () => {
      // A client agent of Consul 1.7.3 sometimes crashes while it starts, in a race between its own goroutines.
      if (!this.isRunning && this.log.slice(-1000).includes("monitorACLMode")) this.start();
      if (!this.isRunning) throw new Error(`${this.program} ${this.name} has ended:\n${this.log}`);
      return this.ask("GET", `/v1/catalog/node/${this.name}`).catch(() => null);
    };
    await eventually(`${this.program} ${this.name} is in the catalog`, isListed);
    return this;
  }

  async kill(): Promise<void> {
    await this.end();
  }

  readonly ask: Ask = async (method, path, body, token = ROOT_TOKEN) => {
    const response = await fetch(this.base + path, {
      method,
      headers: { "X-Consul-Token": token },
      signal: AbortSignal.timeout(WAIT_MS_MAX),
      body: body === undefined ? null : typeof body === "string" ? body : JSON.stringify(body),
    });
    const text = await response.text();
    if (response.status === 404 && text === "") return null;
    if (!response.ok) throw new Error(`${this.name}: ${method} ${path}: ${response.status} ${text}`);
    return text === "" ? null : parseJson(text);
  };

  /** Runs a command of either program against this agent. @throws Error with its output if it fails. */
  async run(program: Program, ...words: string[]): Promise<string> {
    const [file, ...first] = commandOf(program);
    const env = childEnvironment({ CONSUL_HTTP_ADDR: this.base, CONSUL_HTTP_TOKEN: ROOT_TOKEN });
    const { stdout, stderr } = await promisify(execFile)(file, [...first, ...words], { env });
    return stdout + stderr;
  }
}

/** A scratch directory and the agents in it. No agent outlives the process. */
export class Lab {
  readonly #dir = temporaryDir();
  readonly #agents: LabAgent[] = [];
  readonly #taken = new Set<number>();

  path(name: string): string {
    return join(this.#dir.path, name);
  }

  async #port(): Promise<number> {
    const first = process.env["FIRST_PORT"];
    const port = first === undefined ? (await freePorts(1))[0]! : Number(first) + this.#taken.size;
    if (this.#taken.has(port)) return this.#port();
    this.#taken.add(port);
    return port;
  }

  /** Starts an agent without waiting for it. */
  async start(
    program: Program,
    name: string,
    settings: object,
    more: { ports?: Ports; flags?: string[] } = {},
  ): Promise<LabAgent> {
    const ports = more.ports ?? { http: await this.#port(), server: await this.#port(), serf_lan: await this.#port() };
    const dataDir = this.path(`${program}-${name}`);
    const config = {
      node_name: name,
      data_dir: dataDir,
      bind_addr: "127.0.0.1",
      client_addr: "127.0.0.1",
      ports: { ...ports, dns: -1, serf_wan: -1, grpc: -1, ...grpcTlsOff(program) },
      disable_update_check: true,
      primary_datacenter: "dc1",
      limits: { http_max_conns_per_client: 10_000 },
      acl: {
        enabled: true,
        default_policy: "deny",
        enable_token_persistence: true,
        tokens: { master: ROOT_TOKEN, agent: ROOT_TOKEN },
      },
      ...settings,
    };
    writeFileSync(`${dataDir}.json`, JSON.stringify(config));
    const agent = new LabAgent(program, name, ports, dataDir, [`-config-file=${dataDir}.json`, ...(more.flags ?? [])]);
    this.#agents.push(agent);
    agent.start();
    return agent;
  }

  /** Starts a datacenter of one server, and waits until it works. */
  async server(program: Program, name: string, settings: object = {}): Promise<LabAgent> {
    const alone = { server: true, bootstrap_expect: 1, performance: { raft_multiplier: 1 } };
    return (await this.start(program, name, { ...alone, ...settings })).ready();
  }

  async stop(): Promise<void> {
    await Promise.all(this.#agents.map((agent) => agent.kill()));
  }

  /** Stops the agents and deletes their files. */
  async remove(): Promise<void> {
    await this.stop();
    this.#dir.remove();
  }
}

// Real agents on loopback, each with its own flags. One can restart with other flags, at the same ports.
import { rmSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { eventually, temporaryDir } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { LOOPBACK, type Ports, ServerProcess } from "./group.ts";

const COMMON_WORDS = [
  ..."agent -bind=127.0.0.1 -grpc-port=-1 -dns-port=-1 -serf-wan-port=-1 -retry-interval=1s -log-level=info".split(" "),
  "-hcl",
  'autopilot { server_stabilization_time = "1s" }',
];

/** The agents of one test. They are killed when it ends. */
export class MixedAgents {
  readonly #dir = temporaryDir();
  readonly #ports = new Map<string, Ports>();
  readonly #all: ServerProcess[] = [];
  readonly #canSicken: boolean;

  constructor(t: TestContext, { canSicken = false } = {}) {
    this.#canSicken = canSicken;
    t.after(async () => {
      await Promise.all(this.#all.map((agent) => agent.signal("SIGKILL")));
      this.#dir.remove();
    });
  }

  /** Starts an agent, and waits until it answers or exits. A name keeps its ports and data directory. `-dev` has none. */
  async start(name: string, ...words: string[]): Promise<ServerProcess> {
    const ports = await this.#portsOf(name);
    const all = [
      ...COMMON_WORDS,
      `-node=${name}`,
      `-http-port=${ports.http}`,
      `-server-port=${ports.server}`,
      `-serf-lan-port=${ports.serf}`,
      ...(words.includes("-dev") ? [] : [`-data-dir=${this.dataDir(name)}`]),
      ...words,
    ];
    const sicknessFile = this.#canSicken ? join(this.#dir.path, `${name}.sickness`) : null;
    const agent = new ServerProcess(name, "node", LOOPBACK, ports, all, sicknessFile);
    this.#all.push(agent);
    agent.start();
    await this.until(`${name} answers`, () => !agent.isRunning || read(agent, "/v1/agent/self"));
    return agent;
  }

  async #portsOf(name: string): Promise<Ports> {
    if (!this.#ports.has(name)) {
      const [http, server, serf] = await freePorts(3);
      this.#ports.set(name, { http, server, serf });
    }
    return this.#ports.get(name)!;
  }

  dataDir(name: string): string {
    return join(this.#dir.path, name);
  }

  emptyDisk(name: string): void {
    rmSync(this.dataDir(name), { recursive: true });
  }

  /** Like `eventually`, but a failure shows the logs. */
  async until(what: string, holds: () => unknown): Promise<void> {
    const logs = (): string => this.#all.map(({ name, log }) => `--- ${name}\n${log.slice(-3000)}`).join("\n");
    await eventually(() => `${what}\n${logs()}`, holds);
  }

  /** Waits until exactly these servers vote, as `agent` sees it. The names are sorted. */
  untilVoters(agent: ServerProcess, ...names: string[]): Promise<void> {
    return this.until(`the voters at ${agent.name} are ${names.join(", ")}`, async () => {
      const group = await read<{ Servers: RaftServer[] }>(agent, "/v1/operator/raft/configuration?stale");
      const voters = group?.Servers.filter(({ Voter }) => Voter).map(({ Node }) => Node);
      return voters?.toSorted().join() === names.join();
    });
  }

  untilWritten(agent: ServerProcess, key: string): Promise<void> {
    return this.until(`${agent.name} acknowledges a write of "${key}"`, () => write(agent, key));
  }

  untilRead(agent: ServerProcess, key: string): Promise<void> {
    return this.until(`${agent.name} finds the key "${key}"`, () => read(agent, `/v1/kv/${key}`));
  }
}

interface RaftServer {
  Node: string;
  Voter: boolean;
}

/** The flag with which another agent joins this one. */
export const joining = (agent: ServerProcess): string => `-retry-join=${agent.serfAddress}`;

/** Returns the parsed reply, or null if the request fails. */
export async function read<T>(agent: ServerProcess, path: string): Promise<T | null> {
  const reply = await agent.send("GET", path).catch(() => null);
  return reply?.status === 200 ? (JSON.parse(reply.text) as T) : null;
}

/** Returns whether the write was acknowledged. */
export async function write(agent: ServerProcess, key: string): Promise<boolean> {
  const reply = await agent.send("PUT", `/v1/kv/${key}`, "value").catch(() => null);
  return reply?.text.trim() === "true";
}

/** The flag that gives "s1" to "s9" a node ID that outlasts its disk. */
export const fixedId = (name: string): string => `-node-id=00000000-0000-4000-8000-00000000000${name.at(-1)}`;

/** The cluster ID that an agent shows to programs, or null if it shows none. */
export async function clusterIdAt({ base }: Pick<ServerProcess, "base">, token = ""): Promise<string | null> {
  const reply = await fetch(`${base}/v1/agent/members?proconsul-cluster=`, { headers: { "X-Consul-Token": token } });
  await reply.arrayBuffer();
  return reply.headers.get("X-Proconsul-Cluster");
}

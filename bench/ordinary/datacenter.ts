// Three durable servers and a client agent on loopback, with default timings. A side whose program is etcd has three
// members. Costs are read from /proc, so a side must be the program itself, and not a launcher that starts it.
import { execFileSync } from "node:child_process";
import { randomBytes, randomUUID } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { USER_ENVIRONMENT } from "../../test/support/environment.ts";
import {
  agentPorts,
  folderUntilExit,
  portFlags,
  type Ports,
  type Ready,
  Subprocess,
  untilReady,
} from "../../test/support/subprocess.ts";

const SERVERS = 3;
const READY_MS_MAX = 90_000;
const SETTINGS = {
  log_level: "error",
  ports: { grpc: -1, grpc_tls: -1 },
  limits: { http_max_conns_per_client: 4000 },
  disable_update_check: true,
};

/** Holds all data directories. */
export const folder: string = folderUntilExit("bench-ordinary-");
const settingsFile = join(folder, "agent.json");
writeFileSync(settingsFile, JSON.stringify(SETTINGS));

/** Gives later agents ACLs, a gossip key and mutual TLS. Callers use plain HTTP and the default token. */
export function secure([program, ...first]: readonly string[]): void {
  for (const words of ["tls ca create", "tls cert create -server"])
    execFileSync(program!, [...first, ...words.split(" ")], { cwd: folder });
  const token = randomUUID();
  const defaults = {
    ca_file: join(folder, "consul-agent-ca.pem"),
    cert_file: join(folder, "dc1-server-consul-0.pem"),
    key_file: join(folder, "dc1-server-consul-0-key.pem"),
    verify_outgoing: true,
  };
  const secured = {
    encrypt: randomBytes(32).toString("base64"),
    tls: { defaults, internal_rpc: { verify_incoming: true, verify_server_hostname: true } },
    acl: { enabled: true, default_policy: "deny", tokens: { initial_management: token, agent: token, default: token } },
  };
  writeFileSync(settingsFile, JSON.stringify({ ...SETTINGS, ...secured }));
}

const LOG_CHARS_MAX = 4000;
const running = new Set<Program>();

/** One agent, or one member of etcd. The benchmark fails if it ends by itself. */
export class Program extends Subprocess {
  readonly ports: Ports;
  readonly #threadNs = new Map<string, number>();

  constructor(command: readonly string[], ports: Ports) {
    super(LOG_CHARS_MAX);
    this.ports = ports;
    this.spawn(command, { env: USER_ENVIRONMENT, mustRun: true });
    running.add(this);
  }

  /** The CPU time of its threads. The process's own counter has steps of 10 ms, which are too large for a slice. */
  get cpuMs(): number {
    for (const thread of readdirSync(`/proc/${this.pid}/task`)) {
      try {
        this.#threadNs.set(thread, parseInt(readFileSync(`/proc/${this.pid}/task/${thread}/schedstat`, "latin1"), 10));
      } catch {
        // The thread has just ended, and keeps its last reading.
      }
    }
    return this.#threadNs.values().reduce((sum, ns) => sum + ns, 0) / 1e6;
  }

  /** The most resident memory that it has had. */
  get peakMiB(): number {
    return Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${this.pid}/status`, "utf8"))![1]) / 1024;
  }

  /** A request outside the measured load. */
  async ask<T>(method: string, path: string, body?: unknown): Promise<T> {
    const options = { method, body: JSON.stringify(body), signal: AbortSignal.timeout(30_000) };
    const response = await fetch(`http://127.0.0.1:${this.ports.http}${path}`, options);
    if (!response.ok) throw new Error(`${path}: ${response.status} ${await response.text()}`);
    return (await response.json()) as T;
  }

  async kill(): Promise<void> {
    running.delete(this);
    await this.end();
  }
}

export interface Datacenter {
  readonly all: readonly Program[];
  leader: Program;
  /** Null for etcd. */
  readonly client: Program | null;
}

export const isEtcd = (command: readonly string[]): boolean => basename(command[0]!) === "etcd";

/** The CPU time of all agents so far. */
export const cpuMsOf = ({ all }: Datacenter): number => all.reduce((sum, { cpuMs }) => sum + cpuMs, 0);

export async function startDatacenter(command: readonly string[]): Promise<Datacenter> {
  const home = mkdtempSync(join(folder, "data-"));
  const ports = [await agentPorts(), await agentPorts(), await agentPorts(), await agentPorts()];
  return await (isEtcd(command)
    ? startEtcd(command, home, ports.slice(0, SERVERS))
    : startAgents(command, home, ports));
}

/** The time from the start of a development agent to its first write. */
export async function devStartMs(command: readonly string[]): Promise<number> {
  const ports = await agentPorts();
  const startedMs = performance.now();
  const agent = startAgent(command, ports, ["-dev", "-node=dev"]);
  await until("first write", () => agent.ask("PUT", "/v1/kv/ready", 1), 5);
  const tookMs = performance.now() - startedMs;
  await agent.kill();
  return tookMs;
}

async function startAgents(command: readonly string[], home: string, ports: readonly Ports[]): Promise<Datacenter> {
  const joins = ports.slice(0, SERVERS).map((each) => `-retry-join=127.0.0.1:${each["serf-lan"]}`);
  const all = ports.map((own, at) =>
    startAgent(command, own, [
      ...(at < SERVERS ? ["-server", `-bootstrap-expect=${SERVERS}`] : []),
      `-node=a${at}`,
      `-data-dir=${join(home, `a${at}`)}`,
      ...joins.filter((_, other) => other !== at),
      "-retry-interval=1s",
    ]),
  );
  const client = all[SERVERS]!;
  await until("four nodes", async () => (await client.ask<unknown[]>("GET", "/v1/catalog/nodes")).length > SERVERS);
  return { all, client, leader: await until("leader", () => leaderOf(all)) };
}

async function leaderOf(all: readonly Program[]): Promise<Program | undefined> {
  const address = await all[SERVERS]!.ask<string>("GET", "/v1/status/leader");
  return all.find((each) => address.endsWith(`:${each.ports.server}`));
}

/**
 * Makes the client agent's server a follower, as it is for most. An agent picks its server at random every few minutes,
 * and the leader would save it a hop. That changes a rate by a quarter.
 */
export async function routeThroughFollower(datacenter: Datacenter): Promise<void> {
  const { all, client } = datacenter;
  if (client === null) return;
  while (!(await usesFollower(client))) {
    const { leader } = datacenter;
    await until("transfer", () => leader.ask("POST", "/v1/operator/raft/transfer-leader"), 500);
    datacenter.leader = await until("new leader", () => leaderOf(all).then((now) => (now === leader ? null : now)));
  }
}

/** A leader's last contact with itself is always 0 ms ago. A follower's is so only just after a message. */
async function usesFollower({ ports }: Program): Promise<boolean> {
  for (let tries = 0; tries < 20; tries++, await sleep(10)) {
    const reply = await fetch(`http://127.0.0.1:${ports.http}/v1/kv/${randomUUID()}?stale`);
    await reply.arrayBuffer();
    if (Number(reply.headers.get("x-consul-lastcontact")) > 0) return true;
  }
  return false;
}

export function startAgent(command: readonly string[], ports: Ports, flags: readonly string[]): Program {
  return new Program([...command, "agent", ...flags, ...commonFlags(ports)], ports);
}

/** The addresses, ports and settings of an agent. */
export function commonFlags(ports: Ports): string[] {
  return ["-bind=127.0.0.1", "-client=127.0.0.1", `-config-file=${settingsFile}`, ...portFlags(ports)];
}

async function startEtcd(command: readonly string[], home: string, ports: readonly Ports[]): Promise<Datacenter> {
  const url = (port: number): string => `http://127.0.0.1:${port}`;
  const members = ports.map(({ server }, at) => `a${at}=${url(server)}`).join(",");
  const all = ports.map((own, at) => {
    const flags = [
      `--name=a${at}`,
      `--data-dir=${join(home, `a${at}`)}`,
      "--log-level=error",
      "--election-timeout=5000",
      `--initial-cluster=${members}`,
      ...["listen-client", "advertise-client"].map((name) => `--${name}-urls=${url(own.http)}`),
      ...["listen-peer", "initial-advertise-peer"].map((name) => `--${name}-urls=${url(own.server)}`),
    ];
    return new Program([...command, ...flags], own);
  });
  type Status = { leader: string; header: { member_id: string } };
  const leader = await until("leader", async () => {
    const statuses = await Promise.all(all.map((each) => each.ask<Status>("POST", "/v3/maintenance/status", {})));
    return all[statuses.findIndex((status) => status.leader === status.header.member_id)];
  });
  return { all, leader, client: null };
}

/** Waits until `look` finds something. A failure shows the logs of all programs. */
export function until<T>(what: string, look: () => Promise<T>, pauseMs = 50): Promise<Ready<T>> {
  return untilReady([...running], what, look, { limitMs: READY_MS_MAX, pauseMs });
}

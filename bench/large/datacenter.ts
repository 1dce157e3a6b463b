// One durable server with a large catalog and many keys, on a core of its own. It needs Linux.
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { type AgentProcess, startAgentProcess } from "../../test/support/process.ts";
import { ask, download, fill, transact } from "../cluster/fill.ts";
import { commandOf } from "../measured.ts";
import { profileFlags } from "../profile-flags.ts";

const INSTANCES_A_NODE = 5;
const INSTANCES_A_SERVICE = 100;
const PROBE_MS = 5;
const PROBE = "/v1/kv/probe";
const PINNED = ["taskset", "-c", "0"];
const CONFIG = {
  log_level: "warn",
  disable_update_check: true,
  ports: { grpc_tls: -1 },
  performance: { raft_multiplier: 1 },
  limits: { http_max_conns_per_client: 12_000 },
};
const OPTIONS = { role: "client", args: ["-server", "-bootstrap-expect=1"], config: CONFIG } as const;

/** The server, and the rows that it is filled with. */
export class Datacenter {
  server: AgentProcess;
  readonly instances: number;
  readonly services: number;

  readonly #program: readonly string[];

  private constructor(program: readonly string[], server: AgentProcess, nodes: number) {
    this.#program = program;
    this.server = server;
    this.instances = nodes * INSTANCES_A_NODE;
    this.services = Math.ceil(this.instances / INSTANCES_A_SERVICE);
  }

  /** @param command null runs this version on the runtime `side`. */
  static async start(side: string, command: string | null, nodes: number): Promise<Datacenter> {
    const words = commandOf(side, command);
    const program = [...PINNED, ...words];
    return new Datacenter(program, await startAgentProcess(program, OPTIONS), nodes);
  }

  /**
   * Kills the server and starts it again. Returns the time from the start until it has taken a write.
   * @param flags for its runtime.
   */
  async restart(flags: readonly string[] = []): Promise<number> {
    await this.server.kill();
    const startedMs = performance.now();
    this.server = await startAgentProcess(this.#program.toSpliced(PINNED.length + 1, 0, ...flags), {
      ...OPTIONS,
      after: this.server,
    });
    await ask(this.server, "PUT", PROBE, "2");
    return performance.now() - startedMs;
  }

  /** Saves the CPU profile of a restart, and restarts once more without it. The server must run on Node or Bun. */
  async profileRestart(folder: string, name: string): Promise<void> {
    await this.restart(profileFlags(folder, `${name}.cpuprofile`));
    // A process writes its profile only if it exits cleanly.
    const pid = this.server.pid as number;
    process.kill(pid, "SIGINT");
    while (existsSync(`/proc/${pid}`)) await sleep(50);
    await this.restart();
  }

  put(path: string, body: unknown): Promise<unknown> {
    return ask(this.server, "PUT", `/v1/${path}`, JSON.stringify(body));
  }

  fillKeys(count: number): Promise<void> {
    return fill(this.server, "app", count, { Value: btoa("v".repeat(200)) });
  }

  async fillCatalog(): Promise<void> {
    await ask(this.server, "PUT", PROBE, "1");
    await transact(this.server, this.instances / INSTANCES_A_NODE, (at) => {
      const Address = [10, at >> 16, (at >> 8) & 255, at & 255].join(".");
      return { Node: { Verb: "set", Node: { Node: `node-${at}`, Address, Meta: { zone: `z${at % 3}` } } } };
    });
    await this.#fillInstances(this.instances, nodeOf, (at) => `service-${at % this.services}`);
  }

  /** Registers one node with this many services, each of which has a check. */
  async fillNode(Node: string, services: number): Promise<void> {
    await this.put("catalog/register", { Node, Address: "10.255.0.1" });
    await this.#fillInstances(
      services,
      () => Node,
      (at) => `${Node}-${at}`,
    );
  }

  async #fillInstances(count: number, node: (at: number) => string, name: (at: number) => string): Promise<void> {
    const fields = { Port: 8000, Tags: ["v1", "http"], Meta: { version: "1.0.0" } };
    await transact(this.server, count, (at) => ({
      Service: { Verb: "set", Node: node(at), Service: { ID: `instance-${at}`, Service: name(at), ...fields } },
    }));
    await transact(this.server, count, (at) => setCheck(node(at), at, "passing"));
  }

  setStatus(instance: number, status: string): Promise<unknown> {
    return this.put("txn", [setCheck(nodeOf(instance), instance, status)]);
  }

  /** Reads one key every few milliseconds during the work. Returns the work's time and the longest delay of a read. */
  async probed(work: () => Promise<unknown>): Promise<{ tookMs: number; stallMs: number }> {
    const probes: Promise<unknown>[] = [];
    let stallMs = 0;
    const timer = setInterval(() => {
      const sentMs = performance.now();
      const answered = (): number => (stallMs = Math.max(stallMs, performance.now() - sentMs));
      probes.push(download(this.server, PROBE).then(answered, () => (stallMs = Infinity)));
    }, PROBE_MS);
    try {
      await sleep(4 * PROBE_MS);
      const startedMs = performance.now();
      await work();
      const tookMs = performance.now() - startedMs;
      // Work that follows the reply counts too.
      await sleep(250);
      clearInterval(timer);
      await Promise.all(probes);
      return { tookMs, stallMs };
    } finally {
      clearInterval(timer);
    }
  }
}

const nodeOf = (instance: number): string => `node-${Math.floor(instance / INSTANCES_A_NODE)}`;

function setCheck(Node: string, instance: number, Status: string): object {
  const ServiceID = `instance-${instance}`;
  const Output = `HTTP GET /health: ${Status}`;
  return {
    Check: { Verb: "set", Check: { Node, CheckID: `http:${ServiceID}`, Name: "http", ServiceID, Status, Output } },
  };
}

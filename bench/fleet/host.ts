// A process that runs one server, or many client agents, and does what `processes.ts` asks of it. Each agent is what
// the `agent` command runs, with its own data directory and sockets.
import { join } from "node:path";
import type { AgentInstance } from "../../runtimes/node/agent-instance.ts";
import type { RunningAgent } from "../../src/index.ts";
import type { AnyRequest } from "../../src/rpc/request.ts";

/** What a process has done. Times and counts are since the previous sample. */
export interface Sample {
  cpuMs: number;
  /** The longest time without a turn of the event loop, and the most CPU time that its thread used in one. */
  stallMs: number;
  stallCpuMs: number;
  residentMax: number;
  /** The requests of client agents, by endpoint. */
  requests: Record<string, number>;
  failures: number;
  /** The members that an agent here has declared failed. */
  failed: string[];
}

/** What a server knows now. */
export interface View {
  isLeader: boolean;
  term: number;
  lastIndex: number;
  /** The instances that were asked for. */
  instances: number;
}

/** Which instances to count: those with a tag, and perhaps only those that are passing, as is their node. */
export interface Wanted {
  tag: string;
  mustPass: boolean;
}

const TICK_MS = 20;
/** If all started in one turn of the event loop, the first ones' calls would time out before the turn ends. */
const STARTING_MAX = 40;
const code = process.argv[2] as string;
const load = (path: string): Promise<unknown> => import(join(code, path));
const instances = (await load("runtimes/node/agent-instance.ts")) as { AgentInstance: typeof AgentInstance };
const { runtime } = (await load("runtimes/node/runtime.ts")) as typeof import("../../runtimes/node/runtime.ts");
const { readConfig } = (await load(
  "runtimes/node/config/files.ts",
)) as typeof import("../../runtimes/node/config/files.ts");
const { parseAgentFlags } = (await load(
  "src/config/agent-flags.ts",
)) as typeof import("../../src/config/agent-flags.ts");
const { LAN_TIMINGS } = (await load("src/gossip/options.ts")) as typeof import("../../src/gossip/options.ts");
// No setting changes this interval.
Object.assign(LAN_TIMINGS, { pushPullIntervalMs: Number(process.argv[3]) });

const agents: RunningAgent[] = [];
const totalMs = ({ user, system }: NodeJS.CpuUsage): number => (user + system) / 1000;
const blank = (): Sample => ({
  cpuMs: 0,
  stallMs: 0,
  stallCpuMs: 0,
  residentMax: 0,
  requests: {},
  failures: 0,
  failed: [],
});
let sample = blank();
/** The CPU time that does not count for the next sample. */
let spentMs = totalMs(process.cpuUsage());

let tick = { atMs: performance.now(), cpuMs: totalMs(process.threadCpuUsage()) };
setInterval(() => {
  const next = { atMs: performance.now(), cpuMs: totalMs(process.threadCpuUsage()) };
  sample.stallMs = Math.max(sample.stallMs, next.atMs - tick.atMs - TICK_MS);
  sample.stallCpuMs = Math.max(sample.stallCpuMs, next.cpuMs - tick.cpuMs);
  tick = next;
}, TICK_MS);
setInterval(() => (sample.residentMax = Math.max(sample.residentMax, process.memoryUsage.rss())), 500);

async function startOne(settings: object): Promise<void> {
  const flags = parseAgentFlags([]);
  if ("error" in flags) throw new Error(flags.error);
  const sources = [{ name: "bench", format: "json" as const, text: JSON.stringify(settings) }];
  const read = readConfig(flags, sources);
  if ("errors" in read) throw new Error(read.errors.join("\n"));
  const options = { ...read, runtime, flags, sources, starting: () => {}, stopped: () => process.exit(1) };
  const running = await new instances.AgentInstance(options).start();
  agents.push(running);
  observe(running);
}

/** Counts an agent's requests, and notes whom it declares failed. */
function observe({ agent }: RunningAgent): void {
  const { role, route, config } = agent;
  const memberChanged = role.memberChanged.bind(role);
  role.memberChanged = (event, member) => {
    if (event === "failed" && !sample.failed.includes(member.name)) sample.failed.push(member.name);
    memberChanged(event, member);
  };
  if (config.server) return;
  for (const kind of ["query", "command"] as const) {
    const send = route[kind].bind(route) as (request: AnyRequest) => unknown;
    const counted = (request: AnyRequest): unknown => {
      const { name } = request.endpoint;
      sample.requests[name] = (sample.requests[name] ?? 0) + 1;
      const result = send(request);
      if (result instanceof Promise) result.catch(() => sample.failures++);
      return result;
    };
    Object.assign(route, { [kind]: counted });
  }
}

const orders = {
  async start(all: object[]): Promise<void> {
    const queue = all.values();
    const startSome = async (): Promise<void> => {
      for (const settings of queue) await startOne(settings);
    };
    await Promise.all(Array.from({ length: STARTING_MAX }, startSome));
    // A server loads code while it starts, when nobody depends on it yet.
    if (agents[0]?.agent.config.server !== true) return;
    tick = { atMs: performance.now(), cpuMs: totalMs(process.threadCpuUsage()) };
    [sample.stallMs, sample.stallCpuMs] = [0, 0];
  },

  /** Registers a service through the HTTP API of every `step`-th agent. */
  async register({ step, token, service }: { step: number; token: string; service: object }): Promise<void> {
    const init = { method: "PUT", headers: { "X-Consul-Token": token }, body: JSON.stringify(service) };
    const put = async ({ agent }: RunningAgent): Promise<void> => {
      const reply = await fetch(`http://${agent.config.bindAddress}:8500/v1/agent/service/register`, init);
      const text = await reply.text();
      // The benchmark goes on, and reports the instance as missing.
      if (!reply.ok) console.error(`a registration got ${reply.status}: ${text}`);
    };
    await Promise.all(agents.filter((_, at) => at % step === 0).map(put));
  },

  /** Reads the store directly, because polling a wide query would be a good part of the server's load. */
  view({ tag, mustPass }: Wanted): View {
    const beforeMs = totalMs(process.threadCpuUsage());
    const { leading, raft, state } = (agents[0] as RunningAgent).agent.server;
    const view = { isLeader: leading, term: raft.term, lastIndex: raft.lastIndex, instances: 0 };
    for (const { Node } of leading && tag !== "" ? state.nodes().value : []) {
      const isPassing = (id: string): boolean => state.check(Node, id).value?.Status === "passing";
      const tagged = state.nodeServices(Node).value?.Services.filter(({ Tags }) => Tags.includes(tag)) ?? [];
      if (!mustPass) view.instances += tagged.length;
      else if (isPassing("serfHealth")) view.instances += tagged.filter(({ ID }) => isPassing(`service:${ID}`)).length;
    }
    const tookMs = totalMs(process.threadCpuUsage()) - beforeMs;
    spentMs += tookMs;
    tick.cpuMs += tookMs;
    return view;
  },

  /** How many agents here list this many live members. */
  knowing: (members: number): number => agents.filter(({ agent }) => agent.lan.gossip?.counts.alive === members).length,

  /** The CPU time since the previous sample. */
  cpuMs: (): number => totalMs(process.cpuUsage()) - spentMs,

  sample(): Sample {
    const nowMs = totalMs(process.cpuUsage());
    const taken = { ...sample, cpuMs: nowMs - spentMs };
    [sample, spentMs] = [blank(), nowMs];
    return taken;
  },

  /** The memory in use after a full collection, which counts as neither work nor a stall. */
  memory(): { live: number; resident: number } {
    globalThis.gc?.();
    spentMs = totalMs(process.cpuUsage());
    tick = { atMs: performance.now(), cpuMs: totalMs(process.threadCpuUsage()) };
    const { heapUsed, external, rss } = process.memoryUsage();
    return { live: heapUsed + external, resident: rss };
  },

  /** A process writes its profile only if it exits by itself. */
  exit: (): void => void setImmediate(() => process.exit(0)),
};

/** What a host can be asked. */
export type Orders = typeof orders;

process.on("message", async ([id, name, argument]: [number, keyof Orders, never]) => {
  process.send?.([id, await orders[name](argument)]);
});
process.on("disconnect", () => process.exit(0));
process.send?.([0]);

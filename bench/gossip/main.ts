// Benchmarks a pool of real agents on this machine: the time to converge, the idle cost in CPU, memory, calls and
// bytes, and the time until all members see a killed agent as failed.
//   node bench/gossip/main.ts [--agents 40] [--servers 3] [--runtime node|bun|deno] [--seconds 60]
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { agentPorts, folderUntilExit, portFlags, type Ports, Subprocess } from "../../test/support/subprocess.ts";
import { commandOf } from "../measured.ts";

const { values: flags } = parseArgs({
  options: {
    agents: { type: "string", default: "40" },
    servers: { type: "string", default: "3" },
    runtime: { type: "string", default: "node" },
    seconds: { type: "string", default: "60" },
  },
});
const [agents, servers, seconds] = [flags.agents, flags.servers, flags.seconds].map(Number) as [number, number, number];
const WAIT_MS_MAX = 300_000;
const POLL_MS = 100;
const TICKS_PER_SECOND = 100;
const KIB = 1024;

interface Running {
  readonly child: Subprocess;
  readonly base: string;
}

interface Usage {
  cpuSeconds: number;
  calls: number;
  bytes: number;
}

const dir = folderUntilExit("bench-gossip-");

function start(at: number, ports: Ports, seeds: readonly number[]): Running {
  const name = `a${at}`;
  const words = [
    ...commandOf(flags.runtime),
    "agent",
    ...(at < servers ? ["-server", `-bootstrap-expect=${servers}`] : []),
    `-node=${name}`,
    `-data-dir=${join(dir, name)}`,
    "-bind=127.0.0.1",
    "-log-level=warn",
    ...portFlags({ ...ports, grpc: -1, dns: -1, "serf-wan": -1 }),
    ...seeds.map((port) => `-retry-join=127.0.0.1:${port}`),
    "-retry-interval=1s",
  ];
  return { child: new Subprocess().spawn(words, { stdio: "ignore" }), base: `http://127.0.0.1:${ports.http}` };
}

async function json(agent: Running, path: string): Promise<unknown> {
  const response = await fetch(agent.base + path, { signal: AbortSignal.timeout(10_000) });
  return response.json();
}

/** How many members an agent lists with this status (1 alive, 4 failed); -1 when it does not answer. */
async function members(agent: Running, status: number): Promise<number> {
  try {
    const list = (await json(agent, "/v1/agent/members")) as { Status: number }[];
    return list.filter(({ Status }) => Status === status).length;
  } catch {
    return -1;
  }
}

/** Milliseconds until every one of `among` lists `count` members with this status. */
async function until(among: readonly Running[], status: number, count: number): Promise<number> {
  const started = performance.now();
  const waiting = new Set(among);
  while (waiting.size > 0) {
    if (performance.now() - started > WAIT_MS_MAX)
      throw new Error(`${waiting.size} agents do not list ${count} members`);
    for (const agent of waiting) if ((await members(agent, status)) === count) waiting.delete(agent);
    if (waiting.size > 0) await sleep(POLL_MS);
  }
  return performance.now() - started;
}

async function usage(agent: Running): Promise<Usage> {
  const stat = readFileSync(`/proc/${agent.child.pid}/stat`, "utf8").split(") ")[1]?.split(" ") ?? [];
  const text = await (await fetch(`${agent.base}/v1/agent/metrics?format=prometheus`)).text();
  const value = (name: string): number =>
    Number(new RegExp(`^consul_memberlist_tcp_${name}\\{network="lan"\\} (\\S+)`, "m").exec(text)?.[1] ?? Number.NaN);
  return {
    // utime and stime, fields 14 and 15 of proc(5).
    cpuSeconds: (Number(stat[11]) + Number(stat[12])) / TICKS_PER_SECOND,
    calls: value("connect"),
    bytes: value("sent"),
  };
}

const residentMiB = ({ child }: Running): number =>
  Number(/^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${child.pid}/status`, "utf8"))?.[1]) / KIB;
const mean = (list: readonly number[]): number => list.reduce((sum, each) => sum + each, 0) / list.length;
const show = (name: string, value: string): void => console.log(`${name.padEnd(58)} ${value}`);

const ports = await Array.fromAsync({ length: agents }, agentPorts);
const seeds = ports.slice(0, servers).map((own) => own["serf-lan"]);
const started = performance.now();
const running = ports.map((own, at) => start(at, own, seeds));
await until(running, 1, agents);
show(
  `${agents} ${flags.runtime} agents, ${servers} of them servers: start to full membership, s`,
  ((performance.now() - started) / 1000).toFixed(1),
);
// Exclude start-up costs, such as compilation and the first sync.
await sleep(20_000);
const before = await Promise.all(running.map(usage));
await sleep(seconds * 1000);
const after = await Promise.all(running.map(usage));
const per = (pick: (use: Usage) => number): number =>
  mean(after.map((use, at) => (pick(use) - pick(before[at] as Usage)) / seconds));
show("idle: processor time of an agent, % of a core", (per(({ cpuSeconds }) => cpuSeconds) * 100).toFixed(2));
show("idle: calls an agent makes per second", per(({ calls }) => calls).toFixed(2));
show("idle: bytes an agent sends per second", per(({ bytes }) => bytes).toFixed(0));
show("resident memory of an agent, MiB", mean(running.map(residentMiB)).toFixed(0));
const failed = mean(await Promise.all(running.map((agent) => members(agent, 4))));
show("members wrongly marked as failed, mean", failed.toFixed(2));
const victim = running.at(-1) as Running;
void victim.child.end();
const others = running.filter((agent) => agent !== victim);
show("from kill -9 of a client to failed at all others, s", ((await until(others, 4, 1)) / 1000).toFixed(1));
process.exit(0);

// Benchmarks one durable server with a million 200-byte values: load time, memory, read latency during a snapshot, and
// restart from the snapshot and log.
//   node bench/million/main.ts [--keys 1000000] [--runtime node]
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { agentPorts, folderUntilExit, portFlags, Subprocess, untilReady } from "../../test/support/subprocess.ts";
import { commandOf, MEASURED } from "../measured.ts";

const { values: flags } = parseArgs({
  options: { keys: { type: "string", default: "1000000" }, runtime: { type: "string", default: "node" } },
});
const keys = Number(flags.keys);
const OPERATIONS = 128;
const IN_FLIGHT = 4;
const folder = folderUntilExit("million-");

async function start(): Promise<{ server: Subprocess; base: string; ms: number }> {
  const ports = await agentPorts();
  const base = `http://127.0.0.1:${ports.http}`;
  const config = join(folder, "agent.json");
  writeFileSync(config, JSON.stringify({ raft_snapshot_interval: "5s", log_level: "info" }));
  const words = ["agent", "-server", "-bootstrap-expect=1", "-bind=127.0.0.1", ...portFlags(ports)];
  const files = [`-data-dir=${join(folder, "data")}`, `-config-file=${config}`];
  const began = performance.now();
  const server = new Subprocess().spawn([...commandOf(flags.runtime), ...words, ...files], {
    ...MEASURED,
    stdio: ["ignore", "pipe", "inherit"],
  });
  server.child.stdout?.on("data", (chunk) => {
    for (const line of String(chunk).split("\n")) if (/snapshot/.test(line)) console.log(`  agent: ${line}`);
  });
  const hasLeader = async (): Promise<boolean> => (await (await fetch(`${base}/v1/status/leader`)).text()).length > 2;
  await untilReady([server], "there is a leader", hasLeader, { limitMs: Infinity, pauseMs: 20 });
  return { server, base, ms: performance.now() - began };
}

const mib = (pid: number, what: string): number =>
  Math.round(Number(new RegExp(`${what}:\\s+(\\d+)`).exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) / 1024);

async function load(base: string): Promise<number> {
  const value = Buffer.alloc(200, "v").toString("base64");
  const began = performance.now();
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < keys) {
      const from = next;
      next = Math.min(keys, next + OPERATIONS);
      const body = [];
      for (let i = from; i < next; i++)
        body.push({ KV: { Verb: "set", Key: `app/${i % 1000}/key-${i}`, Value: value } });
      const response = await fetch(`${base}/v1/txn`, { method: "PUT", body: JSON.stringify(body) });
      if (!response.ok) throw new Error(await response.text());
      await response.arrayBuffer();
    }
  };
  await Promise.all(Array.from({ length: IN_FLIGHT }, worker));
  return performance.now() - began;
}

/** Runs sequential reads for `ms` and returns the worst and median latency. */
async function readLatency(base: string, ms: number): Promise<{ worst: number; median: number }> {
  const times: number[] = [];
  const end = performance.now() + ms;
  while (performance.now() < end) {
    const began = performance.now();
    await (await fetch(`${base}/v1/kv/app/7/key-7?raw`)).arrayBuffer();
    times.push(performance.now() - began);
    await sleep(1);
  }
  times.sort((a, b) => a - b);
  return { worst: times.at(-1) as number, median: times[times.length >> 1] as number };
}

let agent = await start();
const pid = agent.server.pid;
console.log(`start, empty: ${Math.round(agent.ms)} ms; ${mib(pid, "VmRSS")} MiB resident`);
const loadMs = await load(agent.base);
console.log(
  `load: ${keys} keys in ${(loadMs / 1000).toFixed(1)} s, ${Math.round((keys / loadMs) * 1000)} keys/s (durable, ${OPERATIONS} a transaction); ${mib(pid, "VmRSS")} MiB resident, ${mib(pid, "VmHWM")} at most`,
);
await sleep(8000);
const quiet = await readLatency(agent.base, 3000);
console.log(`reads, quiet: median ${quiet.median.toFixed(2)} ms, worst ${quiet.worst.toFixed(1)} ms`);
const snapshot = fetch(`${agent.base}/v1/snapshot`).then(async (response) => {
  const began = performance.now();
  const bytes = (await response.arrayBuffer()).byteLength;
  return { bytes, ms: performance.now() - began };
});
const busy = await readLatency(agent.base, 6000);
const saved = await snapshot;
console.log(
  `reads while a snapshot is made: median ${busy.median.toFixed(2)} ms, worst ${busy.worst.toFixed(1)} ms (snapshot ${Math.round(saved.bytes / 2 ** 20)} MiB gzip)`,
);
await agent.server.end();
agent = await start();
console.log(
  `restart after kill -9: ${Math.round(agent.ms)} ms; ${mib(agent.server.pid, "VmRSS")} MiB resident, ${mib(agent.server.pid, "VmHWM")} at most`,
);
const count = ((await (await fetch(`${agent.base}/v1/kv/app/?keys&separator=/`)).json()) as string[]).length;
console.log(`folders found again: ${count}`);
await agent.server.end();

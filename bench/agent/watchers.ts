// Changes a service that has many watchers. Measures the latency of concurrent writes and the time until the last
// watcher is answered. Also times many watchers of a small answer. `--a` compares with another version.
//   node bench/agent/watchers.ts [--watchers 500] [--instances 2000] [--rounds 3] [--a "node /other/version/agent.ts"]
// The agent is pinned to core 0.
import { request } from "node:http";
import { parseArgs } from "node:util";
import { setTimeout as sleep } from "node:timers/promises";
import { isMainThread, Worker, workerData } from "node:worker_threads";
import { wakeParked } from "./parked.ts";
import { type AgentUnderTest, startAgent } from "./servers.ts";

const { values: flags } = parseArgs({
  options: {
    watchers: { type: "string", default: "500" },
    instances: { type: "string", default: "2000" },
    rounds: { type: "string", default: "3" },
    a: { type: "string" },
  },
});
const watchers = Number(flags.watchers);
const SMALL = 1000;

async function put(base: string, path: string, body: unknown): Promise<void> {
  const answer = await fetch(base + path, { method: "PUT", body: JSON.stringify(body) });
  if (!answer.ok) throw new Error(`${path}: ${answer.status} ${await answer.text()}`);
  await answer.arrayBuffer();
}

const register = (base: string, at: number, port: number): Promise<void> =>
  put(base, "/v1/catalog/register", {
    Node: `node-${at}`,
    Address: "10.0.0.1",
    Service: { ID: `web-${at}`, Service: "web", Port: port },
    Check: { CheckID: `web-${at}`, Name: "alive", Status: "passing", ServiceID: `web-${at}` },
  });

/** Reads one whole response and returns its index. */
function ask(base: string, path: string): Promise<string> {
  return new Promise((resolve, reject) => {
    request(base + path, { agent: false }, (response) => {
      response.resume();
      response.once("error", reject);
      response.once("end", () => resolve(String(response.headers["x-consul-index"])));
    })
      .once("error", reject)
      .end();
  });
}

async function measure({ base, pid }: AgentUnderTest): Promise<Record<string, number>> {
  for (let at = 0; at < Number(flags.instances); at += 50)
    await Promise.all(Array.from({ length: 50 }, (_, i) => register(base, at + i, 1)));
  const path = "/v1/health/service/web";
  const index = await ask(base, path);
  // Read in a separate thread, so that the large responses do not distort the write timings.
  const readers = new Worker(new URL(import.meta.url), { workerData: `${base}${path}?index=${index}&wait=300s` });
  const parked = new Promise((resolve, reject) => readers.once("exit", resolve).once("error", reject));
  await sleep(3000);
  const over = new AbortController();
  const startedMs = performance.now();
  const all = register(base, 0, 2).then(() => parked);
  void all.then(() => over.abort());
  let worstMs = 0;
  while (!over.signal.aborted) {
    const beganMs = performance.now();
    await put(base, "/v1/kv/beside", beganMs);
    worstMs = Math.max(worstMs, performance.now() - beganMs);
  }
  const lastMs = performance.now() - startedMs;
  await put(base, "/v1/kv/bench/0", 1);
  // The first run warms up the benchmark itself.
  await wakeParked({ base, pid }, SMALL, "close");
  const small = await wakeParked({ base, pid }, SMALL, "close");
  return {
    "longest write meanwhile, ms": worstMs,
    [`last of ${watchers} long answers, ms`]: lastMs,
    [`last of ${SMALL} small answers, ms`]: small.lastMs,
  };
}

async function main(): Promise<void> {
  const versions = [undefined, ...(flags.a === undefined ? [] : [flags.a])];
  const results = versions.map(() => new Map<string, number[]>());
  for (let round = 0; round < Number(flags.rounds); round++)
    for (const [at, command] of versions.entries()) {
      const agent = await startAgent("node", command);
      try {
        for (const [row, value] of Object.entries(await measure(agent)))
          results[at]!.set(row, [...(results[at]!.get(row) ?? []), value]);
      } finally {
        await agent.stop();
      }
    }
  const median = (values: readonly number[]): number => [...values].sort((a, b) => a - b)[values.length >> 1] as number;
  for (const row of results[0]!.keys()) {
    const [here = 0, other] = results.map((rows) => median(rows.get(row)!));
    const ratio = other === undefined ? "" : `, the other ${other.toFixed(0)}: ${(other / here).toFixed(2)} times`;
    console.log(`${row}: ${here.toFixed(0)}${ratio}`);
  }
}

if (isMainThread) await main();
else await Promise.all(Array.from({ length: watchers }, () => ask(workerData as string, "")));

// Measures a Worker's datacenter in workerd: what its caches keep, what a wake-up costs with many services of the
// agent's API, and how its account of held memory compares with the real heap.
//
//   node bench/worker-memory.ts [--only caches,waking,account,outputs] [--services 20,500,5000] [--code FOLDER]
//
// --code names another build of the test harness, to compare with.
import { parseArgs } from "node:util";
import type { AgentFacts } from "../src/doctor/facts.ts";
import { bundle, codeIn, HARNESS, type LocalWorker } from "../test/runtimes/cloudflare/local-worker.ts";
import { processorMs } from "./agent/load.ts";
import { HeapProbe, start } from "./workerd.ts";

const { values: flags } = parseArgs({
  options: {
    only: { type: "string", default: "caches,waking,account" },
    services: { type: "string", default: "20,500,5000" },
    code: { type: "string" },
  },
});
process.env.MINIFLARE_WORKERD_V8_FLAGS = "--expose-gc";
const code = flags.code === undefined ? await bundle(HARNESS) : codeIn(flags.code);
const UNCAPPED = { rowsRead: 1e12, rowsWritten: 1e12, requests: 1e12, heapMb: 1024 };
const AT_ONCE = 8;
const ROUNDS = 3;

const mib = (bytes: number): string => `${(bytes / 1024 / 1024).toFixed(1)} MiB`;
const range = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

async function call(worker: LocalWorker, path: string, body?: unknown): Promise<void> {
  const response = await (body === undefined ? worker.fetch(path) : worker.put(path, body));
  const text = await response.text();
  if (!response.ok) throw new Error(`${path}: ${response.status} ${text}`);
}

async function each(count: number, run: (at: number) => Promise<void>): Promise<void> {
  let next = 0;
  const lane = async (): Promise<void> => {
    while (next < count) await run(next++);
  };
  await Promise.all(range(AT_ONCE).map(lane));
}

/** @param run gets a function that returns the heap and the array buffers, without garbage. */
async function inspected(run: (worker: LocalWorker, heap: () => Promise<number>) => Promise<void>): Promise<void> {
  const { worker } = await start({ code, isInspected: true, bindings: { CONFIG: 'log_level = "error"' } });
  const probe = await HeapProbe.open(worker);
  try {
    await call(worker, "/v1/status/leader");
    await run(worker, async () => (await probe.peakDuring(async () => {}, true)).bytes);
  } finally {
    probe.close();
    await worker.stop();
  }
}

const meta = (at: number, pairs: number, chars: number): object =>
  Object.fromEntries(range(pairs).map((pair) => [`key-${pair}`, `${at}-${pair}-`.padEnd(chars, "x")]));
const small = (at: number): object => ({ ID: `web-${at}`, Tags: ["v1"], Address: `10.0.${at >> 8}.${at & 255}` });
const registerAtAgent = (worker: LocalWorker, at: number, more: object = {}): Promise<void> =>
  call(worker, "/v1/agent/service/register", {
    ...small(at),
    Name: `web-${at >> 2}`,
    Check: { TTL: "24h", Status: "passing" },
    ...more,
  });
const registerInCatalog = (worker: LocalWorker, at: number, more: object = {}): Promise<void> =>
  call(worker, "/v1/catalog/register", {
    Node: `node-${at % 100}`,
    Address: "10.0.0.1",
    Service: { ...small(at), Service: `web-${at >> 2}`, ...more },
    Check: { CheckID: `check-${at}`, Name: "alive", Status: "passing", ServiceID: `web-${at}` },
  });

async function caches(worker: LocalWorker, heap: () => Promise<number>): Promise<void> {
  const get = (at: number): object => ({ KV: { Verb: "get", Key: `large/${at}` } });
  const steps: Record<string, () => Promise<unknown>> = {
    starting: async () => {},
    "writing 1,000 keys of 64 KB": () => each(1000, (at) => call(worker, `/v1/kv/large/${at}`, "x".repeat(65_536))),
    "reading each": () => each(1000, (at) => call(worker, `/v1/kv/large/${at}`)),
    "listing them, by tens and whole": async () => {
      await each(90, (at) => call(worker, `/v1/kv/large/${at + 10}?recurse`));
      await call(worker, "/v1/kv/large/?recurse");
    },
    "reading them in transactions": () =>
      each(100, (at) =>
        call(
          worker,
          "/v1/txn",
          range(10).map((n) => get(10 * at + n)),
        ),
      ),
    "writing 64 keys of 500 KB": () => each(64, (at) => call(worker, `/v1/kv/huge/${at}`, "x".repeat(500_000))),
    "registering 400 services of 32 KB": () =>
      each(400, (at) => registerInCatalog(worker, at, { Meta: meta(at, 64, 500) })),
    "reading each name in three ways": () =>
      each(300, (at) =>
        call(worker, `/v1/${at % 3 ? "health" : "catalog"}/service/web-${at % 100}?${at % 3 > 1 ? "passing" : ""}`),
      ),
  };
  for (const [title, step] of Object.entries(steps)) {
    await step();
    console.log(`after ${title}: ${mib(await heap())}`);
  }
}

/** The rows come from a run inside the limits' wrapper, and the time from a run without it. */
async function waking(services: number): Promise<void> {
  const asked: Record<string, [path: string, body?: string]> = {
    "read a key": ["/v1/kv/key"],
    "write a key": ["/v1/kv/key", "value"],
    "renew a TTL": ["/v1/agent/check/pass/service:web-0", ""],
  };
  const results = new Map<string, string[]>();
  for (const limits of [UNCAPPED, null]) {
    const { worker, pid } = await start({ code, limits });
    try {
      await call(worker, "/v1/kv/key", "value");
      await each(services, (at) => registerAtAgent(worker, at));
      for (const [title, [path, body]] of Object.entries(asked)) {
        const figures: number[][] = [];
        for (let round = 0; round < ROUNDS; round++) {
          await worker.letSleep();
          if (limits !== null) await worker.resetUsage();
          const startedMs = performance.now();
          const usedMs = processorMs(pid);
          await call(worker, path, body);
          const tookMs = performance.now() - startedMs;
          // What follows the reply counts too.
          await worker.letSleep();
          figures.push(limits === null ? [tookMs, processorMs(pid) - usedMs] : [(await worker.usage()).rowsRead]);
        }
        const [first = 0, second = 0] = figures.sort((a, b) => a[0]! - b[0]!)[ROUNDS >> 1]!.map(Math.round);
        const text = limits === null ? `${first} ms, ${second} ms of processor time` : `${first} rows read`;
        results.set(title, [...(results.get(title) ?? []), text]);
      }
    } finally {
      await worker.stop();
    }
  }
  for (const [title, texts] of results) console.log(`${services} services, waking to ${title}: ${texts.join(", ")}`);
}

const FILLS: Record<string, [count: number, add: (worker: LocalWorker, at: number) => Promise<void>]> = {
  "small services in the catalog": [2000, registerInCatalog],
  "small services of the agent": [1500, registerAtAgent],
  "services of the agent with 32 KB of Meta": [
    150,
    (worker, at) => registerAtAgent(worker, at, { Meta: meta(at, 64, 500) }),
  ],
  "services with 64 short pairs of Meta": [
    600,
    (worker, at) => registerInCatalog(worker, at, { Meta: meta(at, 64, 8) }),
  ],
  "services with 1,000 short tags": [
    150,
    (worker, at) => registerInCatalog(worker, at, { Tags: range(1000).map((tag) => `${at}-${tag}`) }),
  ],
  sessions: [2000, (worker) => call(worker, "/v1/session/create", { TTL: "1h" })],
};

/** Measures after a wake-up, when the agent and the catalog share no strings. */
async function account(title: string, worker: LocalWorker, heap: () => Promise<number>): Promise<void> {
  const [count, add] = FILLS[title]!;
  const load = async (): Promise<[real: number, estimate: number]> => {
    await worker.letSleep();
    await add(worker, count + Math.floor(Math.random() * 10_000));
    const { Held } = await worker.json<AgentFacts>("/v1/agent/doctor");
    return [await heap(), Held?.Used ?? 0];
  };
  const [empty] = await load();
  await each(count, (at) => add(worker, at));
  const [real, estimate] = await load();
  console.log(`${count} ${title}: ${mib(real - empty)} in the heap, ${mib(estimate)} in the account`);
}

/** Every check of a nearly full object fails with a long output. It must still load them after a sleep. */
async function outputs(worker: LocalWorker, heap: () => Promise<number>): Promise<void> {
  const count = 14_000;
  const update = (at: number, Status: string): Promise<void> =>
    call(worker, `/v1/agent/check/update/service:web-${at}`, { Status, Output: `${at}`.padEnd(4096, "x") });
  await each(count, (at) => registerAtAgent(worker, at));
  await each(count, (at) => update(at, "critical"));
  const awake = await heap();
  await worker.evict();
  await update(0, "passing");
  const { length } = await worker.json<unknown[]>("/v1/health/state/critical");
  console.log(`${length} of ${count} services fail: ${mib(awake)}, and ${mib(await heap())} in a new instance`);
}

const only = flags.only.split(",");
if (only.includes("caches")) await inspected(caches);
if (only.includes("waking")) for (const services of flags.services.split(",")) await waking(Number(services));
if (only.includes("account")) for (const title in FILLS) await inspected(account.bind(null, title));
if (only.includes("outputs")) await inspected(outputs);

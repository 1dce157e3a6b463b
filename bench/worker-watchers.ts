// Measures what clients take of a Worker's isolate, with array buffers: watchers until one is refused, and many large
// reads at once. It also measures the CPU time of the Worker in front for one event of a stream.
//
//   node bench/worker-watchers.ts [--only watchers,lists,events] [--bytes 20,10000] [--memory-mb 128]
import { get, type IncomingMessage } from "node:http";
import { finished } from "node:stream/promises";
import { parseArgs } from "node:util";
import { bundle, type LocalWorker, type LocalWorkerOptions } from "../test/runtimes/cloudflare/local-worker.ts";
import { processorMs } from "./agent/load.ts";
import { HeapProbe, start } from "./workerd.ts";

const { values: flags } = parseArgs({
  options: {
    only: { type: "string", default: "watchers,lists,events" },
    "memory-mb": { type: "string", default: "128" },
    bytes: { type: "string", default: "20,10000" },
  },
});
process.env.MINIFLARE_WORKERD_V8_FLAGS = "--expose-gc";
const code = await bundle();
const WATCHERS_MAX = 10_000;
const AT_ONCE = 50;
const INSTANCE_BYTES = 800;
const EVENTS = 1000;

const mib = ({ bytes }: { bytes: number }): string => `${Math.round(bytes / 1024 / 1024)} MiB`;
const range = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
const open = (worker: LocalWorker, path: string): Promise<IncomingMessage> =>
  new Promise((resolve, reject) => get(worker.base + path, { agent: false }, resolve).on("error", reject));

async function fill(worker: LocalWorker, keys: number, bytes: number): Promise<void> {
  for (const at of range(keys)) await (await worker.put(`/v1/kv/app/${at}`, `${at}`.padEnd(bytes, "x"))).text();
}

async function inspected(
  run: (worker: LocalWorker, probe: HeapProbe, pid: number) => Promise<string>,
  options: Partial<LocalWorkerOptions> = {},
): Promise<void> {
  const { worker, pid } = await start({
    code,
    isInspected: true,
    bindings: { MEMORY_MB: flags["memory-mb"] },
    ...options,
  });
  const probe = await HeapProbe.open(worker);
  try {
    console.log(await run(worker, probe, pid));
  } finally {
    probe.close();
    await worker.stop();
  }
}

const watchers = (kind: string, path: string, valueBytes: number): Promise<void> =>
  inspected(async (worker, probe, pid) => {
    await fill(worker, 10, valueBytes);
    for (const at of range(Math.ceil((10 * valueBytes) / INSTANCE_BYTES)))
      await worker.put("/v1/agent/service/register", { Name: "web", ID: `web-${at}` });
    const index = (await worker.fetch("/v1/kv/app/?keys")).headers.get("x-consul-index")!;
    const counts = { sent: 0, refused: 0 };
    const watch = async (): Promise<void> => {
      const reply = await open(worker, path.replace("{index}", index));
      if (reply.on("error", () => {}).resume().statusCode !== 200) return void counts.refused++;
      let leftBytes = 10 * valueBytes;
      await new Promise((resolve) => reply.on("data", ({ length }) => (leftBytes -= length) < 0 && resolve(null)));
    };
    for (; counts.refused < AT_ONCE && counts.sent < WATCHERS_MAX; counts.sent += AT_ONCE) {
      const replies = Promise.allSettled(range(AT_ONCE).map(watch));
      // A blocking query has no reply yet, so one that ends at once shows that those before it have arrived.
      await (path.includes("{index}") ? worker.text(`/v1/kv/app/0?index=${index}&wait=1ms`) : replies);
    }
    const memory = await probe.peakDuring(async () => {}, true);
    const held = `${counts.sent - counts.refused} ${kind} of about ${10 * valueBytes} bytes: ${mib(memory)}`;
    await worker.letSleep();
    const beforeMs = processorMs(pid);
    await worker.text("/v1/kv/app/0");
    const wakeMs = processorMs(pid) - beforeMs;
    return `${held}, ${wakeMs} ms to wake`;
  });

const lists = (count: number, kind: string, path: string): Promise<void> =>
  inspected(async (worker, probe) => {
    await fill(worker, 200, 32_000);
    let answered = 0;
    const read = async (): Promise<void> => {
      const reply = await open(worker, path);
      await finished(reply.resume());
      if (reply.statusCode === 200) answered++;
    };
    const peak = await probe.peakDuring(() => Promise.all(range(count).map(read)), true);
    return `${count} ${kind} of 6 MB at once: ${mib(peak)} in ${peak.samples} samples, ${answered} answered`;
  });

/** The object is in another isolate, so the profile holds only the Worker. The writes alone are subtracted. */
const events = (): Promise<void> =>
  inspected(
    async (worker, probe) => {
      const streams = 10;
      await fill(worker, 100, 100);
      const aloneMs = await probe.busyMsDuring(() => fill(worker, EVENTS / streams, 101));
      for (const _ of range(streams)) (await open(worker, "/v1/watch/kv/app/?recurse")).on("error", () => {}).resume();
      const watchedMs = await probe.busyMsDuring(() => fill(worker, EVENTS / streams, 102));
      return `one event of a stream: ${((watchedMs - aloneMs) / EVENTS).toFixed(3)} ms in the Worker`;
    },
    { others: { code, classes: ["DatacenterObject"] } },
  );

const only = flags.only.split(",");
if (only.includes("watchers"))
  for (const valueBytes of flags.bytes.split(",").map(Number)) {
    await watchers("streams", "/v1/watch/kv/app/?recurse", valueBytes);
    await watchers("compact streams", "/v1/watch?compact&of=kv/app/%3Frecurse", valueBytes);
    await watchers("merged streams", "/v1/watch?of=kv/app/", valueBytes);
    await watchers("streams of instances", "/v1/watch/health/service/web", valueBytes);
    await watchers("compact streams of instances", "/v1/watch?compact&of=health/service/web", valueBytes);
    await watchers("blocking queries", "/v1/kv/app/?recurse&index={index}", valueBytes);
  }
if (only.includes("lists")) {
  const reads = range(32).map((at) => `read=${encodeURIComponent(`kv/app/?recurse&n=${at}`)}`);
  await lists(8, "batches of 32 lists", `/v1/batch?${reads.join("&")}`);
  await lists(192, "lists", "/v1/kv/app/?recurse");
}
if (only.includes("events")) await events();

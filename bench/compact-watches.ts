// The memory of a watch in a compact stream, and how long opening one holds the thread. It uses an agent in this process.
//   node --expose-gc bench/compact-watches.ts
import { setImmediate } from "node:timers/promises";
import { startTestAgent } from "../test/support/agent.ts";

const WATCHES = 256;
const agent = await startTestAgent();
type Reader = ReadableStreamDefaultReader<Uint8Array>;

async function usedKib(): Promise<number> {
  for (let round = 0; round < 4; round++) {
    await agent.settle();
    gc!();
  }
  const { heapUsed, external } = process.memoryUsage();
  return (heapUsed + external) / 1024;
}

async function readAll(reader: Reader): Promise<void> {
  for (let count = 0; count < WATCHES; count++) await reader.read();
}

async function open(nameOf: (at: number) => string): Promise<Reader> {
  const names = Array.from({ length: WATCHES }, (_, at) => `&of=${nameOf(at)}`);
  const { body } = await agent.running.handle(agent.request("GET", `/v1/watch?compact${names.join("")}`));
  const reader = (body as ReadableStream<Uint8Array>).getReader();
  await readAll(reader);
  return reader;
}

const show = (what: string, figure: number, unit: string): void => console.log(`${what}: ${figure.toFixed(1)} ${unit}`);

for (const path of ["kv/app/flags/", "health/service/web"]) {
  await (await open((at) => path + at)).cancel();
  const before = await usedKib();
  const readers = [] as Reader[];
  for (let stream = 0; stream < 12; stream++) readers.push(await open((at) => `${path}${stream}-${at}`));
  show(`a watch of ${path}`, ((await usedKib()) - before) / 12 / WATCHES, "KiB");
  await Promise.all(readers.splice(0).map((reader) => reader.cancel()));
  show("  after closing", ((await usedKib()) - before) / 12 / WATCHES, "KiB");
}

const longestMs: number[] = [];
for (let round = 0; round < 21; round++) {
  const opening = { isDone: false, turnsMs: [] as number[] };
  const opened = open((at) => `kv/${at}`).finally(() => (opening.isDone = true));
  while (!opening.isDone) {
    const startMs = performance.now();
    await setImmediate();
    opening.turnsMs.push(performance.now() - startMs);
  }
  await (await opened).cancel();
  longestMs.push(Math.max(...opening.turnsMs));
}
show("the longest turn while a stream opens, median", longestMs.sort((a, b) => a - b)[10]!, "ms");

await agent.fetch("PUT", "/v1/kv/large", "a".repeat(500_000));
const before = await usedKib();
const reader = await open((at) => `kv/large?_=${at}`);
show("a stream that has sent 256 states of 500 kB", ((await usedKib()) - before) / 1024, "MiB");
await agent.fetch("PUT", "/v1/kv/large", "b".repeat(500_000));
await agent.advance(1000);
show("  with 256 unread changes", ((await usedKib()) - before) / 1024, "MiB");
await readAll(reader);
show("  after they are read", ((await usedKib()) - before) / 1024, "MiB");
await agent.stop();

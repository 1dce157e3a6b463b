// Benchmarks the client: `lookup` and `pick` with 1,000 instances, reading a large streamed state, and bundle size.
//   node bench/client/main.ts
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { buildSync } from "esbuild";
import { bytes, createClient } from "../../src/client/index.ts";

const INSTANCES = 1_000;
const ROUNDS = 200_000;
const PIECE_BYTES = 16 * 1024;
const entries = Array.from({ length: INSTANCES }, (_, at) => ({
  Node: { Node: `n${at}`, Address: "10.0.0.1", Meta: {} },
  Service: { ID: `web-${at}`, Service: "web", Tags: [], Meta: {}, Address: `10.0.${at >> 8}.${at & 255}`, Port: 80 },
  Checks: [],
}));
const client = createClient({
  fetch: async () => new Response(JSON.stringify(entries), { headers: { "X-Consul-Index": "1" } }),
});
const web = client.discover("web", { background: false, freshMs: Infinity });
await web.ready();

function measure(what: string, act: () => unknown): void {
  for (let round = 0; round < ROUNDS / 10; round += 1) act();
  const start = performance.now();
  for (let round = 0; round < ROUNDS; round += 1) act();
  console.log(`${what}: ${(((performance.now() - start) * 1_000) / ROUNDS).toFixed(2)} µs`);
}
measure(`look-up of ${INSTANCES} instances`, () => web.lookup());
measure(`choice among ${INSTANCES} instances`, () => web.pick());

/** Reads a state of the given size in 16 KiB chunks. The time should be linear in the size. */
async function readState(megabytes: number): Promise<void> {
  const Value = "A".repeat(100_000);
  const Changes = Array.from({ length: megabytes * 10 }, (_, at) => {
    const Key = `p/${at}`;
    return { Op: "put", Key, Value: { Key, Value, Flags: 0, LockIndex: 0, CreateIndex: 1, ModifyIndex: 1 } };
  });
  const state = { Event: "state", ID: "1", Index: 1, Part: 0, More: false, Changes };
  const message = new TextEncoder().encode(`event: state\ndata: ${JSON.stringify(state)}\n\n`);
  const body = new ReadableStream<Uint8Array>({
    start(controller) {
      for (let at = 0; at < message.length; at += PIECE_BYTES)
        controller.enqueue(message.subarray(at, at + PIECE_BYTES));
    },
  });
  const headers = { "Content-Type": "text/event-stream" };
  const watching = createClient({ fetch: async () => new Response(body, { headers }) });
  const start = performance.now();
  await watching.kv.followTree("p/", bytes, { background: true }).ready();
  console.log(`a state of ${megabytes} MB by a stream: ${(performance.now() - start).toFixed(0)} ms`);
  await watching.close();
}
for (const megabytes of [1, 8, 32]) await readState(megabytes);

const { outputFiles } = buildSync({
  entryPoints: [fileURLToPath(new URL("../../src/client/index.ts", import.meta.url))],
  bundle: true,
  minify: true,
  format: "esm",
  write: false,
});
const bundle = outputFiles[0]?.contents ?? new Uint8Array(0);
console.log(`all of the client: ${bundle.length} bytes, ${gzipSync(bundle, { level: 9 }).length} after gzip`);

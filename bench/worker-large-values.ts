// Measures whether large values slow a Worker's small writes: workerd's CPU time for a transaction of 50 small keys,
// without and with 60 values of 500 KB among them.
//
//   node bench/worker-large-values.ts [--rounds 300]
import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import { bundle } from "../test/runtimes/cloudflare/local-worker.ts";
import { processorMs } from "./agent/load.ts";
import { start } from "./workerd.ts";

const { values: flags } = parseArgs({ options: { rounds: { type: "string", default: "300" } } });
const rounds = Number(flags.rounds);
const { worker, pid } = await start({ code: await bundle() });

async function put(path: string, body: unknown): Promise<void> {
  const reply = await worker.put(path, body);
  assert.equal(reply.status, 200, await reply.text());
}

async function msPerTransaction(): Promise<string> {
  const beforeMs = processorMs(pid);
  for (let round = 0; round < rounds; round++) {
    const keys = Array.from({ length: 50 }, (_, at) => `key/${at}/${round % 20}`);
    await put(
      "/v1/txn",
      keys.map((Key) => ({ KV: { Verb: "set", Key, Value: btoa(String(beforeMs + round)) } })),
    );
  }
  return ((processorMs(pid) - beforeMs) / rounds).toFixed(1);
}

try {
  await msPerTransaction();
  console.log(`without large values: ${await msPerTransaction()} ms of CPU`);
  for (let at = 0; at < 60; at++) await put(`/v1/kv/key/${at}/large`, "x".repeat(500_000));
  console.log(`with large values: ${await msPerTransaction()} ms of CPU`);
} finally {
  await worker.stop();
}

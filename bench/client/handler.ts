// Measures the heap while a handler uses the client 100,000 times, against a real agent in memory.
//   node --expose-gc bench/client/handler.ts
import { setImmediate } from "node:timers/promises";
import { startTestAgent } from "../../runtimes/testing/index.ts";
import { type Client, createClient, json, text } from "../../src/client/index.ts";

const CALLS = 100_000;
const WARM_UP_CALLS = 20_000;
const { gc } = globalThis;
if (gc === undefined) throw new Error("run it with `node --expose-gc`");

await using agent = await startTestAgent({ fetch: () => new Response() });
await agent.client.kv.put("flags/a", '{"on":true}');
await agent.client.registerUrl("api", "https://api.example.com/v2", { Check: { Status: "passing" } });

type Handler = (consul: Client, call: number) => Promise<unknown>;

/** Everything is written inline, so each call has a new codec, `fetch`, `waitUntil` and signal. */
const sameKeys =
  (background: boolean): Handler =>
  async (consul) => {
    const options = { background, waitUntil() {} };
    await consul.kv.follow("flags/a", json(Object), options).ready();
    await consul.kv.followTree("flags/", json(), options).ready();
    const api = consul.discover("api", { ...options, fetch: async () => new Response() });
    await api.fetch("/", { signal: new AbortController().signal });
  };
const handlers: Record<string, Handler> = {
  "the same keys, with watches": sameKeys(true),
  "the same keys, without watches": sameKeys(false),
  "a new key in each call": (consul, call) => consul.kv.follow(`users/${call}`, text).ready(),
};

async function heapMb(): Promise<string> {
  // Finalizers run between collections.
  for (let round = 0; round < 4; round += 1) {
    await setImmediate();
    gc?.();
  }
  return (process.memoryUsage().heapUsed / 1e6).toFixed(1);
}

for (const [name, handle] of Object.entries(handlers)) {
  let requests = 0;
  await using consul = createClient({
    async fetch(url, init) {
      requests += 1;
      // The agent shares this heap, and would fill its own cache with these answers.
      return url.includes("/v1/kv/users/") ? new Response(null, { status: 404 }) : agent.fetch(url, init);
    },
  });
  const heaps: string[] = [];
  for (let call = 1; call <= WARM_UP_CALLS + CALLS; call += 1) {
    await handle(consul, call);
    if (call % 100 === 0) await setImmediate();
    if (call % WARM_UP_CALLS === 0) heaps.push(await heapMb());
  }
  console.log(`${name}: ${requests} requests; heap in MB after each ${WARM_UP_CALLS} calls: ${heaps.join(", ")}`);
}

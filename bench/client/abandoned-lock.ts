// Measures how long a lock blocks after its holder has died, against a real agent in memory. It takes about a minute.
//   node bench/client/abandoned-lock.ts
import { setTimeout as sleep } from "node:timers/promises";
import { startTestAgent } from "../../runtimes/testing/index.ts";
import { createClient } from "../../src/client/index.ts";

await using agent = await startTestAgent();

async function measure(sessionTtlMs: number, heldMs: number): Promise<string> {
  const key = `${sessionTtlMs}/${heldMs}`;
  let isDead = false;
  const holder = createClient({ fetch: (url, init) => (isDead ? new Promise(() => {}) : agent.fetch(url, init)) });
  await holder.lock(key, { sessionTtlMs });
  await sleep(heldMs);
  isDead = true;
  const start = performance.now();
  await using _next = await agent.client.lock(key);
  const seconds = ((performance.now() - start) / 1_000).toFixed(1);
  return `TTL ${sessionTtlMs} ms, dead ${heldMs} ms after the last renewal: blocks for ${seconds} s`;
}

// The holder dies just after one renewal, or just before the next.
const rows = [15_000, 10_000].flatMap((ttlMs) => [measure(ttlMs, 0), measure(ttlMs, ttlMs / 2 - 200)]);
console.log((await Promise.all(rows)).join("\n"));

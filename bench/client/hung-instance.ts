// Counts the calls that fail while one of two instances accepts and never answers, for each way to limit a call:
//
//   node bench/client/hung-instance.ts [another checkout, whose client is measured]
//
// Both answer at first. Then each row makes 300 calls in a minute, without retries: a signal leaves no time for one.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { startTestAgent } from "../../runtimes/testing/index.ts";
import type { ServiceRequest } from "../../src/client/discovery/standard-fetch.ts";
import type { createClient } from "../../src/client/index.ts";

const LIMITS: Record<string, () => ServiceRequest> = {
  timeoutMs: () => ({ timeoutMs: 1_500 }),
  "AbortSignal.timeout": () => ({ signal: AbortSignal.timeout(1_500) }),
  AbortController() {
    const stop = new AbortController();
    setTimeout(() => stop.abort(), 1_500);
    return { signal: stop.signal };
  },
};

await using agent = await startTestAgent();
const servers = ["/later", ""].map((hangsAt) =>
  createServer(({ url }, response) => void (url === hangsAt || setTimeout(() => response.end(), 20))),
);
for (const server of servers) {
  await once(server.listen(0, "127.0.0.1"), "listening");
  const Port = (server.address() as AddressInfo).port;
  await agent.client.catalog.register({ Node: `n${Port}`, Address: "127.0.0.1", Service: { Service: "web", Port } });
}

async function failures(entry: string, limit: () => ServiceRequest): Promise<number> {
  const module = (await import(resolve(process.argv[2] ?? ".", "src", entry, "index.ts"))) as {
    createClient: typeof createClient;
  };
  await using client = module.createClient({ fetch: agent.fetch });
  const web = client.discover("web");
  for (let call = 0; call < 40; call++) await web.fetch("/first");
  const calls: Promise<boolean>[] = [];
  while (calls.length < 300) {
    calls.push(
      web.fetch("/later", { retries: 0, ...limit() }).then(
        ({ ok }) => ok,
        () => false,
      ),
    );
    await sleep(200);
  }
  return (await Promise.all(calls)).filter((ok) => !ok).length;
}

const rows = ["client", "client/routing"].flatMap((entry) =>
  Object.entries(LIMITS).map(async ([name, limit]) => `${entry}, ${name}: ${await failures(entry, limit)} of 300 fail`),
);
console.log((await Promise.all(rows)).join("\n"));
for (const server of servers) server.close().closeAllConnections();

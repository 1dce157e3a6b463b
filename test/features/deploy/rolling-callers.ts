// The callers of a rolling deploy. Each sends 50 requests a second, and none of them retries.
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { Agent, request } from "node:http";
import type { TestContext } from "node:test";
import { convertV4MiniflareOptions, Miniflare } from "miniflare";
import { createClient } from "../../../src/client/index.ts";
import type { ServiceEntry } from "../../../src/client/types.ts";
import { reasonOf } from "../../../src/util/error-reason.ts";
import { pace } from "../../support/eventually.ts";
import { bundle } from "../../system/client-runtimes/harness.ts";
import type { Machine } from "../init/machines.ts";

const GAP_MS = 20;
/** After a stall, a caller catches up with this many at a time. A burst would pass the agent's limit on connections. */
const IN_FLIGHT_MAX = 16;
export const DNS_TTL_MS = 2000;

const WORKER = `
  import { createClient } from "../../../src/client/index.ts";
  let client;
  export default {
    fetch(request, env, context) {
      client ??= createClient(env.CLIENT);
      const web = client.discover(env.SERVICE, { waitUntil: (promise) => context.waitUntil(promise) });
      return web.fetch("/", { method: "POST", body: "x", retries: 0 }).catch((error) => new Response(String(error)));
    },
  };`;

type Caller = () => Promise<string>;

/** What each caller has seen. */
export type Tally = Record<string, { sent: number; failures: string[] }>;

/**
 * Each service is called by DNS, and by a client that caches as at the edge. The first also gets the costly callers: one
 * that asks the catalog each time, and a real Worker.
 */
export async function callersOf(
  t: TestContext,
  servers: readonly Machine[],
  token: string,
  services: readonly string[],
): Promise<Record<string, Caller>> {
  // workerd closes a connection that is idle for 5 s, which would race with the next request to the Worker.
  const pool = new Agent({ keepAlive: true, timeout: 1000 });
  t.after(() => pool.destroy());
  // `fetch` takes several times the CPU time.
  const send = (method: string, url: string | URL, headers = {}): Promise<string> =>
    new Promise((resolve, reject) => {
      const sent = request(url, { method, headers, agent: pool }, (reply) => {
        let text = "";
        reply.on("data", (chunk) => (text += chunk));
        reply.on("end", () => resolve(text)).on("error", reject);
      });
      sent.on("error", reject).end();
    });
  const call = async (ports: number[]): Promise<string> =>
    ports.length === 0
      ? "no instance"
      : send("POST", `http://127.0.0.1:${ports[Math.floor(Math.random() * ports.length)]}/`);
  const resolver = new Resolver();
  resolver.setServers(servers.map(({ host, ports }) => `${host}:${ports.dns}`));
  const CLIENT = { addresses: servers.map(({ host, ports }) => `http://${host}:${ports.http}`), token };
  const client = createClient(CLIENT);
  t.after(() => client.close());

  const callers: Record<string, Caller> = {};
  for (const name of services) {
    let cached = { until: 0, ports: [0] };
    callers[`${name} by DNS`] = async () => {
      const until = performance.now() + DNS_TTL_MS;
      if (performance.now() > cached.until)
        cached = { until, ports: (await resolver.resolveSrv(`${name}.service.consul`)).map(({ port }) => port) };
      return call(cached.ports);
    };
    const service = client.discover(name, { background: false });
    callers[`${name} by the client`] = async () => call((await service.ready()).value.map(({ port }) => port));
  }
  const SERVICE = services[0]!;
  const ask = (at: number): Promise<string> =>
    send("GET", `${CLIENT.addresses[at]}/v1/health/service/${SERVICE}?passing`, { "X-Consul-Token": token });
  callers[`${SERVICE} by the catalog`] = async () => {
    // At most one server is dead.
    const entries: ServiceEntry[] = await ask(0)
      .then(JSON.parse)
      .catch(() => ask(1).then(JSON.parse));
    return call(entries.map(({ Service }) => Service.Port));
  };
  const options = { modules: true, compatibilityDate: "2026-05-01", bindings: { CLIENT, SERVICE } };
  const workers = [{ ...options, name: "app", script: await bundle(WORKER) }];
  const worker = new Miniflare(convertV4MiniflareOptions({ cf: false, workers }));
  t.after(() => worker.dispose());
  const url = await worker.ready;
  callers[`${SERVICE} by workerd`] = () => send("GET", url);
  // A first request loads code and opens connections, which can take longer than a drain's margin.
  for (const [name, caller] of Object.entries(callers)) assert.equal(await caller(), "ok", name);
  return callers;
}

export async function underLoad(
  t: TestContext,
  callers: Record<string, Caller>,
  work: () => Promise<void>,
): Promise<Tally> {
  const tally: Tally = {};
  const startMs = performance.now();
  let isOver = false;
  const lanes = Object.entries(callers).flatMap(([kind, caller]) => {
    const seen: Tally[string] = (tally[kind] = { sent: 0, failures: [] });
    let turns = 0;
    const lane = async (): Promise<void> => {
      await pace(Math.max(0, startMs + GAP_MS * turns++ - performance.now()));
      if (isOver) return;
      seen.sent++;
      const said = await caller().catch(reasonOf);
      if (said !== "ok") seen.failures.push(`after ${Math.round(performance.now() - startMs)} ms: ${said}`);
      return lane();
    };
    return Array.from({ length: IN_FLIGHT_MAX }, lane);
  });
  await work().finally(() => (isOver = true));
  await Promise.all(lanes);
  const seconds = Math.round((performance.now() - startMs) / 1000);
  for (const [kind, { sent, failures }] of Object.entries(tally))
    t.diagnostic(`${kind}: ${failures.length} of ${sent} requests failed in ${seconds} s ${failures[0] ?? ""}`);
  return tally;
}

export function assertNoFailure(tally: Tally): void {
  for (const [kind, { sent, failures }] of Object.entries(tally)) {
    assert.deepEqual(failures.slice(0, 5), [], kind);
    assert.ok(sent >= 500, `${kind} sent only ${sent}`);
  }
}

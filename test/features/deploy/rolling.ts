// Deploys two instances in turn, while three kinds of callers each send 50 requests a second. None of them retries.
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { Agent, request } from "node:http";
import type { TestContext } from "node:test";
import { convertV4MiniflareOptions, Miniflare } from "miniflare";
import { reasonOf } from "../../../src/util/error-reason.ts";
import { eventuallyWorks, pace } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { type AgentProcess, RUNTIMES, startAgent } from "../../support/process.ts";
import { bundle } from "../../system/client-runtimes/harness.ts";
import { toolCommand } from "../../system/conformance/agent-process.ts";
import { launch, type Launched, server } from "./processes.ts";

const GAP_MS = 20;
/** After a stall, a caller catches up with this many at a time. A burst would pass the agent's limit on connections. */
const IN_FLIGHT_MAX = 16;
const DNS_TTL_MS = 2000;

const WORKER = `
  import { createClient } from "../../../src/client/index.ts";
  let client;
  export default {
    fetch(request, env, context) {
      client ??= createClient({ address: env.AGENT });
      const web = client.discover("web", { waitUntil: (promise) => context.waitUntil(promise) });
      return web.fetch("/", { method: "POST", body: "x", retries: 0 }).catch((error) => new Response(String(error)));
    },
  };`;

type Caller = () => Promise<string>;

/** What each kind of caller has seen. */
export type Tally = Record<string, { sent: number; failures: string[] }>;

export interface Rollout {
  /** `run` around each program, on one runtime after the other, or `services drain` and a check by the agent. */
  way: "run" | "drain";
  rounds: number;
  /** For `run` or `services drain`. */
  flags?: string[];
}

async function callersOf(t: TestContext, agent: AgentProcess): Promise<Record<string, Caller>> {
  // workerd closes a connection that is idle for 5 s, which would race with the next request to the Worker.
  const pool = new Agent({ keepAlive: true, timeout: 1000 });
  t.after(() => pool.destroy());
  // `fetch` takes several times the CPU time.
  const send = (method: string, url: string | URL): Promise<string> =>
    new Promise((resolve, reject) => {
      const sent = request(url, { method, agent: pool }, (reply) => {
        let text = "";
        reply.on("data", (chunk) => (text += chunk));
        reply.on("end", () => resolve(text)).on("error", reject);
      });
      sent.on("error", reject).end();
    });
  const call = (ports: number[]): Promise<string> =>
    send("POST", `http://127.0.0.1:${ports[Math.floor(Math.random() * ports.length)]}/`);
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${agent.ports.dns}`]);
  let cached = { until: 0, ports: [0] };
  const options = { modules: true, compatibilityDate: "2026-05-01", bindings: { AGENT: agent.base } };
  const workers = [{ ...options, name: "app", script: await bundle(WORKER) }];
  const worker = new Miniflare(convertV4MiniflareOptions({ cf: false, workers }));
  t.after(() => worker.dispose());
  const url = await worker.ready;
  return {
    async dns() {
      const until = performance.now() + DNS_TTL_MS;
      if (performance.now() > cached.until)
        cached = { until, ports: (await resolver.resolveSrv("web.service.consul")).map(({ port }) => port) };
      return call(cached.ports);
    },
    async health() {
      const text = await send("GET", `${agent.base}/v1/health/service/web?passing`);
      const entries: { Service: { Port: number } }[] = JSON.parse(text);
      return call(entries.map(({ Service }) => Service.Port));
    },
    workerd: () => send("GET", url),
  };
}

async function underLoad(t: TestContext, callers: Record<string, Caller>, work: () => Promise<void>): Promise<Tally> {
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

export async function rollOut(t: TestContext, { way, rounds, flags = [] }: Rollout): Promise<Tally> {
  const agent = await startAgent({ config: { dns_config: { service_ttl: { web: `${DNS_TTL_MS}ms` } } } });
  t.after(() => agent.kill9());
  const ports = await freePorts(2);
  const command = async (...words: string[]): Promise<void> => {
    const { code, output } = launch(t, [...toolCommand("node"), ...words], agent.base);
    assert.equal(await code, 0, output());
  };
  const running = new Map<number, Launched>();
  let starts = 0;
  const start = async (port: number): Promise<void> => {
    const id = `-id=web-${port}`;
    const tool = toolCommand(RUNTIMES[starts++ % RUNTIMES.length]!);
    const run = [...tool, "run", "-name=web", id, `-port=${port}`, "-check=/health", ...flags, "--"];
    running.set(port, launch(t, [...(way === "run" ? run : []), ...server(port)], agent.base));
    if (way === "run") return command("services", "wait", id, "-timeout=3m");
    await eventuallyWorks("the program listens", () => fetch(`http://127.0.0.1:${port}`));
    await command("services", "drain", id, "-end", "-timeout=3m");
  };
  for (const Port of ports) {
    // With this interval, only the end of maintenance runs the check.
    const Check = { HTTP: `http://127.0.0.1:${Port}/health`, Interval: "24h" };
    if (way === "drain") {
      await agent.send("PUT", "/v1/agent/service/register", { ID: `web-${Port}`, Name: "web", Port, Check });
      await agent.send("PUT", `/v1/agent/service/maintenance/web-${Port}?enable=true`);
    }
    await start(Port);
  }
  return underLoad(t, await callersOf(t, agent), async () => {
    for (let round = 0; round < rounds; round++)
      for (const port of ports) {
        if (way === "drain") await command("services", "drain", `-id=web-${port}`, ...flags);
        const { child, code, output } = running.get(port)!;
        child.kill("SIGTERM");
        assert.equal(await code, 7, output());
        await start(port);
      }
  });
}

export function assertNoFailure(tally: Tally): void {
  for (const [kind, { sent, failures }] of Object.entries(tally)) {
    assert.deepEqual(failures.slice(0, 5), [], kind);
    assert.ok(sent >= 500, `${kind} sent only ${sent}`);
  }
}

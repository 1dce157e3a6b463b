// The applications of an ordinary day: healthy services, locks, heartbeats, watches, writes and DNS queries. They run
// until the process ends, and note the harm that they come to.
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { HealthCheck } from "../../src/types/records.ts";
import { folder } from "../ordinary/datacenter.ts";
import { quantile } from "../turns.ts";
import type { Container } from "./container.ts";
import { connectTo, Crowd, steadily } from "./crowd.ts";
import { retried, type SmallDatacenter } from "./datacenter.ts";
import type { Figures } from "./settings.ts";

const TTL_SECONDS = 15;
const TTL = `${TTL_SECONDS}s`;
const RETRY_MS = 1000;
const PROBES = [
  { HTTP: "http://127.0.0.1/" },
  { HTTP: "https://127.0.0.1/", TLSSkipVerify: true },
  { TCP: "127.0.0.1:80" },
];
const HARMS = [
  "kills",
  "crashes",
  "lost locks",
  "false check failures",
  "missed heartbeats",
  "agents declared dead",
  "failed daily writes",
  "failed daily lookups",
];
const HARM_OF_CHECK: Record<string, string> = {
  serfHealth: "agents declared dead",
  "service:beat": "missed heartbeats",
};

const put = (agent: Container, path: string, body: unknown): Promise<unknown> =>
  retried(path, () => agent.ask("PUT", path, body));

export class DailyWork {
  readonly #datacenter: SmallDatacenter;
  readonly #sessions = new Map<Container, string>();
  #tookMs: Record<"writes" | "lookups", number[]> = { writes: [], lookups: [] };
  #fromMs = 0;
  #loggedBefore = 0;

  constructor(datacenter: SmallDatacenter) {
    this.#datacenter = datacenter;
  }

  async start(): Promise<void> {
    const { users, servers, settings } = this.#datacenter;
    const keys = Math.ceil(settings.watches / 2);
    serveChecks();
    await this.#register();
    for (let n = 0; n < keys; n++) {
      await put(servers[0]!, `kv/watched/${n}`, 0);
      for (const path of [`kv/watched/${n}`, `health/service/web-${n}`]) void watch(users[n % users.length]!, path);
    }
    for (const agent of users) {
      await put(agent, "agent/service/register", { Name: "beat", Check: { TTL, Status: "passing" } });
      void steadily(3 / TTL_SECONDS, () => agent.ask("PUT", "agent/check/pass/service:beat").catch(() => {}));
      await retried("lock", () => this.#renewLock(agent));
      void this.#holdLock(agent);
    }
    void this.#watchFailures();
    const writers = users.map((agent) => new Crowd(agent, { timeout: 10, connections: 200 }));
    const resolvers = users.map((agent) => new Crowd(agent, { timeout: 3, connections: 0 }));
    const keyOf = (n: number): string => (n % 5 === 0 ? `watched/${(n / 5) % keys}` : `daily/${n % 500}`);
    void steadily(settings.writes, (n) => this.#timed("writes", writers[n % users.length]!.put(keyOf(n))));
    void steadily(settings.dns, (n) =>
      this.#timed("lookups", resolvers[n % users.length]!.lookUp(`web-${n % settings.services}`)),
    );
  }

  /** Starts to count for `harm`, and returns the time. */
  mark(phase: string): number {
    this.#tookMs = { writes: [], lookups: [] };
    this.#loggedBefore = this.#logged();
    this.#fromMs = this.#datacenter.note("phase", phase);
    return this.#fromMs;
  }

  async harm(): Promise<Figures> {
    // A holder learns of its loss only when it renews.
    const renewed = await Promise.all(this.#datacenter.users.map((agent) => this.#renewLock(agent)));
    const figures: Figures = Object.fromEntries(HARMS.map((row) => [row, this.#datacenter.count(row, this.#fromMs)]));
    if (renewed.includes(false)) figures["lost locks"] += ", and the last renewal failed";
    figures["critical checks in the logs"] = this.#logged() - this.#loggedBefore;
    for (const [name, times] of Object.entries(this.#tookMs))
      figures[`daily ${name}: median, 99th percentile, ms`] = [0.5, 0.99]
        .map((share) => quantile(times, share).toFixed(0))
        .join(", ");
    return figures;
  }

  #logged(): number {
    return this.#datacenter.users.flatMap(({ log }) => log.match(/is now critical/g) ?? []).length;
  }

  async #register(): Promise<void> {
    const { users, servers, settings } = this.#datacenter;
    for (let n = 0; n < settings.services; n++) {
      const Name = `web-${n}`;
      const place = Math.floor(n / users.length);
      const probe = PROBES[settings.probes === "http" ? 0 : place % PROBES.length];
      const Check = { ...probe, Interval: "10s", Timeout: "1s", Status: "passing" };
      if (place < settings.checks) await put(users[n % users.length]!, "agent/service/register", { Name, Check });
      else
        await put(servers[0]!, "catalog/register", {
          Node: `other-${n % 10}`,
          Address: "127.0.0.1",
          Service: { Service: Name },
        });
    }
  }

  async #timed(name: "writes" | "lookups", request: Promise<string>): Promise<void> {
    const fromMs = performance.now();
    const outcome = await request;
    if (outcome === "ok") this.#tookMs[name].push(performance.now() - fromMs);
    else this.#datacenter.note(`failed daily ${name}`, outcome);
  }

  /** Renews as Consul's Go client does: after half the TTL, and each second after a failure. */
  async #holdLock(agent: Container): Promise<void> {
    for (;;) await sleep((await this.#renewLock(agent)) ? 500 * TTL_SECONDS : RETRY_MS);
  }

  /** Takes a new lock if there is none. Returns false on a failure. */
  async #renewLock(agent: Container): Promise<boolean> {
    const held = this.#sessions.get(agent);
    try {
      if (held === undefined) {
        const { ID } = await agent.ask<{ ID: string }>("PUT", "session/create", { TTL });
        await agent.ask("PUT", `kv/lock/${ID}?acquire=${ID}`, 1);
        this.#sessions.set(agent, ID);
      } else await agent.ask("PUT", `session/renew/${held}`);
      return true;
    } catch (error) {
      const { message } = error as Error;
      const isLost = message.startsWith("404") && this.#sessions.delete(agent);
      this.#datacenter.note(isLost ? "lost locks" : "failed renewals", `${agent.name}: ${message}`);
      return false;
    }
  }

  /** Notes each check that turns critical in the catalog. */
  async #watchFailures(): Promise<void> {
    const server = this.#datacenter.servers[0]!;
    let known = new Map<string, HealthCheck>();
    for (let index = "0"; ;) {
      try {
        const reply = await server.send("GET", `health/state/critical?stale&wait=1m&index=${index}`, undefined, 90_000);
        const checks = (await reply.json()) as HealthCheck[];
        const critical = new Map(checks.map((check) => [`${check.Node} ${check.CheckID}`, check]));
        for (const [id, { CheckID, Output }] of critical)
          if (!known.has(id))
            this.#datacenter.note(HARM_OF_CHECK[CheckID] ?? "false check failures", `${id}: ${Output}`);
        known = critical;
        index = reply.headers.get("x-consul-index")!;
      } catch {
        await sleep(RETRY_MS);
      }
    }
  }
}

function serveChecks(): void {
  const [cert, key] = ["0", "0-key"].map((end) => readFileSync(join(folder, `dc1-server-consul-${end}.pem`)));
  createServer((_request, reply) => reply.end("ok")).listen(80, "127.0.0.1");
  createTlsServer({ cert, key }, (_request, reply) => reply.end("ok")).listen(443, "127.0.0.1");
}

async function watch(agent: Container, path: string): Promise<void> {
  let caller = connectTo(agent);
  for (let index = "0"; ;) {
    try {
      const { head } = await caller.ask("GET", `/v1/${path}?index=${index}`);
      index = /x-consul-index: (\d+)/i.exec(head)![1]!;
    } catch {
      caller.close();
      await sleep(RETRY_MS * (1 + 4 * Math.random()));
      caller = connectTo(agent);
    }
  }
}

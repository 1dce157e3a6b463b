// Measures what one change costs among many watchers of other names, what Consul's wider indexes cost, and what
// clients cost after they have hung up.
//   node bench/watchers.ts [--agent "node agent.ts"] [--only intentions]
// With `--agent consul --only watchers` it measures Consul. It needs Linux.
import { readdirSync, readFileSync } from "node:fs";
import { Agent, get } from "node:http";
import { connect } from "node:net";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { eventually } from "../test/support/eventually.ts";
import { startAgentProcess } from "../test/support/process.ts";
import { times } from "./cluster/fill.ts";

const { values: flags } = parseArgs({
  options: {
    agent: { type: "string", default: `${process.execPath} ${resolve("agent.ts")}` },
    only: { type: "string", default: "" },
  },
});
const WATCHERS = 1000;
const server = await startAgentProcess(flags.agent.split(" "), {
  role: "client",
  args: ["-server", "-bootstrap-expect=1"],
  config: { connect: { enabled: true }, limits: { http_max_conns_per_client: 5000 } },
});

async function ask(method: string, path: string, body?: unknown): Promise<Response> {
  const reply = await fetch(`${server.base}/v1/${path}`, { method, body: JSON.stringify(body) });
  const text = await reply.text();
  if (reply.status !== 200) throw new Error(`${method} ${path}: ${reply.status} ${text.slice(0, 200)}`);
  return reply;
}

/** The CPU time of all of the server's threads. */
const usedMs = (): number =>
  readdirSync(`/proc/${server.pid}/task`).reduce(
    (sum, task) => sum + Number.parseInt(readFileSync(`/proc/${server.pid}/task/${task}/schedstat`, "utf8"), 10) / 1e6,
    0,
  );

/** Waits for half a second in which the server does next to nothing. Returns its CPU time before that. */
async function untilIdle(): Promise<number> {
  for (;;) {
    const beforeMs = usedMs();
    await sleep(500);
    await ask("GET", "status/leader");
    if (usedMs() - beforeMs < 15) return beforeMs;
  }
}

/** Sends a GET on a connection of its own. */
function open(path: string): ReturnType<typeof connect> {
  const socket = connect(Number(new URL(server.base).port), "127.0.0.1");
  socket.write(`GET /v1/${path} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n`);
  return socket;
}

async function oneChange(pathOf: (at: number) => string, change: () => Promise<unknown>): Promise<string> {
  const sockets: ReturnType<typeof connect>[] = [];
  const woken = new Set<number>();
  for (let at = 0; at < WATCHERS; at++) {
    const index = (await ask("GET", pathOf(at))).headers.get("x-consul-index");
    sockets.push(open(`${pathOf(at)}&index=${index}`).on("data", () => woken.add(at)));
  }
  await untilIdle();
  const beforeMs = usedMs();
  await change();
  const tookMs = (await untilIdle()) - beforeMs;
  for (const socket of sockets) socket.destroy();
  return `${woken.size} woke, ${Math.round(tookMs)} ms`;
}

let turn = 0;
const intentions = (at: number): Promise<unknown> => {
  const Sources = Array.from({ length: 10 }, (_, next) => ({
    Name: `s${(at + next + 1) % WATCHERS}`,
    Action: "allow",
    Description: String(turn++),
  }));
  return ask("PUT", "config", { Kind: "service-intentions", Name: `s${at}`, Sources });
};
async function matches(by: string): Promise<string> {
  await times(WATCHERS, intentions);
  return await oneChange(
    (at) => `connect/intentions/match?by=${by}&name=s${at}`,
    () => intentions(0),
  );
}
const defaults = (at: number): Promise<unknown> =>
  ask("PUT", "config", { Kind: "service-defaults", Name: `s${at}`, MaxInboundConnections: ++turn });

const moved = (at: number, Address: string): Promise<unknown> =>
  ask("PUT", "catalog/register", { Node: `n${at}`, Address: "10.0.0.1", Service: { Service: `s${at}`, Address } });

/** Watchers that ask again after each answer, beside 20 writes. Returns the CPU time and the answers of one write. */
async function followed(path: string, write: (at: number) => Promise<unknown>): Promise<[ms: number, answers: number]> {
  const agent = new Agent({ keepAlive: true });
  let answers = 0;
  let isOver = false;
  const follow = (index: string): void =>
    void get(`${server.base}/v1/${path}&index=${index}`, { agent }, (reply) => {
      answers++;
      reply.resume().on("end", () => isOver || follow(String(reply.headers["x-consul-index"])));
    }).on("error", (error) => {
      if (!isOver) throw error;
    });
  for (let at = 0; at < WATCHERS; at++) follow("0");
  await eventually("all have their first answer", () => answers >= WATCHERS);
  const beforeMs = await untilIdle();
  for (let at = 0; at < 20; at++) {
    await write(at);
    await sleep(500);
  }
  const tookMs = (await untilIdle()) - beforeMs;
  isOver = true;
  agent.destroy();
  return [tookMs / 20, (answers - WATCHERS) / 20];
}

/** Compares watchers that wait as with Consul to those that send `?quiet`, among 100 services. */
async function beside(path: string, write: (at: number) => Promise<unknown>): Promise<string> {
  await times(100, (at) => moved(at, "10.1.0.0"));
  const quiet = await followed(`${path}quiet`, write);
  const plain = await followed(path, write);
  const shown = ([ms, answers]: [number, number]): string => `${ms.toFixed(1)} ms and ${Math.round(answers)} answers`;
  return `${shown(plain)} a write; with ?quiet ${shown(quiet)}; ratio ${(plain[0] / quiet[0]).toFixed(1)}`;
}

const CASES: Record<string, () => Promise<string>> = {
  "1,000 watchers of intentions by destination": () => matches("destination"),
  "1,000 watchers of intentions by source": () => matches("source"),
  async "1,000 watchers of proxies with their defaults"() {
    await times(WATCHERS, async (at) => {
      const Service = {
        Kind: "connect-proxy",
        Service: `p${at}`,
        Port: 1,
        Proxy: { DestinationServiceName: `s${at}` },
      };
      await ask("PUT", "catalog/register", { Node: `n${at}`, Address: "10.0.0.1", Service });
      await defaults(at);
    });
    return await oneChange(
      (at) => `health/connect/s${at}?merge-central-config`,
      () => defaults(0),
    );
  },
  "1,000 watchers of the names of services, and 20 new addresses": () =>
    beside("catalog/services?", (at) => moved(at, `10.1.${++turn % 250}.1`)),
  "1,000 watchers of the names of services, and 20 changes of a check": () =>
    beside("catalog/services?", (at) =>
      ask("PUT", "catalog/register", {
        Node: `n${at}`,
        Address: "10.0.0.1",
        Check: { Name: "c", Output: `${++turn}` },
      }),
    ),
  "1,000 watchers of a missing key, and 20 other keys": () =>
    beside("kv/missing?", (at) => ask("PUT", `kv/other/${at}`, ++turn)),
  async "60 clients open the stream of changes and hang up"() {
    const set = (at: number) => ({ KV: { Verb: "set", Key: `k/${at}`, Value: btoa(String(turn++).repeat(20)) } });
    await times(200, () =>
      ask(
        "PUT",
        "txn",
        Array.from({ length: 100 }, (_, at) => set(at)),
      ),
    );
    await ask("GET", "watch?once&of=changes");
    await untilIdle();
    const beforeMs = usedMs();
    const sockets = Array.from({ length: 60 }, () => open("watch/changes?prefix=other"));
    await sleep(50);
    for (const socket of sockets) socket.destroy();
    return `${Math.round((await untilIdle()) - beforeMs)} ms`;
  },
};

try {
  while ((await fetch(`${server.base}/v1/kv/ready`, { method: "PUT" })).status !== 200) await sleep(100);
  for (const [name, run] of Object.entries(CASES))
    if (new RegExp(flags.only).test(name)) console.log(`${name}: ${await run()}`);
} finally {
  await server.stop();
}

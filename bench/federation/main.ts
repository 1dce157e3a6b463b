// Benchmarks two datacenters joined by a slow link: the cost of `?dc=` compared with a local request, and how fast a
// prepared query fails over when the local instances turn critical.
//   node bench/federation/main.ts [--runtime node|bun|deno] [--delay 10] [--requests 300]
// `--delay` is the one-way delay in milliseconds. The link is a relay in this process. Its latency is reported too.
import { once } from "node:events";
import { Agent as HttpAgent, request } from "node:http";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { freePorts } from "../../test/support/ports.ts";
import {
  agentPorts,
  folderUntilExit,
  portFlags,
  type Ports,
  Subprocess,
  untilReady,
} from "../../test/support/subprocess.ts";
import { commandOf } from "../measured.ts";
import { Link } from "./link.ts";

const { values: flags } = parseArgs({
  options: {
    runtime: { type: "string", default: "node" },
    delay: { type: "string", default: "10" },
    requests: { type: "string", default: "300" },
  },
});
const [delayMs, requests] = [flags.delay, flags.requests].map(Number) as [number, number];
const WAIT_MS_MAX = 60_000;

/** A datacenter's local address (`near`), and the address at which the other datacenter reaches it (`far`). */
interface Site {
  readonly datacenter: string;
  readonly near: string;
  readonly far: string;
}
const SITES: readonly [Site, Site] = [
  { datacenter: "dc1", near: "127.0.0.1", far: "127.0.1.1" },
  { datacenter: "dc2", near: "127.0.0.2", far: "127.0.1.2" },
];

interface Running {
  readonly host: string;
  readonly http: number;
}

const dir = folderUntilExit("bench-federation-");
const agents: Subprocess[] = [];
const links: Link[] = [];

function start(site: Site, name: string, ports: Ports, words: readonly string[]): Running {
  const command = [
    ...commandOf(flags.runtime),
    "agent",
    `-node=${name}`,
    `-datacenter=${site.datacenter}`,
    `-data-dir=${join(dir, name)}`,
    `-bind=${site.near}`,
    `-client=${site.near}`,
    `-advertise-wan=${site.far}`,
    "-log-level=warn",
    ...portFlags({ ...ports, grpc: -1, dns: -1 }),
    "-retry-interval=1s",
    ...words,
  ];
  agents.push(new Subprocess().spawn(command, { stdio: ["ignore", "ignore", "inherit"] }));
  return { host: site.near, http: ports.http };
}

const sockets = new HttpAgent({ keepAlive: true, maxSockets: 1 });

function send(to: Running, method: string, path: string, body = ""): Promise<{ status: number; text: string }> {
  return new Promise((resolve, reject) => {
    const sent = request({ host: to.host, port: to.http, method, path, agent: sockets }, (response) => {
      let text = "";
      response.setEncoding("utf8");
      response.on("data", (chunk: string) => (text += chunk));
      response.on("end", () => resolve({ status: response.statusCode ?? 0, text }));
    });
    sent.on("error", reject);
    sent.end(body);
  });
}

const until = (what: string, holds: () => Promise<boolean>): Promise<true> =>
  untilReady(agents, what, holds, { limitMs: WAIT_MS_MAX, pauseMs: 100 });

interface Times {
  readonly median: number;
  readonly p99: number;
}

async function times(ask: () => Promise<unknown>, count = requests): Promise<Times> {
  const list: number[] = [];
  for (let n = 0; n < count; n += 1) {
    const from = performance.now();
    await ask();
    list.push(performance.now() - from);
  }
  list.sort((a, b) => a - b);
  return { median: list[count >> 1] as number, p99: list[Math.floor(count * 0.99)] as number };
}

/** Measures the round-trip time of the link itself, against an echo server. */
async function linkAlone(): Promise<Times> {
  const [port] = (await freePorts(1)) as [number];
  const echo = createServer({ noDelay: true }, (socket) => socket.pipe(socket).on("error", () => {}));
  echo.listen(port, SITES[0].near);
  await once(echo, "listening");
  const link = await Link.open(SITES[0].far, SITES[0].near, [port], delayMs);
  const socket = connect({ host: SITES[0].far, port, noDelay: true });
  await once(socket, "connect");
  const found = await times(async () => {
    socket.write("x");
    await once(socket, "data");
  });
  socket.destroy();
  link.cut();
  echo.close();
  return found;
}

const show = (name: string, { median, p99 }: Times): void =>
  console.log(`${name.padEnd(62)} ${median.toFixed(2).padStart(8)} ${p99.toFixed(2).padStart(8)}`);

console.log(`${flags.runtime}, ${delayMs} ms one way, ${requests} sequential requests: median and p99, ms`);
const bare = await linkAlone();
show("the link alone, round trip", bare);
const ports = [await agentPorts(), await agentPorts(), await agentPorts()] as const;
const [a, b] = SITES;
for (const [at, site] of SITES.entries())
  links.push(await Link.open(site.far, site.near, [ports[at]!.server, ports[at]!["serf-wan"]], delayMs));
const first = start(a, "s1", ports[0], ["-server", "-bootstrap-expect=1"]);
start(b, "s2", ports[1], ["-server", "-bootstrap-expect=1", `-retry-join-wan=${a.far}:${ports[0]["serf-wan"]}`]);
const client = start(a, "c1", ports[2], [`-retry-join=${a.near}:${ports[0]["serf-lan"]}`]);
await until("dc2 answers through dc1", async () => (await send(first, "PUT", "/v1/kv/k?dc=dc2", "far")).status === 200);
await until("the client has a server", async () => (await send(client, "PUT", "/v1/kv/k", "near")).status === 200);

async function rows(who: string, agent: Running): Promise<void> {
  const get = (query: string) => async (): Promise<void> => {
    const { status, text } = await send(agent, "GET", `/v1/kv/k?raw${query}`);
    if (status !== 200) throw new Error(text);
  };
  await times(get("&dc=dc2"), 20);
  for (const mode of ["", "&stale", "&consistent"]) {
    const here = await times(get(mode));
    const there = await times(get(`${mode}&dc=dc2`));
    show(`${who}: read${mode === "" ? ", default" : `, ${mode.slice(1)}`}: here`, here);
    show(`${who}: the same with ?dc=`, there);
    console.log(
      `${"".padEnd(62)} ${((there.median - here.median) / bare.median).toFixed(2).padStart(8)} round trips more`,
    );
  }
  const put = (query: string) => async (): Promise<void> => void (await send(agent, "PUT", `/v1/kv/w${query}`, "x"));
  show(`${who}: write, here`, await times(put("")));
  show(`${who}: the same with ?dc=`, await times(put("?dc=dc2")));
}
await rows("at a server", first);
await rows("at a client", client);

// Failover: the only local instance turns critical, while the other datacenter has a healthy one.
const service = { ID: "web", Name: "web", Port: 80, Check: { TTL: "10m", Status: "passing" } };
await send(first, "PUT", "/v1/agent/service/register", JSON.stringify(service));
const elsewhere = { Node: "far", Address: "192.0.2.2", Service: { Service: "web", Port: 81 } };
await send(first, "PUT", "/v1/catalog/register?dc=dc2", JSON.stringify({ ...elsewhere, Datacenter: "dc2" }));
await send(
  first,
  "POST",
  "/v1/query",
  JSON.stringify({ Name: "web", Service: { Service: "web", Failover: { NearestN: 1 } } }),
);
const where = async (): Promise<string> =>
  (JSON.parse((await send(first, "GET", "/v1/query/web/execute")).text) as { Datacenter: string }).Datacenter;
const failovers: number[] = [];
for (let round = 0; round < 20; round += 1) {
  await send(first, "PUT", "/v1/agent/check/pass/service:web");
  await until("the instance here is found", async () => (await where()) === "dc1");
  const from = performance.now();
  await send(first, "PUT", "/v1/agent/check/fail/service:web");
  while ((await where()) !== "dc2") if (performance.now() - from > WAIT_MS_MAX) throw new Error("no failover");
  failovers.push(performance.now() - from);
}
failovers.sort((x, y) => x - y);
show("failover: local failure to remote instance (median, worst)", {
  median: failovers[10] as number,
  p99: failovers.at(-1) as number,
});
process.exit(0);

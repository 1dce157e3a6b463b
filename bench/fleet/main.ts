// Benchmarks a fleet of real client agents against three durable servers, with ACLs and a gossip key: its first start,
// its idle cost, the death of the leader, and restarts of all servers and all agents. It needs Linux, and uses the
// default ports on addresses in 127.0.0.0/8, so give it a network of its own:
//   unshare -rn sh -c 'ip link set lo up; node bench/fleet/main.ts --agents 500 --gossip-ms 30000 --probe-ms 30000'
// --code runs the agents of another checkout, and --only picks events. --log names a file for the agents' warnings, and
// --profile a folder for V8 profiles.
import { once } from "node:events";
import { mkdtempSync, openSync, rmSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { devNull, networkInterfaces, tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import type { Sample, View } from "./host.ts";
import { Host } from "./processes.ts";
import * as fleet from "./settings.ts";

const { values: flags } = parseArgs({
  options: {
    agents: { type: "string", default: "100" },
    "per-process": { type: "string", default: "125" },
    "gossip-ms": { type: "string", default: "200" },
    "probe-ms": { type: "string", default: "1000" },
    "push-pull-ms": { type: "string", default: "30000" },
    "check-interval": { type: "string", default: "30s" },
    "idle-seconds": { type: "string", default: "30" },
    "timeout-seconds": { type: "string", default: "120" },
    only: { type: "string", default: "idle,leader,servers,agents" },
    code: { type: "string", default: fileURLToPath(new URL("../../", import.meta.url)) },
    profile: { type: "string" },
    log: { type: "string", default: devNull },
    "clients-nice": { type: "string", default: "10" },
  },
});
const count = (name: Exclude<keyof typeof flags, "profile">): number => {
  if (!/^[1-9]\d*$/.test(flags[name])) throw new Error(`--${name} must be a positive whole number`);
  return Number(flags[name]);
};
const agents = count("agents");
const perProcess = count("per-process");
const gossipMs = count("gossip-ms");
const probeMs = count("probe-ms");
const pushPullMs = count("push-pull-ms");
const idleMs = count("idle-seconds") * 1000;
const timeoutMs = count("timeout-seconds") * 1000;
const only = flags.only.split(",");
const unknown = only.find((name) => !["start", "idle", "leader", "servers", "agents"].includes(name));
if (unknown !== undefined) throw new Error(`--only takes start, idle, leader, servers and agents, not ${unknown}`);
if (Object.values(networkInterfaces()).some((all) => all?.some(({ internal }) => !internal)))
  throw new Error("run this in a network namespace with only loopback, as the first lines of bench/fleet/main.ts show");

const POLL_MS = 500;
/** Longer than `rpc_hold_timeout`, so that the agents' requests fail. */
const OUTAGE_MS = 10_000;
/** One agent in this many has another service, which changes during the outages. */
const STEP = 10;
/** Real servers have their own cores, so here the client agents give way to them. */
const CLIENTS_YIELD = count("clients-nice");
/** V8 would mark the heap of all agents in a process again each time that more of them have started. */
const HEAP_MIB_EACH = 3;
const TOKENS_AT_ONCE = 50;
const MIB = 1024 * 1024;

// The agents' disks are in memory, because a thousand machines do not share one.
const [serverDir, clientDir] = [tmpdir(), "/dev/shm"].map((dir) => mkdtempSync(join(dir, "bench-fleet-"))) as [
  string,
  string,
];
process.on("exit", () =>
  [serverDir, clientDir].forEach((dir) => rmSync(dir, { recursive: true, force: true, maxRetries: 5 })),
);
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));
const application = createServer((socket) => socket.destroy()).listen({ host: "127.0.0.1", port: 0, backlog: 4096 });
await once(application, "listening");
const checked = `127.0.0.1:${(application.address() as AddressInfo).port}`;
const shared = {
  serverDir,
  clientDir,
  gossipMs,
  probeMs,
  checked,
  checkInterval: flags["check-interval"],
};

const numbers = (length: number, from = 0): number[] => Array.from({ length }, (_, at) => from + at);
const sum = (list: readonly number[]): number => list.reduce((total, each) => total + each, 0);
const show = (name: string, value: string | number): void => console.log(`  ${name.padEnd(56)} ${value}`);
const each = (list: readonly number[], digits = 0): string => list.map((value) => value.toFixed(digits)).join(", ");
const groups = numbers(Math.ceil(agents / perProcess)).map((at) =>
  numbers(Math.min(perProcess, agents - at * perProcess), at * perProcess),
);

/** The running servers, by their numbers. */
const servers = new Map<number, Host>();
let clients: Host[] = [];
let processes = 0;
const log = openSync(flags.log, "a");
let hasMissed = false;

function load(kind: "server" | "clients"): Promise<Host> {
  const name = `${++processes}-${kind}.cpuprofile`;
  const profile = flags.profile === undefined ? null : { folder: flags.profile, name };
  const yields = kind === "server" ? 0 : CLIENTS_YIELD;
  const heapMib = kind === "server" ? 0 : HEAP_MIB_EACH * Math.min(agents, perProcess);
  return Host.load({ code: resolve(flags.code), pushPullMs, yields, heapMib, profile, log });
}

const loadServers = (): Promise<Host[]> => Promise.all(numbers(fleet.SERVERS).map(() => load("server")));
const loadClients = (): Promise<Host[]> => Promise.all(groups.map(() => load("clients")));

async function startServer(host: Host, at: number): Promise<void> {
  await host.ask("start", [fleet.serverSettings(shared, at)]);
  servers.set(at, host);
}

async function killServer(at: number): Promise<void> {
  const host = servers.get(at);
  servers.delete(at);
  await host?.kill();
}

async function startClients(tag: string): Promise<void> {
  const settings = (group: number[]): object[] => group.map((at) => fleet.clientSettings(shared, at, tag));
  const sinceMs = performance.now();
  await Promise.all(clients.map((host, at) => host.ask("start", settings(groups[at] as number[]))));
  show("until all run, s", ((performance.now() - sinceMs) / 1000).toFixed(1));
}

/** The leader's view, or null if no server leads. */
async function leaderView(tag = "", mustPass = false): Promise<(View & { at: number }) | null> {
  const views = await Promise.all(
    [...servers].map(async ([at, host]) => ({ at, ...(await host.ask("view", { tag, mustPass })) })),
  );
  return views.filter(({ isLeader }) => isLeader).sort((a, b) => b.term - a.term)[0] ?? null;
}

async function leader(): Promise<View & { at: number }> {
  for (const endMs = performance.now() + timeoutMs; performance.now() < endMs; await sleep(50)) {
    const view = await leaderView();
    if (view !== null) return view;
  }
  throw new Error("the servers have no leader");
}

async function put(path: string, body: object): Promise<void> {
  const init = { method: "PUT", headers: { "X-Consul-Token": fleet.ROOT_TOKEN }, body: JSON.stringify(body) };
  const reply = await fetch(`http://${fleet.serverAddress(0)}:8500${path}`, init);
  const text = await reply.text();
  if (!reply.ok) throw new Error(`${path} got ${reply.status}: ${text}`);
}

/** Gives each agent a token of its own, for its node and its services. */
async function createTokens(): Promise<void> {
  await put("/v1/acl/token", { SecretID: fleet.APP_TOKEN, ServiceIdentities: [{ ServiceName: "late" }] });
  const create = (at: number): Promise<void> =>
    put("/v1/acl/token", {
      SecretID: fleet.clientToken(at),
      NodeIdentities: [{ NodeName: fleet.clientName(at), Datacenter: "dc1" }],
      ServiceIdentities: fleet.serviceNames(at).map((ServiceName) => ({ ServiceName })),
    });
  for (let at = 0; at < agents; at += TOKENS_AT_ONCE)
    await Promise.all(numbers(Math.min(TOKENS_AT_ONCE, agents - at), at).map(create));
}

/** Registers one more service at some agents. Returns at how many. */
async function registerLate(tag: string): Promise<number> {
  const service = { Name: "late", Tags: [tag], Check: { TTL: "1h", Status: "passing" } };
  await Promise.all(clients.map((host) => host.ask("register", { step: STEP, token: fleet.APP_TOKEN, service })));
  return sum(groups.map(({ length }) => Math.ceil(length / STEP)));
}

async function cpuSeconds(): Promise<string> {
  const of = async (hosts: Host[]): Promise<string> =>
    (sum(await Promise.all(hosts.map((host) => host.ask("cpuMs")))) / 1000).toFixed(1);
  return (await Promise.all([of([...servers.values()]), of(clients)])).join("; ");
}

/** Prints how long after `sinceMs` the catalog had all instances with this tag, and how long until they passed. */
async function untilWhole(tag: string, wanted: number, sinceMs: number): Promise<void> {
  for (const [mustPass, name] of [
    [false, "are in the catalog"],
    [true, "pass"],
  ] as const) {
    let found = 0;
    while (
      (found = (await leaderView(tag, mustPass))?.instances ?? 0) < wanted &&
      performance.now() - sinceMs < timeoutMs
    )
      await sleep(POLL_MS);
    const seconds = ((performance.now() - sinceMs) / 1000).toFixed(1);
    hasMissed ||= found < wanted;
    show(`until ${wanted} instances ${name}, s`, found < wanted ? `MISSED: ${found} after ${seconds}` : seconds);
    if (!mustPass) show("  CPU time until then: servers; agents, s", await cpuSeconds());
  }
}

const samples = (hosts: Iterable<Host>): Promise<Sample[]> => Promise.all([...hosts].map((host) => host.ask("sample")));

/** Runs an event and prints what it cost. @param act returns the members that it has killed. */
async function measure(title: string, act: () => Promise<string[]>): Promise<void> {
  console.log(title);
  const before = await leader();
  await samples([...servers.values(), ...clients]);
  const startedMs = performance.now();
  const killed = new Set(await act());
  const after = await leader();
  const ofServers = await samples(
    [...servers].sort(([a], [b]) => Number(b === after.at) - Number(a === after.at)).map(([, host]) => host),
  );
  const ofClients = await samples(clients);
  const seconds = (performance.now() - startedMs) / 1000;
  const requests = new Map<string, number>();
  for (const [name, sent] of ofClients.flatMap((sample) => Object.entries(sample.requests)))
    requests.set(name, (requests.get(name) ?? 0) + sent);
  const failed = new Set([...ofServers, ...ofClients].flatMap((sample) => sample.failed));
  const clientsMs = sum(ofClients.map(({ cpuMs }) => cpuMs));
  show("measured for, s", seconds.toFixed(1));
  show("elections (terms)", after.term - before.term);
  show("false deaths", [...failed].filter((name) => !killed.has(name)).length);
  show("log entries", after.lastIndex - before.lastIndex);
  show(
    "requests of the agents; failed",
    `${sum([...requests.values()])}; ${sum(ofClients.map(({ failures }) => failures))}`,
  );
  for (const [name, sent] of [...requests].sort(([, a], [, b]) => b - a)) show(`  ${name}`, sent);
  show(
    "servers, leader first: CPU time, s",
    each(
      ofServers.map(({ cpuMs }) => cpuMs / 1000),
      2,
    ),
  );
  show("  longest stall, ms", each(ofServers.map(({ stallMs }) => stallMs)));
  show("  longest stall in CPU time, ms", each(ofServers.map(({ stallCpuMs }) => stallCpuMs)));
  show("  most resident memory, MiB", each(ofServers.map(({ residentMax }) => residentMax / MIB)));
  if (clients.length === 0) return;
  show(
    "agents: CPU time, s; of each, % of a core",
    `${(clientsMs / 1000).toFixed(1)}; ${(clientsMs / agents / seconds / 10).toFixed(3)}`,
  );
  show("  longest stall of their processes, ms", Math.max(...ofClients.map(({ stallMs }) => stallMs)).toFixed(0));
  show(
    "  that know all members",
    sum(await Promise.all(clients.map((host) => host.ask("knowing", agents + fleet.SERVERS)))),
  );
}

async function showServerMemory(): Promise<void> {
  const all = [];
  for (const host of servers.values()) all.push(await host.ask("memory"));
  show(
    "servers: live memory, MiB",
    each(
      all.map(({ live }) => live / MIB),
      1,
    ),
  );
}

const idle = (ms: number) => (): Promise<string[]> => sleep(ms, []);

console.log(
  `${agents} agents in ${groups.length} processes; gossip every ${gossipMs} ms, a probe every ${probeMs} ms, ` +
    `push-pull every ${pushPullMs} ms before scaling`,
);
await Promise.all((await loadServers()).map(startServer));
await leader();
await createTokens();
if (only.includes("idle")) {
  await measure("the servers alone", idle(idleMs / 6));
  await showServerMemory();
}

clients = await loadClients();
const empty = await Promise.all(clients.map((host) => host.ask("memory")));
await measure("all agents start for the first time", async () => {
  const sinceMs = performance.now();
  await Promise.all([startClients("first"), untilWhole("first", agents * fleet.SERVICES, sinceMs)]);
  return [];
});

if (only.includes("idle")) {
  await measure("idle", idle(idleMs));
  await showServerMemory();
  const full = await Promise.all(clients.map((host) => host.ask("memory")));
  const added = (kind: "live" | "resident"): number =>
    (sum(full.map((use) => use[kind])) - sum(empty.map((use) => use[kind]))) / agents / MIB;
  show(
    "an agent, without its process: live; resident, MiB",
    `${added("live").toFixed(2)}; ${added("resident").toFixed(2)}`,
  );
}

// The agents must know the applications' token before an outage, or they would refuse it.
if (only.includes("leader") || only.includes("servers"))
  await measure("one agent in ten gets another service", async () => {
    const sinceMs = performance.now();
    await untilWhole("calm", await registerLate("calm"), sinceMs);
    return [];
  });

if (only.includes("leader")) {
  const { at } = await leader();
  const spare = await load("server");
  await measure("the leader is killed, and that service changes", async () => {
    const sinceMs = performance.now();
    await killServer(at);
    const elected = leader().then(() =>
      show("until another leads, s", ((performance.now() - sinceMs) / 1000).toFixed(1)),
    );
    await untilWhole("leader", await registerLate("leader"), sinceMs);
    await elected;
    return [fleet.serverName(at)];
  });
  await startServer(spare, at);
}

if (only.includes("servers")) {
  const next = await loadServers();
  await measure(`all servers are down for ${OUTAGE_MS / 1000} s, and that service changes`, async () => {
    await Promise.all([...servers.keys()].map(killServer));
    const [wanted] = await Promise.all([registerLate("servers"), sleep(OUTAGE_MS)]);
    const sinceMs = performance.now();
    await Promise.all(next.map(startServer));
    await leader();
    show("from their start until one leads, s", ((performance.now() - sinceMs) / 1000).toFixed(1));
    await untilWhole("servers", wanted, sinceMs);
    return numbers(fleet.SERVERS).map(fleet.serverName);
  });
}

if (only.includes("agents")) {
  await Promise.all(clients.map((host) => host.kill()));
  clients = await loadClients();
  await measure("all agents are killed, and return at once with new tags on all services", async () => {
    const sinceMs = performance.now();
    await Promise.all([startClients("second"), untilWhole("second", agents * fleet.SERVICES, sinceMs)]);
    return [];
  });
}
await Promise.all([...clients, ...servers.values()].map((host) => host.kill()));
process.exit(hasMissed ? 1 : 0);

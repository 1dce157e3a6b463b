// One fault under the load of all routes. main.ts starts it in namespaces of its own.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { bundle, LocalWorker } from "../../test/runtimes/cloudflare/local-worker.ts";
import { startBalancer } from "./balancers.ts";
import { Etcd } from "./etcd.ts";
import { Load, type Route } from "./load.ts";
import { logs, recentTraffic, type Sends } from "./programs.ts";
import { Servers, storeAt } from "./servers.ts";

export interface Trial {
  readonly fault: string;
  /** A regular expression for the names of routes. */
  readonly routes: string;
  readonly balancers: readonly string[];
  /** The calls of each app in a second. */
  readonly rate: number;
  /** How many locks each app holds. */
  readonly locks: number;
  readonly tool: string;
  /** The folder in which the npm package `etcd3` is installed. */
  readonly etcd3: string | undefined;
  readonly logs: string;
}

interface Scene {
  readonly routes: readonly Route[];
  /** Whether the route uses the server that is about to fail. */
  isExposed(load: Load, sends: Sends): boolean;
  fail(): Promise<void>;
}

const BEFORE_MS = 5000;
/** Locks are renewed at half their TTL of 15 s. The fault comes anywhere in that cycle. */
const RENEWAL_MS = 7500;
/** A store may keep a session for twice its TTL. */
const AFTER_MS = 35_000;
const BETWEEN_RESTARTS_MS = 3000;

function directRoutes(addresses: string[], token: string, rest: Pick<Route, "store" | "caFile">): Route[] {
  return [
    ...["Node", "Bun", "Deno", "workerd"].map((runtime) => ({
      name: `addresses, ${runtime}`,
      runtime: runtime.toLowerCase(),
      options: { addresses, token },
      ...rest,
    })),
    { name: "address", runtime: "node", options: { address: addresses[0]!, token }, ...rest },
  ];
}

async function onMachines({ fault, balancers, tool, etcd3 }: Trial): Promise<Scene> {
  const servers = await Servers.start(tool);
  const { hosts, token, caFile } = servers;
  const leader = await servers.leader();
  const etcd =
    etcd3 === undefined || !isChosen("etcd") || fault.startsWith("freeze")
      ? null
      : await Etcd.start(servers.places, leader);
  const victim = fault.endsWith("follower") ? (leader + 1) % hosts.length : leader;
  const order = hosts.map((_, at) => (victim + at) % hosts.length);
  const store = storeAt(`http://${hosts[order[1]!]}:8500`, token);
  const addresses = order.map((at) => `https://${hosts[at]}:8501`);
  const routes = directRoutes(addresses, token, { store, caFile });
  const kinds = [
    ["addresses, Node", "addresses", "node"],
    ["addresses, workerd", "addresses", "workerd"],
    ["address", "address", "node"],
  ] as const;
  for (const name of balancers.filter((each) => kinds.some(([kind]) => isChosen(`${each}, ${kind}`)))) {
    const { address, ...balancer } = startBalancer(name, hosts, caFile);
    for (const [kind, option, runtime] of kinds) {
      const options = { [option]: option === "address" ? address : [address], token };
      routes.push({ name: `${name}, ${kind}`, runtime, options, store, ...balancer });
    }
  }
  if (etcd !== null)
    routes.push({
      name: "etcd",
      runtime: "node",
      options: { etcd3, hosts: etcd.urls },
      store: etcd.storeAt(order[1]!),
    });
  return {
    routes,
    isExposed({ route, pid }, sends) {
      const used = hosts.filter((host) => sends(route.balancerPid ?? pid, host));
      const spreads = route.balancerPid !== undefined || route.name === "etcd";
      return used.includes(hosts[victim]!) && (spreads || used.length === 1);
    },
    async fail() {
      for (const group of [servers, etcd]) if (group) assert.equal(await group.leader(), leader, "the lead has moved");
      if (fault.startsWith("drop")) await servers.dropPackets(victim);
      else if (fault.startsWith("freeze")) servers.freeze(victim);
      else if (fault.startsWith("kill")) await Promise.all([servers.kill(victim), etcd?.stop(victim, "SIGKILL")]);
      else
        for (const at of order) {
          await Promise.all([servers.restart(at), etcd?.restart(at)]);
          await sleep(BETWEEN_RESTARTS_MS);
        }
    },
  };
}

async function onWorker(): Promise<Scene> {
  const token = randomUUID();
  const bindings = { CONFIG: 'acl { enabled = true, default_policy = "deny" }', PROCONSUL_TOKEN: token };
  const options = { code: await bundle(), bindings, dir: join(tmpdir(), "objects"), port: 8787, limits: null };
  const worker = await LocalWorker.start(options);
  return {
    routes: directRoutes([worker.base], token, { store: storeAt(worker.base, token) }),
    isExposed: () => true,
    async fail() {
      await worker.stop();
      await LocalWorker.start(options);
    },
  };
}

assert.equal(process.pid, 1, "start this file with main.ts, because it changes the network");
// `ip netns` keeps its names in /run.
execFileSync("sh", ["-ec", "ip link set lo up; mount -t tmpfs none /run"]);
const trial = JSON.parse(process.argv[2]!) as Trial;
const isChosen = (route: string): boolean => new RegExp(trial.routes).test(route);
process.on("exit", () => {
  for (const [name, read] of logs) writeFileSync(join(trial.logs, `${name.replaceAll(/\W+/g, "-")}.log`), read());
});

const scene = await (trial.fault === "redeploy" ? onWorker() : onMachines(trial));
const routes = scene.routes.filter(({ name }) => isChosen(name));
const loads = await Promise.all(routes.map((route) => Load.open(route)));
// In turn, because an app leaves its server if a first call is slow.
for (const load of loads) await load.prepare(trial.locks);
for (const load of loads) load.start(trial.rate);
await sleep(BEFORE_MS + Math.random() * RENEWAL_MS);
const sends = await recentTraffic();
const exposed = loads.filter((load) => scene.isExposed(load, sends));
const delay = monitorEventLoopDelay();
delay.enable();
const began = new Date();
await scene.fail();
const tookMs = Date.now() - began.getTime();
await sleep(AFTER_MS);
const outcomes = await Promise.all(loads.map((load) => load.finish(exposed.includes(load))));
console.error(
  `${trial.fault} at ${began.toISOString()} took ${tookMs} ms; own delay ${Math.round(delay.max / 1e6)} ms`,
);
process.send!(outcomes, () => process.exit(0));

// Measures how long wide reads, wide writes and changing checks hold up the other clients of a large server. The sides
// run one after another. A stall is a wait on the wall clock, so the machine must be otherwise idle.
//   node bench/large/main.ts [--side consul=consul] [--runtimes node] [--nodes 10000] [--keys 100000] [--seconds 20]
// `--profile FOLDER` saves a CPU profile of a second restart of each side, for ../profile.ts. With `--only restart`, a
// restart follows the filling at once. It then replays the whole log, unless the filling took over 30 s.
import { execFileSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { gunzipSync } from "node:zlib";
import { LOAD_CORE, processorMs, residentMiB } from "../agent/load.ts";
import { ask, download } from "../cluster/fill.ts";
import { quantile, sidesOf, TURN_FLAGS, Turns } from "../turns.ts";
import { Datacenter } from "./datacenter.ts";

const { values: flags } = parseArgs({
  options: {
    ...TURN_FLAGS,
    runtimes: { type: "string", default: "node" },
    rounds: { type: "string", default: "3" },
    nodes: { type: "string", default: "10000" },
    keys: { type: "string", default: "100000" },
    /** For how long checks change. */
    seconds: { type: "string", default: "20" },
    profile: { type: "string" },
  },
});
const rounds = Number(flags.rounds);
const nodes = Number(flags.nodes);
const keys = Number(flags.keys);
const CHANGES_A_SECOND = 100;
const WATCHERS_A_SERVICE = 2;

const READS = {
  "all checks": "health/state/any",
  "all nodes": "catalog/nodes",
  "filtered checks": `health/state/any?filter=${encodeURIComponent('Node matches "node-1.*7$"')}`,
  "the page's services": "internal/ui/services",
  "all keys": "kv/?recurse",
  "a snapshot": "snapshot",
};

/** Changes checks at a steady rate, while every service is watched. Returns its figures, by row. */
async function changeChecks(datacenter: Datacenter): Promise<Record<string, number>> {
  const { server, instances, services } = datacenter;
  const run = { isOver: false, failure: null as unknown };
  const changedAtMs = new Map<number, number>();
  const wakesMs = [] as number[];
  const failed = (error: unknown): void => void (run.failure ??= error);
  const watch = async (service: number): Promise<void> => {
    for (let index = "0"; !run.isOver;) {
      index = await download(server, `/v1/health/service/service-${service}?index=${index}`);
      const sentMs = changedAtMs.get(service);
      if (sentMs !== undefined) wakesMs.push(performance.now() - sentMs);
    }
  };
  for (let at = 0; at < services * WATCHERS_A_SERVICE; at++) {
    watch(at % services).catch(failed);
    await sleep(2);
  }
  await sleep(1000);
  const beforeMs = processorMs(server.pid as number);
  const { tookMs, stallMs } = await datacenter.probed(async () => {
    const startedMs = performance.now();
    const sent = [] as Promise<unknown>[];
    for (let at = 0; at < CHANGES_A_SECOND * Number(flags.seconds); at++) {
      await sleep(Math.max(0, startedMs + (at * 1000) / CHANGES_A_SECOND - performance.now()));
      const status = Math.floor(at / instances) % 2 === 0 ? "critical" : "passing";
      changedAtMs.set((at % instances) % services, performance.now());
      sent.push(datacenter.setStatus(at % instances, status).catch(failed));
    }
    await Promise.all(sent);
  });
  run.isOver = true;
  if (run.failure !== null) throw new Error("a request failed while checks changed", { cause: run.failure });
  return {
    "median wake-up, ms": quantile(wakesMs, 0.5),
    "slowest 1 in 100 wake-ups, ms": quantile(wakesMs, 0.99),
    "longest stall, ms": stallMs,
    "load of the core, %": (100 * (processorMs(server.pid as number) - beforeMs)) / tookMs,
  };
}

/** Returns the figures of one side, by row. */
async function measure(side: string, datacenter: Datacenter): Promise<Map<string, number>> {
  const { server } = datacenter;
  const rows = new Map<string, number>();
  const repeat = async (name: string, prepare: () => Promise<unknown>, work: () => Promise<unknown>): Promise<void> => {
    if (!new RegExp(flags.only).test(name)) return;
    const results: { tookMs: number; stallMs: number }[] = [];
    while (results.length < rounds) results.push(await prepare().then(() => datacenter.probed(work)));
    const median = (field: "tookMs" | "stallMs"): number =>
      quantile(
        results.map((result) => result[field]),
        0.5,
      );
    rows.set(`${name}: time, ms`, median("tookMs")).set(`${name}: stall, ms`, median("stallMs"));
  };

  await datacenter.fillCatalog();
  await datacenter.fillKeys(keys);
  rows.set("memory when filled, MiB", residentMiB(server.pid as number));
  if (new RegExp(flags.only).test("changing checks"))
    for (const [name, figure] of Object.entries(await changeChecks(datacenter)))
      rows.set(`changing checks: ${name}`, figure);

  let edition = 0;
  /** Changes every table that is read, so that no cache has the answer. */
  const touch = async (): Promise<void> => {
    const Output = String(++edition);
    const Check = { Name: "edition", Status: "passing", Output };
    await datacenter.put("catalog/register", { Node: "edition", Address: `host-${Output}`, Check });
    await datacenter.put("kv/edition", Output);
  };
  for (const [name, path] of Object.entries(READS)) await repeat(name, touch, () => download(server, `/v1/${path}`));
  rows.set("peak memory so far, MiB", residentMiB(server.pid as number, "VmHWM"));
  if (new RegExp(flags.only).test("snapshot size")) {
    const reply = await fetch(`${server.base}/v1/snapshot`);
    rows.set("snapshot size, uncompressed kB", gunzipSync(await reply.arrayBuffer()).length / 1000);
  }

  if (new RegExp(flags.only).test("restart")) {
    rows.set("restart after kill -9, ms", await datacenter.restart());
    rows.set("restart after kill -9: CPU time, ms", processorMs(datacenter.server.pid as number));
    if (flags.profile !== undefined) await datacenter.profileRestart(flags.profile, side);
  }

  const refill = (): Promise<void> => datacenter.fillKeys(keys);
  await repeat("delete all keys", refill, () => ask(server, "DELETE", "/v1/kv/app/?recurse"));
  await repeat("delete-tree of all keys", refill, () =>
    datacenter.put("txn", [{ KV: { Verb: "delete-tree", Key: "app/" } }]),
  );
  const services = Math.ceil(nodes / 2);
  await repeat(
    `deregister ${services} services`,
    () => datacenter.fillNode("crowded", services),
    () => datacenter.put("catalog/deregister", { Node: "crowded" }),
  );
  return rows;
}

execFileSync("taskset", ["-a", "-p", "-c", LOAD_CORE, String(process.pid)]);
const sides = new Map<string, Map<string, number>>();
for (const [side, command] of sidesOf(flags)) {
  const datacenter = await Datacenter.start(side, command, nodes);
  sides.set(side, await measure(side, datacenter).finally(() => datacenter.server.stop()));
}
const table = new Turns(sides, rounds);
for (const row of [...sides.values()][0]?.keys() ?? []) await table.once(row, (rows) => rows.get(row) as number);

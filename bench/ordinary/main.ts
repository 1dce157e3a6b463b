// Measures ordinary work on three durable servers and a client agent: the rate, the CPU time of all agents, the bytes
// that reach the disk, and peak memory. It runs the built command, as users do.
//
//   npm run build && node bench/ordinary/main.ts --side consul=consul --side etcd=etcd --runtimes node,bun,deno
//   [--rounds 5] [--only put-40k,watch-client,start] [--secured] [--fresh]
//
// `--fresh` also measures the first round of each row. Only in the first row of a group are the agents wholly new.
// `--only put-keyed` compares puts with an idempotency key to plain ones. Every side must take such keys.
import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { root, RUN } from "../agent/servers.ts";
import { sidesOf, TURN_FLAGS, Turns } from "../turns.ts";
import {
  cpuMsOf,
  type Datacenter,
  devStartMs,
  folder,
  isEtcd,
  routeThroughFollower,
  secure,
  startDatacenter,
} from "./datacenter.ts";
import { GROUPS, KEY_FORMS, type Workload } from "./workloads.ts";

const { values: flags } = parseArgs({
  options: { ...TURN_FLAGS, secured: { type: "boolean" }, fresh: { type: "boolean" } },
});
const rounds = Number(flags.rounds);
const names = ["start", "put-keyed", ...Object.values(GROUPS).flatMap(Object.keys)];
const chosen = flags.only === "" ? names.filter((name) => name !== "put-keyed") : flags.only.split(",");
for (const name of chosen) if (!names.includes(name)) throw new Error(`No row is named ${name}. Use ${names.join()}.`);
const commands = [...sidesOf(flags)].map(
  ([side, command]) => [side, command?.split(" ") ?? [...RUN[side]!, join(root, "dist/cli.js")]] as const,
);

/** The device's own counter. That of a process counts a whole large page of the cache for each byte that it changes. */
function deviceBytes(): number {
  const { dev } = statSync(folder);
  const path = `/sys/dev/block/${(dev >> 8) & 0xfff}:${(dev & 0xff) | ((dev >> 12) & 0xfff00)}/stat`;
  return existsSync(path) ? 512 * Number(readFileSync(path, "utf8").trim().split(/\s+/)[6]) : Number.NaN;
}

/** Waits for the work that agents do after they have answered, such as journals and snapshots. */
async function quiet(datacenter: Datacenter): Promise<void> {
  for (let tries = 0; tries < 50; tries++) {
    const beforeMs = cpuMsOf(datacenter);
    await sleep(100);
    if (cpuMsOf(datacenter) - beforeMs <= 20) return;
  }
}

async function measure(
  name: string,
  { count, round, isAtClient }: Workload,
  at: Datacenter,
): Promise<Record<string, number>> {
  if (isAtClient) await routeThroughFollower(at);
  const before = { cpuMs: cpuMsOf(at), bytes: deviceBytes(), ms: performance.now() };
  await round(at);
  const tookMs = performance.now() - before.ms;
  await quiet(at);
  return {
    [`${name}, a second`]: (1000 * count) / tookMs,
    "  µs of CPU time for each": (1000 * (cpuMsOf(at) - before.cpuMs)) / count,
    ...(name.startsWith("put") && { "  KB to the disk for each": (deviceBytes() - before.bytes) / count / 1000 }),
  };
}

async function compareGroup(group: string, rows: readonly [string, Workload][]): Promise<void> {
  const started = commands.map(async ([side, command]) => [side, await startDatacenter(command)] as const);
  const sides = new Map(await Promise.all(started));
  const turns = new Turns(sides, rounds);
  const prepared = new Set<Workload["prepare"]>();
  for (const [name, workload] of rows) {
    const able = [...sides.values()].filter(({ client }) => client !== null || workload.runsOnEtcd);
    if (!prepared.has(workload.prepare)) for (const datacenter of able) await workload.prepare?.(datacenter);
    prepared.add(workload.prepare);
    if (flags.fresh)
      await turns.once(`${name}, a second, fresh`, async (datacenter) =>
        able.includes(datacenter) ? Object.values(await measure(name, workload, datacenter))[0]! : Number.NaN,
      );
    await turns.compare(async (datacenter) => (able.includes(datacenter) ? measure(name, workload, datacenter) : {}));
  }
  // A client agent picks its server at random, so the leader need not be the busiest.
  await turns.once(`peak MiB of any server, after the ${group}`, ({ all, client }) =>
    Math.max(...all.filter((each) => each !== client).map(({ peakMiB }) => peakMiB)),
  );
  await turns.once("  of the client agent", ({ client }) => client?.peakMiB ?? Number.NaN);
  await Promise.all([...sides.values()].flatMap(({ all }) => all.map((each) => each.kill())));
}

/** The forms take the place of the sides, each in a datacenter of its own. */
async function compareKeyForms(side: string, command: readonly string[]): Promise<void> {
  const forms = new Map<string, readonly [Workload, Datacenter]>();
  for (const [form, workload] of Object.entries(KEY_FORMS)) {
    const datacenter = await startDatacenter(command);
    forms.set(form, [workload, datacenter]);
  }
  await new Turns(forms, rounds).compare((form) => measure(`put-keyed on ${side}`, ...form));
  await Promise.all([...forms.values()].flatMap(([, { all }]) => all.map((each) => each.kill())));
}

if (flags.secured) secure([...RUN["node"]!, join(root, "dist/cli.js")]);
if (chosen.includes("start"))
  await new Turns(new Map(commands), rounds).compare(async (command): Promise<Record<string, number>> =>
    isEtcd(command) ? {} : { "start of agent -dev, ms": await devStartMs(command) },
  );
if (chosen.includes("put-keyed")) for (const [side, command] of commands) await compareKeyForms(side, command);
for (const [group, workloads] of Object.entries(GROUPS)) {
  const rows = Object.entries(workloads).filter(([name]) => chosen.includes(name));
  if (rows.length > 0) await compareGroup(group, rows);
}

// Measures ordinary work on three durable servers and a client agent: the rate, the CPU time of all agents, the bytes
// that reach the disk, and peak memory. It runs the built command, as users do.
//
//   npm run build && node bench/ordinary/main.ts --side consul=consul --side etcd=etcd --runtimes node,bun,deno
//   [--rounds 5] [--only put-40k,watch-client,start] [--scale 1] [--secured] [--fresh]
//
// `--scale` multiplies the operations of a round, which should take each side about a second.
// `--fresh` also measures the first round of each row. Only in the first row of a group are the agents wholly new.
// `--only put-keyed` compares puts with an idempotency key to plain ones. Every side must take such keys.
import { existsSync, readFileSync, statSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { commandOf } from "../measured.ts";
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

/** The turns that each side gets in a round. */
const SLICES = 3;
/** A server looks this often whether a snapshot is due. */
const SNAPSHOT_INTERVAL_MS = 30_000;
/** A datacenter is quiet if it uses under a fifth of a core for this long. */
const QUIET_MS = 40;

const { values: flags } = parseArgs({
  options: {
    ...TURN_FLAGS,
    rounds: { type: "string", default: "5" },
    scale: { type: "string", default: "1" },
    secured: { type: "boolean" },
    fresh: { type: "boolean" },
  },
});
const rounds = Number(flags.rounds);
const names = ["start", "put-keyed", ...Object.values(GROUPS).flatMap(Object.keys)];
const chosen = flags.only === "" ? names.filter((name) => name !== "put-keyed") : flags.only.split(",");
for (const name of chosen) if (!names.includes(name)) throw new Error(`No row is named ${name}. Use ${names.join()}.`);
const commands = [...sidesOf(flags)].map(([side, command]) => [side, commandOf(side, command, "dist/cli.js")] as const);

/** The device's own counter. That of a process counts a whole large page of the cache for each byte that it changes. */
function deviceBytes(): number {
  const { dev } = statSync(folder);
  const path = `/sys/dev/block/${(dev >> 8) & 0xfff}:${(dev & 0xff) | ((dev >> 12) & 0xfff00)}/stat`;
  return existsSync(path) ? 512 * Number(readFileSync(path, "utf8").trim().split(/\s+/)[6]) : Number.NaN;
}

/** Waits for the work that agents do after they have answered, such as journals and snapshots. */
async function quiet(datacenter: Datacenter): Promise<void> {
  for (const endMs = performance.now() + 10_000; performance.now() < endMs;) {
    const beforeMs = cpuMsOf(datacenter);
    await sleep(QUIET_MS);
    if (cpuMsOf(datacenter) - beforeMs <= QUIET_MS / 5) return;
  }
}

type Used = Record<"operations" | "ms" | "cpuMs" | "bytes", number>;
const NOT_RUN: Used = { operations: Number.NaN, ms: 0, cpuMs: 0, bytes: 0 };

async function measure(workload: Workload, at: Datacenter, slices: number = SLICES): Promise<Used> {
  if (at.client === null && !workload.runsOnEtcd) return NOT_RUN;
  if (workload.isAtClient) await routeThroughFollower(at);
  const operations = Math.ceil((workload.count * Number(flags.scale)) / slices);
  const before = { cpuMs: cpuMsOf(at), bytes: deviceBytes(), ms: performance.now() };
  await workload.run(at, operations);
  const ms = performance.now() - before.ms;
  await quiet(at);
  return { operations, ms, cpuMs: cpuMsOf(at) - before.cpuMs, bytes: deviceBytes() - before.bytes };
}

const rateOf = ({ operations, ms }: Used): number => (1000 * operations) / ms;

const figuresOf = (name: string, used: Used): Record<string, number> => ({
  [`${name}, a second`]: rateOf(used),
  "  µs of CPU time for each": (1000 * used.cpuMs) / used.operations,
  ...(name.startsWith("put") && { "  KB to the disk for each": used.bytes / used.operations / 1000 }),
});

/** Stores what the workloads read. That makes a snapshot due, which a row of reads must not pay for. */
async function prepare(workloads: readonly Workload[], datacenters: readonly Datacenter[]): Promise<void> {
  for (const datacenter of datacenters) {
    const able = workloads.filter(({ runsOnEtcd }) => runsOnEtcd || datacenter.client !== null);
    for (const fill of new Set(able.map((workload) => workload.prepare))) await fill?.(datacenter);
  }
  if (workloads.some((workload) => workload.prepare !== undefined)) await sleep(SNAPSHOT_INTERVAL_MS);
  for (const datacenter of datacenters) await quiet(datacenter);
}

async function compareGroup(group: string, rows: readonly [string, Workload][]): Promise<void> {
  const started = commands.map(async ([side, command]) => [side, await startDatacenter(command)] as const);
  const sides = new Map(await Promise.all(started));
  const turns = new Turns(sides, rounds);
  await prepare(
    rows.map(([, workload]) => workload),
    [...sides.values()],
  );
  for (const [name, workload] of rows) {
    if (flags.fresh) await turns.once(`${name}, a second, fresh`, async (at) => rateOf(await measure(workload, at, 1)));
    await turns.compareInSlices(
      SLICES,
      (at) => measure(workload, at),
      (used) => figuresOf(name, used),
    );
    for (const datacenter of sides.values()) workload.end(datacenter);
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
  await new Turns(forms, rounds).compareInSlices(
    SLICES,
    (form) => measure(...form),
    (used) => figuresOf(`put-keyed on ${side}`, used),
  );
  for (const [workload, datacenter] of forms.values()) workload.end(datacenter);
  await Promise.all([...forms.values()].flatMap(([, { all }]) => all.map((each) => each.kill())));
}

if (flags.secured) secure(commandOf("node", null, "dist/cli.js"));
if (chosen.includes("start"))
  await new Turns(new Map(commands), rounds).compare(async (command): Promise<Record<string, number>> =>
    isEtcd(command) ? {} : { "start of agent -dev, ms": await devStartMs(command) },
  );
if (chosen.includes("put-keyed")) for (const [side, command] of commands) await compareKeyForms(side, command);
for (const [group, workloads] of Object.entries(GROUPS)) {
  const rows = Object.entries(workloads).filter(([name]) => chosen.includes(name));
  if (rows.length > 0) await compareGroup(group, rows);
}

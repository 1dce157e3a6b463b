// Measures snapshots of large values on three durable servers: how long a fourth takes to catch up, `snapshot save` and
// `snapshot restore`, with CPU times and peak memory. It runs the built command, as users do, and one side at a time.
//
//   npm run build && node bench/snapshots.ts --side consul=consul --runtimes node,bun,deno [--values 1000] [--random]
//   [--secured]
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtempSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs, promisify } from "node:util";
import { agentPorts } from "../test/support/subprocess.ts";
import { commandOf } from "./measured.ts";
import { cpuMsOf, folder, type Program, secure, startAgent, startDatacenter, until } from "./ordinary/datacenter.ts";
import { sidesOf, TURN_FLAGS, Turns } from "./turns.ts";

const { runtimes, side } = TURN_FLAGS;
const { values: flags } = parseArgs({
  options: {
    runtimes,
    side,
    values: { type: "string", default: "1000" },
    random: { type: "boolean" },
    secured: { type: "boolean" },
  },
});
const VALUES = Number(flags.values);
const VALUE_BYTES = 250_000;
const REWRITE_MS = 100;
const WRITERS = 4;

const resource = (at: number): string =>
  JSON.stringify({ type: "aws_instance", name: `web-${at}`, id: randomBytes(12).toString("hex"), monitoring: true });

/** Values are cut from this. Vault's data is random, and Terraform's is JSON. */
const source = flags.random
  ? randomBytes(10_000_000)
  : Buffer.from(Array.from({ length: 100_000 }, (_, at) => resource(at)).join(",\n"));

async function put({ ports }: Program, key: number): Promise<void> {
  const from = Math.floor(Math.random() * (source.length - VALUE_BYTES));
  const body = source.subarray(from, from + VALUE_BYTES);
  const response = await fetch(`http://127.0.0.1:${ports.http}/v1/kv/large/${key % VALUES}`, { method: "PUT", body });
  const reply = await response.text();
  if (!response.ok) throw new Error(`a put failed: ${reply}`);
}

async function writeAll(leader: Program, times: number): Promise<void> {
  let next = 0;
  const writer = async (): Promise<void> => {
    while (next < times * VALUES) await put(leader, next++);
  };
  await Promise.all(Array.from({ length: WRITERS }, writer));
}

async function whileRewriting(leader: Program, work: Promise<unknown>): Promise<void> {
  const ended = work.then(() => true);
  const puts: Promise<void>[] = [];
  while (!(await Promise.race([ended, sleep(REWRITE_MS, false)]))) puts.push(put(leader, puts.length));
  await Promise.all(puts);
}

/** Waits until the servers have applied all that has been written. */
async function caughtUp(leader: Program, servers: readonly Program[]): Promise<void> {
  const path = `/v1/kv/marks/${randomBytes(8).toString("hex")}`;
  await leader.ask("PUT", path, 1);
  for (const server of servers) await until("mark", () => server.ask("GET", `${path}?stale`));
}

async function appliedIndex(server: Program): Promise<number> {
  const { Stats } = await server.ask<{ Stats: { raft: { applied_index: string } } }>("GET", "/v1/agent/self");
  return Number(Stats.raft.applied_index);
}

/** The CPU time of the commands that have ended: `cutime` and `cstime` of proc(5). */
function commandsCpuMs(): number {
  const fields = readFileSync("/proc/self/stat", "utf8").split(") ")[1]!.split(" ");
  return 10 * (Number(fields[13]) + Number(fields[14]));
}

async function measure(command: readonly string[]): Promise<Map<string, number>> {
  const datacenter = await startDatacenter(command);
  const { leader, client } = datacenter;
  await client!.kill();
  const servers = datacenter.all.filter((each) => each !== client);
  const home = mkdtempSync(join(folder, "snapshots-"));
  const file = join(home, "saved.snap");
  const figures = new Map<string, number>();
  const cpuMs = (): number => cpuMsOf({ ...datacenter, all: servers }) + commandsCpuMs();

  async function step(name: string, work: () => Promise<unknown>): Promise<void> {
    const before = { cpuMs: cpuMs(), ms: performance.now() };
    await work();
    figures.set(`${name}: seconds`, (performance.now() - before.ms) / 1000);
    // The snapshots that follow a step belong to its cost.
    for (let lastMs = 0; cpuMs() - lastMs > 100; await sleep(500)) lastMs = cpuMs();
    figures.set(`${name}: CPU seconds`, (cpuMs() - before.cpuMs) / 1000);
    figures.set(`${name}: peak MiB so far`, Math.max(...servers.map(({ peakMiB }) => peakMiB)));
  }

  async function addServer(): Promise<void> {
    const joining = `-retry-join=127.0.0.1:${leader.ports["serf-lan"]}`;
    const added = startAgent(command, await agentPorts(), [
      "-server",
      "-node=new",
      `-data-dir=${join(home, "new")}`,
      joining,
    ]);
    servers.push(added);
    // A server may forward even a stale read, so only its own index shows that it has the data.
    for (let rounds = 0; rounds < 2; rounds++) {
      const index = await appliedIndex(leader);
      await until("catching up", async () => (await appliedIndex(added)) >= index, 200);
    }
    await caughtUp(leader, [added]);
  }

  const address = `-http-addr=127.0.0.1:${leader.ports.http}`;
  const snapshot = (verb: string): Promise<unknown> =>
    promisify(execFile)(command[0]!, [...command.slice(1), "snapshot", verb, address, file]);

  // The new server joins at once, while the others are still busy with the writes.
  await writeAll(leader, 1);
  await step("a new server", () => whileRewriting(leader, addServer()));
  await step("snapshot save", () => whileRewriting(leader, snapshot("save")));
  figures.set("snapshot save: MB", statSync(file).size / 1e6);
  await step("snapshot restore", () => snapshot("restore").then(() => caughtUp(leader, servers)));
  await Promise.all(servers.map((each) => each.kill()));
  return figures;
}

if (flags.secured) secure(commandOf("node", null, "dist/cli.js"));
const sides = new Map<string, Map<string, number>>();
for (const [name, command] of sidesOf(flags)) sides.set(name, await measure(commandOf(name, command, "dist/cli.js")));
const turns = new Turns(sides, 1);
for (const row of [...sides.values()][0]!.keys()) await turns.once(row, (figures) => figures.get(row)!);

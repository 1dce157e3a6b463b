// Shows what three servers with default timings do when their leader is slow, dead or cut off. All sides run at the
// same time, and each trial gets new groups. Needs root, for a network namespace for each server.
//   unshare -n sh -c 'ip link set lo up && node bench/cluster/elections.ts [--side "name=command" ...]
//        [--runtimes node,bun] [--rounds 5] [--only pause,stop,kill,cut,gossip,starve] [--minutes 5] [--loops 50]'
import { spawn } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { Network } from "../../test/system/clusters/network.ts";
import { sidesOf, TURN_FLAGS } from "../turns.ts";
import { Group, type Member } from "./group.ts";

const { values: flags } = parseArgs({
  options: { ...TURN_FLAGS, minutes: { type: "string", default: "5" }, loops: { type: "string", default: "50" } },
});

/** The default of Consul, and ours. */
const MULTIPLIER = 5;
/** Longer than any side takes to notice a pause that has ended. */
const AFTERMATH_MS = 3000;
const FAILED = 4;

interface Side {
  readonly group: Group;
  readonly network: Network;
}
type Figures = Record<string, number>;

/** Retries, because a starved server may not answer in time. */
async function ask<T>(server: Member, path: string): Promise<T> {
  for (let tries = 1; ; tries += 1) {
    try {
      return (await server.get(path)) as T;
    } catch (error) {
      if (tries === 30) throw error;
      await sleep(200);
    }
  }
}

async function termOf({ servers }: Group): Promise<number> {
  type Self = { Stats: { raft: { term: string } } };
  const all = await Promise.all(servers.map((server) => ask<Self>(server, "/v1/agent/self")));
  return Math.max(...all.map(({ Stats }) => Number(Stats.raft.term)));
}

const failedAt = async (server: Member): Promise<string[]> =>
  (await ask<{ Name: string; Status: number }[]>(server, "/v1/agent/members"))
    .filter(({ Status }) => Status === FAILED)
    .map(({ Name }) => Name);

async function pause({ group }: Side): Promise<Figures> {
  const term = await termOf(group);
  await group.leader.signal("SIGSTOP");
  await sleep(2000);
  await group.leader.signal("SIGCONT");
  await sleep(AFTERMATH_MS);
  return { "elections after the leader is paused for 2 s": (await termOf(group)) - term };
}

async function gossip({ group }: Side): Promise<Figures> {
  const startedMs = performance.now();
  await group.follower.signal("SIGSTOP");
  const others = group.servers.filter((server) => server !== group.follower);
  while ((await Promise.all(others.map(failedAt))).flat().length === 0) await sleep(50);
  return { "a member stays paused: ms until gossip declares it failed": performance.now() - startedMs };
}

/** Writes ten times a second at most, and looks at the members once a second. */
async function starve({ group }: Side): Promise<Figures> {
  const term = await termOf(group);
  const untilMs = performance.now() + Number(flags.minutes) * 60_000;
  const counts = { written: 0, unwritten: 0, failed: 0 };
  const repeat = async (everyMs: number, step: () => Promise<unknown>): Promise<void> => {
    while (performance.now() < untilMs) await Promise.all([step(), sleep(everyMs)]);
  };
  const write = async (): Promise<void> => {
    counts[(await group.follower.put("/v1/kv/starved", "1").catch(() => false)) ? "written" : "unwritten"] += 1;
  };
  const look = async (): Promise<void> => {
    if ((await Promise.all(group.servers.map(failedAt))).flat().length > 0) counts.failed += 1;
  };
  await Promise.all([repeat(100, write), repeat(1000, look)]);
  return {
    [`elections in ${flags.minutes} minutes beside ${flags.loops} busy loops`]: (await termOf(group)) - term,
    "  writes acknowledged": counts.written,
    "  writes not acknowledged": counts.unwritten,
    "  seconds in which gossip listed a failed member": counts.failed,
  };
}

const TRIALS: Readonly<Record<string, (side: Side) => Promise<Figures>>> = {
  pause,
  stop: async ({ group }) => ({
    "the leader stays paused: ms to a write": await group.failover(() => group.leader.signal("SIGSTOP")),
  }),
  kill: async ({ group }) => ({ "kill -9 of the leader: ms to a write": await group.failover() }),
  cut: async ({ group, network }) => ({
    "the leader is cut off: ms to a write": await group.failover(() =>
      network.isolate(group.servers.indexOf(group.leader)),
    ),
  }),
  gossip,
  starve,
};

const commands = [...sidesOf(flags)];
const networks = commands.map(() => Network.make(3));

async function round(name: string, trial: (side: Side) => Promise<Figures>): Promise<Figures[]> {
  const sides: Side[] = [];
  const loops: ReturnType<typeof spawn>[] = [];
  try {
    for (const [at, [side, command]] of commands.entries()) {
      const network = networks[at]!;
      network.heal();
      const group = await Group.start(side, command, { places: network.places, multiplier: MULTIPLIER });
      sides.push({ group, network });
    }
    // A random moment between two heartbeats or probes.
    await sleep(1000 + 1000 * Math.random());
    for (let n = name === "starve" ? Number(flags.loops) : 0; n > 0; n -= 1)
      loops.push(spawn("sh", ["-c", `while kill -0 ${process.pid}; do :; done`], { stdio: "ignore" }));
    return await Promise.all(sides.map(trial));
  } finally {
    for (const loop of loops) loop.kill("SIGKILL");
    for (const { group } of sides) await group.stop();
  }
}

function summary(values: readonly number[]): string {
  const sorted = values.map(Math.round).sort((a, b) => a - b);
  const median = Math.round((sorted[(sorted.length - 1) >> 1]! + sorted[sorted.length >> 1]!) / 2);
  return sorted[0] === sorted.at(-1) ? `${median}` : `${median} (${sorted[0]}–${sorted.at(-1)})`;
}

console.log(`| median (range) | ${commands.map(([side]) => side).join(" | ")} |`);
for (const [name, trial] of Object.entries(TRIALS)) {
  if (flags.only !== "" && !flags.only.split(",").includes(name)) continue;
  const rounds: Figures[][] = [];
  while (rounds.length < (name === "starve" ? 1 : Number(flags.rounds))) rounds.push(await round(name, trial));
  for (const row of Object.keys(rounds[0]![0]!))
    console.log(`| ${row} | ${commands.map((_, at) => summary(rounds.map((each) => each[at]![row]!))).join(" | ")} |`);
}

// What the journal costs. It reports CPU time, which other work on the machine disturbs less than wall time.
//
//   node bench/journal.ts [--rounds 10] [--seconds 5] [--keys 100000] [--bytes 100] [--off TOOL]
//
// `--off` runs another build's command as the baseline. The load needs `wrk`.
import type { Journal } from "../src/features/history/journal/journal.ts";
import { randomBytes } from "node:crypto";
import { setImmediate as nextTurn } from "node:timers/promises";
import { parseArgs } from "node:util";
import { compression } from "../runtimes/node/compression.ts";
import { openBlobs } from "../runtimes/node/storage/blobs.ts";
import { startTestAgent, testConfig } from "../test/support/agent.ts";
import { type AgentProcess, startAgent, temporaryDir } from "../test/support/process.ts";
import { processorMs, wrk } from "./agent/load.ts";

const { values: flags } = parseArgs({
  options: {
    rounds: { type: "string", default: "10" },
    seconds: { type: "string", default: "5" },
    keys: { type: "string", default: "100000" },
    bytes: { type: "string", default: "100" },
    off: { type: "string" },
  },
});
const dir = temporaryDir();
const mean = (values: readonly number[]): number => values.reduce((a, b) => a + b) / values.length;

/** Overwrites 1,000 keys with random bytes, which do not compress. */
const PUTS = `local parts = {}
for i = 1, 2000000 do parts[i] = string.char(math.random(0, 255)) end
local noise = table.concat(parts)
request = function()
  local at = math.random(1, 1000000)
  return wrk.format("PUT", "/v1/kv/bench/" .. math.random(1, 1000), nil, noise:sub(at, at + ${flags.bytes} - 1))
end`;

async function microsPerPut(agent: AgentProcess): Promise<number> {
  const index = async (): Promise<number> =>
    Number((await agent.send("GET", "/v1/kv/bench/?keys")).headers.get("x-consul-index"));
  const first = await index();
  const startMs = processorMs(agent.pid);
  await wrk(agent.base, PUTS, Number(flags.seconds), { core: null });
  return ((processorMs(agent.pid) - startMs) * 1000) / ((await index()) - first);
}

/** Loads both servers at the same time, so that they see the same disturbances. Each round has new processes. */
async function compareWrites(): Promise<void> {
  const percents: number[] = [];
  for (let round = 0; round < Number(flags.rounds); round++) {
    const baseline = flags.off === undefined ? { config: { journal: { keep: "0" } } } : { tool: flags.off };
    const agents = [
      await startAgent({ dataDir: `${dir.path}/off-${round}`, ...baseline }),
      await startAgent({ dataDir: `${dir.path}/on-${round}` }),
    ];
    await Promise.all(agents.map(microsPerPut));
    const [off, on] = (await Promise.all(agents.map(microsPerPut))) as [number, number];
    await Promise.all(agents.map((agent) => agent.kill()));
    percents.push((on / off - 1) * 100);
    console.log(`CPU per put: ${off.toFixed(1)} µs off, ${on.toFixed(1)} µs on`);
  }
  if (percents.length < 2) return;
  const error = Math.sqrt(mean(percents.map((each) => (each - mean(percents)) ** 2)) / (percents.length - 1));
  console.log(`the journal adds ${mean(percents).toFixed(1)} % (standard error ${error.toFixed(1)})`);
}

/** Prints how long some work takes, and the most CPU time that one turn of the event loop took meanwhile. */
async function measure(name: string, work: () => Promise<unknown>): Promise<void> {
  const threadMs = (): number => {
    // Linux updates a thread's time only at a scheduler tick, or when the time of its process is read.
    process.cpuUsage();
    const { user, system } = process.threadCpuUsage();
    return (user + system) / 1000;
  };
  const startMs = performance.now();
  const run = { isDone: false, lastMs: threadMs(), longestMs: 0 };
  const done = work().finally(() => (run.isDone = true));
  while (!run.isDone) {
    await nextTurn();
    const nowMs = threadMs();
    run.longestMs = Math.max(run.longestMs, nowMs - run.lastMs);
    run.lastMs = nowMs;
  }
  await done;
  console.log(
    `${name}: ${(performance.now() - startMs).toFixed(0)} ms wall, longest pause ${run.longestMs.toFixed(1)} ms CPU`,
  );
}

async function measureReads(): Promise<void> {
  const keys = Number(flags.keys);
  const blobs = await openBlobs(`${dir.path}/reads`);
  const config = { raft: { ...testConfig({}).raft, snapshotThreshold: Infinity } };
  const agent = await startTestAgent({
    blobs,
    config,
    platform: { compression },
    settings: { journal: { max_size: "1GB" } },
  });
  const { store, writes, state } = agent.agent.server;
  const journal = store.recorder as Journal;
  const fill = async (count: number): Promise<void> => {
    for (let at = 0; at < count; at++)
      await writes.propose({
        type: "kv.set",
        key: `k/${at % 100}/${at}`,
        value: new Uint8Array(randomBytes(100)),
        flags: 0,
      });
  };
  await fill(keys);
  const at = state.lastIndex;
  await fill(keys);
  await journal.flush();
  for (let round = 0; round < 3; round++) {
    await fill(15_000);
    await measure("a file of 15,000 rows", () => journal.flush());
  }
  console.log(`${(journal.files.chain(journal.mark.from)[0]!.bytes / 15_000).toFixed(0)} bytes on disk per row`);
  console.log(`${keys} keys, ${state.lastIndex - at} changes back:`);
  for (const path of [
    "history/kv/k/1/1",
    ...["kv/k/1/1?raw", "kv/k/1/?recurse", "kv/k/?keys&separator=/", "catalog/nodes?stale"].map(
      (read) => `${read}&at=${at}`,
    ),
  ])
    await measure(path, async () => {
      const { status, text } = await agent.fetch("GET", `/v1/${path}`);
      if (status !== 200) console.log(`${status} ${text}`);
    });
  await agent.stop();
}

try {
  await compareWrites();
  if (Number(flags.keys) > 0) await measureReads();
} finally {
  dir.remove();
}

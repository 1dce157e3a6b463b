// Clients export all keys from the leader of three servers in a loop, while others read and write single keys. It fails
// after an election, a failed request, or if more than 1 in 100 small reads take 50 ms.
//   node bench/cluster/exports.ts [--seconds 300] [--keys 300000] [--clients 4]
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { GroupProcesses, type ServerProcess } from "../../test/system/clusters/group.ts";
import { lengthOf, longestGap, SteadyWriter } from "../../test/system/clusters/steady-writer.ts";
import { quantile } from "../turns.ts";
import { ask, download, fill } from "./fill.ts";

const { values: flags } = parseArgs({
  options: {
    seconds: { type: "string", default: "300" },
    keys: { type: "string", default: "300000" },
    clients: { type: "string", default: "4" },
  },
});
const READ_PAUSE_MS = 10;
const READ_MS_MAX = 50;

async function termOf(server: ServerProcess): Promise<number> {
  return Number((await server.raft())?.["term"]);
}

const group = await GroupProcesses.start(["node", "node", "node"]);
try {
  await fill(await group.settled(), "app", Number(flags.keys), { Value: btoa("v".repeat(200)) });
  const leader = await group.settled();
  await ask(leader, "PUT", "/v1/kv/probe", "1");
  const term = await termOf(leader);
  const startMs = performance.now();
  let failures = 0;
  /** Returns the duration of each request that succeeded. */
  const repeat = async (path: string, pauseMs: number): Promise<number[]> => {
    const times: number[] = [];
    while (performance.now() < startMs + Number(flags.seconds) * 1000) {
      const sentMs = performance.now();
      await download(leader, path).then(
        () => times.push(performance.now() - sentMs),
        () => failures++,
      );
      await sleep(pauseMs);
    }
    return times;
  };
  const writer = new SteadyWriter("beside", leader).start();
  const [reads, ...exported] = await Promise.all([
    repeat("/v1/kv/probe", READ_PAUSE_MS),
    ...Array.from({ length: Number(flags.clients) }, () => repeat("/v1/kv/?recurse", 0)),
  ]);
  await writer.stop();
  const elections = (await termOf(leader)) - term;
  const [p50, p99, max] = [0.5, 0.99, 1].map((share) => quantile(reads, share).toFixed(1));
  const gapMs = lengthOf(longestGap([writer], startMs));
  console.log(`exports      ${exported.flat().length}, median ${quantile(exported.flat(), 0.5).toFixed()} ms`);
  console.log(`small reads  ${reads.length}, median ${p50} ms, 99 % within ${p99} ms, longest ${max} ms`);
  console.log(`writes       ${writer.acknowledgedMs.length}, longest gap ${gapMs.toFixed()} ms`);
  console.log(`${elections} elections, ${writer.errors} failed writes, ${failures} failed reads`);
  if (!(elections === 0 && writer.errors + failures === 0 && Number(p99) < READ_MS_MAX)) process.exitCode = 1;
} finally {
  await group.stop();
}

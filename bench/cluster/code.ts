// Measures the CPU time per request that three servers spend in `src`. The agents share one process and a virtual
// clock, with no sockets or disks. This stays stable on a busy machine, where three processes would lose their leader.
//   node bench/cluster/code.ts [--requests 5000] [--rounds 5]
import { setImmediate } from "node:timers/promises";
import { parseArgs } from "node:util";
import { Cluster, type Node } from "../../test/server/cluster.ts";
import { TestRequest } from "../../test/support/agent.ts";

const { values: flags } = parseArgs({
  options: { requests: { type: "string", default: "5000" }, rounds: { type: "string", default: "5" } },
});
const requests = Number(flags.requests);
const CLIENTS = 64;
const VALUE = new Uint8Array(200).fill(118);

const key = (keys: number): string => `/v1/kv/bench/${Math.floor(Math.random() * keys)}`;
const put = (): TestRequest => new TestRequest("PUT", key(10_000), VALUE, {});
const get = (query: string) => (): TestRequest => new TestRequest("GET", key(100) + query, undefined, {});

const cluster = await Cluster.start(3, { latencyMs: [0.1, 0.2] });
const leader = await cluster.untilLeader();
const follower = cluster.nodes.find((node) => node !== leader) as Node;
const ROWS: readonly (readonly [row: string, at: Node, make: () => TestRequest])[] = [
  ["put-leader", leader, put],
  ["put-follower", follower, put],
  ["get-leader", leader, get("")],
  ["get-follower", follower, get("")],
  ["get-follower-stale", follower, get("?stale")],
  ["get-follower-consistent", follower, get("?consistent")],
];

/** Runs `CLIENTS` concurrent clients, each sending one request at a time. */
async function ask(at: Node, make: () => TestRequest): Promise<void> {
  let left = requests;
  const client = async (): Promise<void> => {
    while (left > 0) {
      left -= 1;
      const reply = await at.running?.handle(make());
      if (reply?.status !== 200 && reply?.status !== 404) throw new Error(`answered with ${reply?.status}`);
      // Yield, because immediate replies would never let the virtual clock advance.
      if (left % CLIENTS === 0) await setImmediate();
    }
  };
  await cluster.run(Promise.all(Array.from({ length: CLIENTS }, client)));
}

for (const [row, at, make] of ROWS) {
  await ask(at, make);
  const costs: number[] = [];
  for (let round = 0; round < Number(flags.rounds); round += 1) {
    const before = process.cpuUsage();
    await ask(at, make);
    const { user, system } = process.cpuUsage(before);
    costs.push((user + system) / requests);
  }
  costs.sort((a, b) => a - b);
  const least = costs[0] as number;
  const median = costs[costs.length >> 1] as number;
  console.log(`${row.padEnd(26)}${least.toFixed(1).padStart(8)} µs minimum, median ${median.toFixed(1)}`);
}
await cluster.stop();

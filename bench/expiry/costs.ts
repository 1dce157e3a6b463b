// What a TTL, an increment and a take cost beside a plain put, on three durable servers. 32 callers write to the leader.
//   npm run build && node bench/expiry/costs.ts [--runtimes node,bun,deno] [--rounds 10]
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { commandOf } from "../measured.ts";
import { HttpCaller } from "../ordinary/callers.ts";
import { cpuMsOf, type Datacenter, startDatacenter } from "../ordinary/datacenter.ts";
import { TURN_FLAGS, Turns } from "../turns.ts";

const { values: flags } = parseArgs({ options: TURN_FLAGS });
const CALLERS = 32;
const COUNT = 4000;
const KEYS = 5000;
/** A TTL of one second, and the wait for its sweep. */
const SWEPT_MS = 2200;

type Operation = (caller: HttpCaller, n: number) => Promise<unknown>;

const value = (): Buffer => Buffer.from(randomBytes(100).toString("hex"));
const transact = (caller: HttpCaller, ...operations: object[]): Promise<unknown> =>
  caller.ask("PUT", "/v1/txn", JSON.stringify(operations.map((KV) => ({ KV }))));

const OPERATIONS: ReadonlyMap<string, Operation> = new Map<string, Operation>([
  ["put", (caller, n) => caller.put(`plain/${n % KEYS}`, value())],
  ["put ?ttl", (caller, n) => caller.put(`long/${n % KEYS}?ttl=1h`, value())],
  [
    "set-expiring",
    (caller, n) =>
      transact(caller, { Verb: "set-expiring", Key: `txn/${n % KEYS}`, Value: value().toString("base64"), TTL: "1h" }),
  ],
  ["increment", (caller, n) => transact(caller, { Verb: "increment", Key: `count/${n % KEYS}`, By: 1, TTL: "1h" })],
  ["new name and its sweep", (caller, n) => caller.put(`short/${n}?ttl=1s`, value())],
]);

async function measure(datacenter: Datacenter, name: string, from: number): Promise<Record<string, number>> {
  const beforeMs = cpuMsOf(datacenter);
  const startedMs = performance.now();
  let n = from;
  const call = async (): Promise<void> => {
    const caller = new HttpCaller(datacenter.leader);
    while (n < from + COUNT) await OPERATIONS.get(name)!(caller, n++);
    caller.close();
  };
  await Promise.all(Array.from({ length: CALLERS }, call));
  const tookMs = performance.now() - startedMs;
  // Every side waits, so that each pays for the same idle time.
  await sleep(SWEPT_MS);
  return {
    "a second": (1000 * COUNT) / tookMs,
    "µs of CPU time each": (1000 * (cpuMsOf(datacenter) - beforeMs)) / COUNT,
  };
}

for (const runtime of flags.runtimes.split(",")) {
  const datacenter = await startDatacenter(commandOf(runtime, null, "dist/cli.js"));
  const sides = new Map([...OPERATIONS.keys()].map((name) => [name, { name, rounds: 0 }]));
  console.log(runtime);
  await new Turns(sides, Number(flags.rounds)).compare((side) => measure(datacenter, side.name, COUNT * side.rounds++));
  await Promise.all(datacenter.all.map((agent) => agent.kill()));
}

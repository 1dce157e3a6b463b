// The CPU time of a durable server for reading one large key and writing it back with compare-and-set.
//   node bench/churn/compare-and-set.ts [--side consul=consul] [--runtimes node,bun] [--bytes 40000] [--profile FOLDER]
import { parseArgs } from "node:util";
import { processorMs } from "../agent/load.ts";
import { commandOf } from "../measured.ts";
import { profileFlags } from "../profile-flags.ts";
import { sidesOf, TURN_FLAGS, Turns } from "../turns.ts";
import { Started } from "./agents.ts";

const { values: flags } = parseArgs({
  options: { ...TURN_FLAGS, bytes: { type: "string", default: "40000" }, profile: { type: "string" } },
});
const UPDATES = 250;
/** Like the JSON that applications keep in a key. */
const text = JSON.stringify(
  Array.from({ length: Number(flags.bytes) / 50 }, (_, at) => ({ id: crypto.randomUUID(), port: 8000 + at, up: true })),
);
/** Go's client and `fetch` ask for gzip. */
const ROWS = { "read and compare-and-set": {}, "the same with gzip": { "Accept-Encoding": "gzip" } };
let version = 0;

async function update(server: Started, headers: Record<string, string>): Promise<void> {
  const { index } = await server.exchange("GET", "/v1/kv/large", undefined, headers);
  const value = String(version++).padEnd(Number(flags.bytes), text);
  const outcome = await server.send("PUT", `/v1/kv/large?cas=${index}`, value);
  if (outcome.trim() !== "true") throw new Error("a compare-and-set has failed");
}

const servers = new Map<string, Started>();
try {
  for (const [side, command] of sidesOf(flags)) {
    const start = commandOf(side, command);
    if (flags.profile && command === null) start.splice(1, 0, ...profileFlags(flags.profile, `${side}.cpuprofile`));
    servers.set(side, await Started.start(start));
  }
  for (const server of servers.values()) await server.send("PUT", "/v1/kv/large", "");
  const turns = new Turns(servers, Number(flags.rounds));
  for (const [row, headers] of Object.entries(ROWS))
    if (row.includes(flags.only))
      await turns.compare(async (server) => {
        const beforeMs = processorMs(server.pid);
        for (let count = 0; count < UPDATES; count++) await update(server, headers);
        return { [`${row}, µs`]: (1000 * (processorMs(server.pid) - beforeMs)) / UPDATES };
      });
} finally {
  for (const server of servers.values()) await server.end(flags.profile ? "SIGINT" : "SIGKILL");
}

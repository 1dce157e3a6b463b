// The CPU time of a durable server for reading one large key and writing it back with compare-and-set.
//   node bench/churn/compare-and-set.ts [--side consul=consul] [--runtimes node,bun] [--bytes 40000] [--profile FOLDER]
import { parseArgs } from "node:util";
import { processorMs } from "../agent/load.ts";
import { profileFlags } from "../profile-flags.ts";
import { sidesOf, TURN_FLAGS, Turns } from "../turns.ts";
import { commandOf, Started } from "./agents.ts";

const { values: flags } = parseArgs({
  options: { ...TURN_FLAGS, bytes: { type: "string", default: "40000" }, profile: { type: "string" } },
});
const UPDATES = 250;
const text = Buffer.from(crypto.getRandomValues(new Uint8Array(3000))).toString("base64");
let version = 0;

async function update(server: Started, headers: Record<string, string>): Promise<void> {
  const value = String(version++).padEnd(Number(flags.bytes), text);
  const entry = await server.send("GET", "/v1/kv/large", undefined, headers);
  await server.send("PUT", `/v1/kv/large?cas=${/"ModifyIndex": ?(\d+)/.exec(entry)?.[1] ?? 0}`, value);
}

const servers = new Map<string, Started>();
try {
  for (const [side, command] of sidesOf(flags)) {
    const start = commandOf(side, command);
    if (flags.profile && command === null) start.splice(1, 0, ...profileFlags(flags.profile, `${side}.cpuprofile`));
    servers.set(side, await Started.start(start));
  }
  await new Turns(servers, Number(flags.rounds)).compare(async (server) => {
    const beforeMs = processorMs(server.pid);
    for (let count = 0; count < UPDATES; count++) await update(server, {});
    return { "read and compare-and-set, µs": (1000 * (processorMs(server.pid) - beforeMs)) / UPDATES };
  });
} finally {
  for (const server of servers.values()) await server.stop(flags.profile ? "SIGINT" : "SIGKILL");
}

// Times large operations on three local servers. A client keeps writing to the same server meanwhile, and the longest
// gap between its acknowledged writes shows the impact on other clients.
//   node bench/cluster/large.ts [--keys 400000]
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { GroupProcesses, type ServerProcess } from "../../test/system/clusters/group.ts";
import { lengthOf, longestGap, SteadyWriter } from "../../test/system/clusters/steady-writer.ts";
import { ask, fill } from "./fill.ts";

const { values: flags } = parseArgs({ options: { keys: { type: "string", default: "400000" } } });
const keys = Number(flags.keys);
/** One session holds this share of the keys as locks. */
const LOCKED_SHARE = 1 / 8;
/** How long the writer runs before and after each measured operation. */
const AROUND_MS = 500;
const VALUE = Buffer.alloc(400, "x").toString("base64");

const group = await GroupProcesses.start(["node", "node", "node"]);
try {
  const server = (await group.settled()) as ServerProcess;
  const measure = async (what: string, work: () => Promise<unknown>): Promise<void> => {
    const writer = new SteadyWriter("beside", server).start();
    await sleep(AROUND_MS);
    const startMs = performance.now();
    await work();
    const tookMs = performance.now() - startMs;
    await sleep(AROUND_MS);
    await writer.stop();
    const gapMs = lengthOf(longestGap([writer], startMs));
    console.log(
      `${what.padEnd(44)}${(tookMs / 1000).toFixed(1)} s, longest gap ${gapMs.toFixed()} ms, ${writer.errors} errors`,
    );
  };

  await fill(server, "large", keys, { Value: VALUE });
  let saved = new ArrayBuffer(0);
  await measure(`save ${keys} keys`, async () => (saved = await ask(server, "GET", "/v1/snapshot")));
  await measure("restore them", () => ask(server, "PUT", "/v1/snapshot", saved));
  await measure("delete them", () => ask(server, "DELETE", "/v1/kv/large/?recurse"));
  const created = await ask(server, "PUT", "/v1/session/create", '{"Behavior":"delete"}');
  const { ID: Session } = JSON.parse(new TextDecoder().decode(created)) as { ID: string };
  const locks = Math.ceil(keys * LOCKED_SHARE);
  await fill(server, "locked", locks, { Value: VALUE, Verb: "lock", Session });
  await measure(`end a session with ${locks} locks`, () => ask(server, "PUT", `/v1/session/destroy/${Session}`));
} finally {
  await group.stop();
}

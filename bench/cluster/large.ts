// Times large operations on three local servers. A client keeps writing to the same server meanwhile, and the longest
// gap between its acknowledged writes shows the impact on other clients.
//   node bench/cluster/large.ts [--keys 400000]
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { GroupProcesses, type ServerProcess } from "../../test/e2e/group.ts";
import { lengthOf, longestGap, SteadyWriter } from "../../test/e2e/steady-writer.ts";

const { values: flags } = parseArgs({ options: { keys: { type: "string", default: "400000" } } });
const keys = Number(flags.keys);
/** Operations per transaction. */
const BATCH = 64;
const CLIENTS = 8;
/** How long the writer runs before and after each measured operation. */
const AROUND_MS = 500;
const VALUE = Buffer.alloc(400, "x").toString("base64");

const group = await GroupProcesses.start(["node", "node", "node"]);
try {
  const server = (await group.settled()) as ServerProcess;
  const ask = async (method: string, path: string, body?: BodyInit): Promise<Response> => {
    const answer = await fetch(`http://${server.host}:${server.httpPort}${path}`, { method, body: body ?? null });
    if (!answer.ok) throw new Error(`${method} ${path}: ${answer.status} ${await answer.text()}`);
    return answer;
  };
  /** Writes `count` keys in transactions. */
  const fill = async (prefix: string, count: number, more: object = {}): Promise<void> => {
    let next = 0;
    const client = async (): Promise<void> => {
      while (next < count) {
        const from = next;
        next += BATCH;
        const operations = Array.from({ length: Math.min(BATCH, count - from) }, (_, i) => ({
          KV: { Verb: "set", Key: `${prefix}/${from + i}`, Value: VALUE, ...more },
        }));
        await (await ask("PUT", "/v1/txn", JSON.stringify(operations))).arrayBuffer();
      }
    };
    await Promise.all(Array.from({ length: CLIENTS }, client));
  };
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

  await fill("large", keys);
  let saved = new ArrayBuffer(0);
  await measure(`save ${keys} keys`, async () => (saved = await (await ask("GET", "/v1/snapshot")).arrayBuffer()));
  await measure("restore them", () => ask("PUT", "/v1/snapshot", saved));
  await measure("delete them", () => ask("DELETE", "/v1/kv/large/?recurse"));
  const { ID: Session } = (await (await ask("PUT", "/v1/session/create", '{"Behavior":"delete"}')).json()) as {
    ID: string;
  };
  const locks = Math.ceil(keys / CLIENTS);
  await fill("locked", locks, { Verb: "lock", Session });
  await measure(`end a session with ${locks} locks`, () => ask("PUT", `/v1/session/destroy/${Session}`));
} finally {
  await group.stop();
}

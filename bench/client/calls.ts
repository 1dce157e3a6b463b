// Measures single calls, and one change in a followed folder of 10,000 keys, at a real agent. With the path of another
// version's client, both take turns and the ratio is printed. The clients run on this script's runtime. With `--built`,
// each side uses the built client and the agent of its own version.
//   node bench/client/calls.ts [../other/dist/client.js] [--built dist/client.js] [--only "40000 bytes"]
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import * as current from "../../src/client/index.ts";
import { type AgentProcess, startAgent } from "../../test/support/process.ts";

const CALL_ROUNDS = 4_000;
const LARGE_ROUNDS = 1_000;
const TREE_ROUNDS = 40;
const TREE_KEYS = 10_000;

type Step = (round: number) => Promise<unknown>;
type Prepare = (client: current.Client, folder: string, version: typeof current) => Step | Promise<Step>;

const {
  values: { built, only },
  positionals: others,
} = parseArgs({
  options: { built: { type: "string" }, only: { type: "string", default: "" } },
  allowPositionals: true,
});
const load = (path: string): Promise<typeof current> => import(pathToFileURL(path).href);
const versions = [built ? await load(built) : current, ...(await Promise.all(others.map(load)))];
const tools = built ? [built, ...others].map((path) => ({ tool: resolve(path, "../cli.js") })) : [{}];
const agents: AgentProcess[] = [];

/** The first half of the rounds warms up. */
async function measure(what: string, rounds: number, prepare: Prepare): Promise<void> {
  if (!what.includes(only)) return;
  const sides = [];
  for (const [at, version] of versions.entries()) {
    const client = version.createClient({ address: (agents[at] ?? agents[0]!).base });
    sides.push({ client, step: await prepare(client, `${at}/`, version), times: [] as number[] });
  }
  for (let round = 0; round < rounds; round++)
    for (const { step, times } of round % 2 ? sides : sides.toReversed()) {
      const start = performance.now();
      await step(round);
      if (round >= rounds / 2) times.push(performance.now() - start);
    }
  await Promise.all(sides.map(({ client }) => client.close()));
  const [own, other] = sides.map(({ times }) => times.sort((a, b) => a - b)[rounds / 4]);
  const beside = other ? `; the other ${other.toFixed(3)} ms; ratio ${(own! / other).toFixed(2)}` : "";
  console.log(`${what}: median ${own!.toFixed(3)} ms${beside}`);
}

const changeInTree: Prepare = async ({ kv, txn }, folder, { json }) => {
  const writes = Array.from({ length: TREE_KEYS }, (_, at) => ({
    KV: { Verb: "set" as const, Key: folder + at, Value: JSON.stringify({ on: true, at }) },
  }));
  while (writes.length) await txn(writes.splice(0, 128));
  const changes = kv.followTree(folder, json()).changes();
  await changes.next();
  return (round) => Promise.all([kv.put(folder + round, `${round}`), changes.next()]);
};

try {
  for (const tool of tools) agents.push(await startAgent({ config: { log_level: "error" }, ...tool }));
  await measure("put", CALL_ROUNDS, (client, folder) => (round) => client.kv.put(folder + round, `${round}`));
  await measure("get", CALL_ROUNDS, (client, folder) => (round) => client.kv.get(folder + round));
  await measure("delete", CALL_ROUNDS, (client, folder) => (round) => client.kv.delete(folder + round));
  for (const [bytes, rounds] of [
    [100, CALL_ROUNDS],
    [40_000, LARGE_ROUNDS],
  ] as const) {
    const Value = crypto.getRandomValues(new Uint8Array(bytes));
    await measure(
      `txn of ${bytes} bytes`,
      rounds,
      ({ txn }, folder) =>
        (round) =>
          txn([{ KV: { Verb: "set", Key: `${folder}value`, Value, Flags: round } }]),
    );
    await measure(
      `get of ${bytes} bytes`,
      rounds,
      ({ kv }, folder) =>
        () =>
          kv.get(`${folder}value`),
    );
  }
  await measure(`one change among ${TREE_KEYS} followed keys`, TREE_ROUNDS, changeInTree);
} finally {
  await Promise.all(agents.map((agent) => agent.terminate()));
}

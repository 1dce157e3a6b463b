// Runs one scenario against an `http2Proxy`. Its arguments are the address and the scenario's name.
import assert from "node:assert/strict";
import { type Endings, LOSSES, REFUSALS } from "./http2-proxy.ts";
import { createClient } from "./tested-client.ts";

const [address, scenario] = process.argv.slice(2) as [string, string];
const client = createClient({ address });
const behind = createClient({ address: `${address}/307` });
const traced = createClient({ address, fetch: (url, init) => fetch(url, init) });
const Service = { Service: "web", Address: "127.0.0.1", Port: +new URL(address).port, Meta: { scheme: "https" } };
await client.catalog.register({ Node: "b", Address: "127.0.0.1", Service });
const web = client.discover("web", { background: false });
await web.ready();

const WRITES: Record<string, () => Promise<unknown>> = {
  increment: () => client.kv.increment("n"),
  put: () => client.kv.put("a", "1"),
  delete: () => client.kv.delete("a"),
  "an increment behind a 307": () => behind.kv.increment("n"),
  "a delete behind a 307": () => behind.kv.delete("a"),
  "an increment through a program's fetch": () => traced.kv.increment("n"),
  "an app's POST": () => web.fetch("/v1/kv/a", { method: "POST", body: "1" }),
};
const ON_NEW_CONNECTIONS: typeof WRITES = {
  "a put through a program's fetch": () => traced.kv.put("a", "1"),
  "an app's empty POST": () => web.fetch("/v1/kv/a", { method: "POST" }),
};

/** Returns how often the task's write was passed on, and whether the task failed. */
async function under(endings: Endings, task: () => Promise<unknown>): Promise<{ writes: number; failed: boolean }> {
  const plan = async (next: Endings): Promise<string[]> =>
    (await fetch(`${address}/plan?${encodeURIComponent(JSON.stringify(next))}`)).json();
  await plan(endings);
  const failed = await task().then(
    () => false,
    () => true,
  );
  return { writes: (await plan([])).length, failed };
}

const SCENARIOS: Record<string, () => Promise<void>> = {
  async losses() {
    for (const [name, write] of Object.entries({ ...WRITES, ...ON_NEW_CONNECTIONS }))
      for (const loss of LOSSES)
        assert.deepEqual(await under([loss], write), { writes: 1, failed: true }, `${name}, ${loss}`);
  },

  async refusals() {
    for (const [name, write] of Object.entries(WRITES))
      for (const refusal of REFUSALS)
        assert.deepEqual(await under([refusal], write), { writes: 1, failed: false }, `${name}, ${refusal}`);
  },

  async "a refusal after a 303"() {
    const post = () => web.fetch("/303/v1/kv/a", { method: "POST", body: "1" });
    assert.equal((await under(Array(4).fill("REFUSED_STREAM"), post)).writes, 1);
    const { redirected, url } = await post();
    assert.deepEqual([redirected, url], [true, `${address}/v1/kv/a`]);
  },
};

await SCENARIOS[scenario]!();
process.exit(0);

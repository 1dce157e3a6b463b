// Bursts of calls from real processes, against an agent from `init`, with three runtimes on both sides.
// Runner: 2 cores
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test, type TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { convertV4MiniflareOptions, Miniflare } from "miniflare";
import { createClient } from "../../../src/client/index.ts";
import { Machine } from "../../features/init/machines.ts";
import { eventually, eventuallyWorks } from "../../support/eventually.ts";
import { runtimeCommand, type RuntimeName, RUNTIMES } from "../../support/process.ts";
import { bundle } from "../../system/client-runtimes/harness.ts";
import { assertUnlessBusy } from "../../support/time-bounds.ts";

const CHILD = fileURLToPath(new URL("burst-child.ts", import.meta.url));
const run = promisify(execFile);

async function secured(t: TestContext, runtime: RuntimeName) {
  const machine = await Machine.create(t, "s1", runtime);
  await machine.setUp();
  const options = { address: `http://127.0.0.1:${machine.ports.http}`, token: machine.token };
  const client = createClient(options);
  await eventuallyWorks("the agent is ready", () => client.session.create());
  return { ...options, client };
}

/** Meanwhile, a neighbour asks with `curl` whether any of their registrations is critical. */
async function burst(t: TestContext, { address, token, client }, runtimes: RuntimeName[], count: number) {
  const names = runtimes.map((runtime, at) => `${runtime}-${count}-${at}`);
  let isOver = false;
  const children = Promise.all(
    runtimes.map((runtime, at) => {
      const [program, ...flags] = runtimeCommand(runtime);
      return run(program!, [...flags, CHILD, address, token, names[at]!, `${count}`], { signal: t.signal });
    }),
  ).finally(() => (isOver = true));
  const neighbour = async () => {
    for (const name of names)
      await eventually(`${name} is ready`, async () => isOver || (await client.kv.get(`ready/${name}`)).value);
    await client.txn(names.map((name) => ({ KV: { Verb: "set", Key: `go/${name}`, Value: "true" } })));
    const curl = ["-sSf", "--noproxy", "*", "-H", `X-Consul-Token: ${token}`, `${address}/v1/agent/checks`];
    await eventually("the burst is over", async () => {
      const { stdout } = await run("curl", curl);
      assertUnlessBusy(!stdout.includes("critical"), `a heartbeat came too late\n${stdout}`);
      return isOver;
    });
  };
  await Promise.all([children, neighbour()]);
}

for (const runtime of RUNTIMES)
  test(`an agent on ${runtime} takes bursts, while locks, heartbeats and curl go on`, async (outer) => {
    const agent = await secured(outer, runtime);
    for (const each of RUNTIMES) await outer.test(`10,000 calls from ${each}`, (t) => burst(t, agent, [each], 10_000));
    const eight = [...RUNTIMES, ...RUNTIMES, ...RUNTIMES].slice(0, 8);
    await outer.test("1,000 calls from each of eight processes", (t) => burst(t, agent, eight, 1_000));
  });

test("a Worker makes 1,000 calls in one request, and one in each of 300 requests", async (t) => {
  const { address, token, client } = await secured(t, "node");
  const script = await bundle(`import { createClient } from "../../../src/client/index.ts";
    const consul = createClient(${JSON.stringify({ address, token })});
    const count = (length) => Promise.all(Array.from({ length }, () => consul.kv.increment("count")));
    export default { fetch: async ({ url }) => new Response(await count(+url.split("?")[1]).then(() => "done", String)) };`);
  const worker = new Miniflare(
    convertV4MiniflareOptions({ cf: false, modules: true, compatibilityDate: "2026-05-01", script }),
  );
  t.after(() => worker.dispose());
  const ask = async (count: number) => (await worker.dispatchFetch(`http://app/?${count}`)).text();
  assert.deepEqual(new Set(await Promise.all([1_000, ...Array(300).fill(1)].map(ask))), new Set(["done"]));
  assert.equal((await client.kv.increment("count")).value, 1_301);
});

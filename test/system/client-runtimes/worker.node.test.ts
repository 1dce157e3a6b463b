// One client across many requests in workerd, which ties timers, promises and I/O to the request that made them.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { convertV4MiniflareOptions, Miniflare, type Request as WorkerRequest } from "miniflare";
import { startTestAgent, type TestAgent } from "../../../runtimes/testing/index.ts";
import { eventually } from "../../support/eventually.ts";
import { assertInTime } from "../../support/time-bounds.ts";
import { bundle } from "./harness.ts";

let agent: TestAgent;
let worker: Miniflare;
const reads: string[] = [];
/** The agent answers when this resolves. */
let gate: Promise<void> = Promise.resolve();

before(async () => {
  agent = await startTestAgent({ fetch: () => new Response() });
  const CONSUL = async (request: WorkerRequest): Promise<Response> => {
    const { url, method } = request;
    const { pathname, searchParams } = new URL(url);
    if (pathname === "/v1/batch") reads.push(...searchParams.getAll("read").map((read) => `/v1/${read.split("?")[0]}`));
    else if (method === "GET") reads.push(pathname);
    await gate;
    return agent.fetch(url, { method, body: method === "GET" ? null : await request.text() });
  };
  const api = "export default { fetch: async (request) => new Response(`${request.url} ${await request.text()}`) }";
  const script = await bundle('export { worker as default } from "./handler-worker.ts"');
  const common = { modules: true, compatibilityDate: "2026-05-01" };
  worker = new Miniflare(
    convertV4MiniflareOptions({
      cf: false,
      workers: [
        { ...common, name: "app", script, serviceBindings: { CONSUL: CONSUL as never, API: "api" } },
        { ...common, name: "api", script: api },
      ],
    }),
  );
});
after(async () => {
  await worker.dispose();
  await agent.close();
});

const ask = async (path: string, body?: string): Promise<unknown> =>
  (await worker.dispatchFetch(`http://app${path}`, { method: "POST", body })).json();
const readsOf = (key: string): number => reads.filter((path) => path === `/v1/kv/${key}`).length;
const good = (value: unknown): unknown => ({ value, stale: false, error: null });
/** Holds the agent's answers until the returned function is called. */
function closeGate(): () => void {
  const { promise, resolve } = Promise.withResolvers<void>();
  gate = promise;
  return resolve;
}

test("in workerd, concurrent requests that follow the same key share one read from the agent", async () => {
  await agent.client.kv.put("shared", "1");
  const open = closeGate();
  const answers = Promise.all(Array.from({ length: 20 }, () => ask("/ready?key=shared")));
  await eventually("the agent is asked", () => readsOf("shared") > 0);
  await ask("/warnings");
  open();
  assert.deepEqual(await answers, Array(20).fill(good(1)));
  assert.deepEqual([await ask("/ready?key=shared"), readsOf("shared")], [good(1), 1]);
});

for (const end of ["abandon", "abort"])
  for (const later of ["", "&later"])
    for (const isBatch of [false, true]) {
      const what = `${isBatch ? "batch" : "read"} ${later ? "with" : "without"} waitUntil`;
      test(`in workerd, others do not wait for a ${what} that its request has to ${end}`, async () => {
        const own = `${end}-${later.length}-${isBatch}`;
        const key = isBatch ? `${own}-rider` : own;
        // Feeds of earlier tests fall out of use.
        await ask("/warnings?skip=200000");
        if (isBatch) for (const each of [own, key]) await ask(`/ready?key=${each}`);
        await agent.client.kv.put(key, "1");
        const before = readsOf(key);
        const open = closeGate();
        await ask(`/${end}?key=${own}${later}&skip=61000`);
        const start = performance.now();
        const waiting = Promise.all(Array.from({ length: 10 }, () => ask(`/ready?key=${key}`)));
        await ask("/warnings");
        open();
        assert.deepEqual(await waiting, Array(10).fill(good(1)));
        const tookMs = performance.now() - start;
        assertInTime("the read is taken over", tookMs, 3_000);
        // With `waitUntil` the read goes on. Without, one of the others takes over.
        assert.ok(readsOf(key) - before <= (later ? 1 : 2), `${readsOf(key) - before} reads`);
        await eventually("it is stored", async () => (await ask(`/stored?key=${key}`)) === true);
      });
    }

test("in workerd, a storage write that was dropped with its request is made again at the next refresh", async () => {
  await agent.client.kv.put("write", "1");
  await ask("/abandon-write?key=write&skip=200000");
  assert.deepEqual(await ask("/ready?key=write&skip=6000"), good(1));
  assert.equal(await ask("/stored?key=write"), true);
});

test("in workerd, lookup() refreshes through waitUntil, and reports an error at once without waitUntil", async () => {
  await agent.client.kv.put("flag", "1");
  const error = "Error: lookup() needs waitUntil to refresh here: pass it, or await ready()";
  assert.deepEqual(await ask("/lookup?key=flag"), { value: null, stale: true, error });
  assert.deepEqual(await ask("/ready?key=flag"), good(1));
  await agent.client.kv.put("flag", "2");
  assert.deepEqual(await ask("/lookup?key=flag&skip=3600000"), { value: 1, stale: true, error });
  assert.deepEqual(await ask("/warnings"), [error]);

  // The isolate has been idle for an hour, which is no trouble.
  const open = closeGate();
  assert.deepEqual(await ask("/lookup?key=flag&later"), good(1));
  open();
  await eventually("it refreshes", async () => ((await ask("/lookup?key=flag&later")) as { value: 2 }).value === 2);
  assert.equal(readsOf("flag"), 2);
});

test("in workerd, the client refuses TTL registration, but registers a URL and calls it through a binding", async () => {
  assert.match(String(await ask("/register")), /use registerUrl\(\)/);
  const id = await ask("/register-url");
  const listed = (await agent.client.catalog.service("api")).value.map(({ ServiceID }) => ServiceID);
  assert.deepEqual(listed, [id]);
  for (const path of ["/call", "/call", "/call?later&skip=6000"])
    assert.equal(await ask(path, "body"), "https://api.example.com/v2/orders body");
});

test("in workerd, fifty requests that update one key take turns, also after one was dropped in its turn", async () => {
  const open = closeGate();
  await ask("/abandon-count?key=counter");
  const counts = Promise.all(Array.from({ length: 50 }, () => ask("/count?key=counter")));
  await ask("/warnings?skip=3000");
  open();
  assert.deepEqual(new Set(await counts), new Set(Array.from({ length: 50 }, (_, at) => at + 1)));
  // Without turns, it takes several times as many.
  assert.ok(readsOf("counter") < 75, `${readsOf("counter")} reads`);
});

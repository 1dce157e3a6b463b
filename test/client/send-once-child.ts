// Runs one scenario of `send-once.ts` against a `breakingProxy`. Its arguments are the address and the scenario's name.
import assert from "node:assert/strict";
import { cliFetch } from "../../runtimes/node/cli/fetch.ts";
import { consulTransport } from "../../runtimes/node/consul-transport.ts";
import { createClient } from "../../src/client/client.ts";
import { json } from "../../src/client/index.ts";
import { MOMENTS, type Plan } from "./breaking-proxy.ts";
import { settle } from "./fake-clock.ts";
import { HANDLES, LONG, PLAIN } from "./method-cases.ts";
import type { Scenario } from "./send-once-scenarios.ts";

const [address, scenario] = process.argv.slice(2) as [string, Scenario];
const UNKNOWN = /the write may have happened/;
const LOST_REPLY: Plan = { nth: 0, moment: "after the write" };

// A command never uses the pool of `fetch`.
const send = scenario === "commands" || scenario === "a migration" ? cliFetch({}) : undefined;
const client = createClient({ address, fetch: send });
const { kv } = client;

/** Returns the writes that the task has sent, and its error. It starts with a connection in the pool. */
async function under(plan: Plan | null, task: () => Promise<unknown>): Promise<{ writes: string[]; error: string }> {
  const set = async (next: Plan | null): Promise<string[]> =>
    (await (send ?? fetch)(`${address}/plan?${encodeURIComponent(JSON.stringify(next))}`)).json();
  await set(plan);
  await settle();
  const error = await task().then(() => "", String);
  return { error, writes: await set(null) };
}

async function failsOnce(task: () => Promise<unknown>): Promise<void> {
  const { writes, error } = await under(LOST_REPLY, task);
  assert.equal(writes.length, 1);
  assert.notEqual(error, "");
}

async function call(method: string, given: unknown[]): Promise<unknown> {
  let member = Object(client);
  let path = "";
  for (const name of method.split(".")) {
    path += `${path && "."}${name}`;
    member = HANDLES.has(path) ? member[name](...HANDLES.get(path)!) : member[name];
  }
  return member(...given);
}

async function everyMethod(): Promise<void> {
  let count = 0;
  for (const [method, given] of [...PLAIN, ...LONG]) {
    // These only read, and for a long time.
    if (method === "agent.monitor" || method.startsWith("changes.")) continue;
    const run = (plan: Plan | null) => kv.put("a", "1").then(() => under(plan, () => call(method, given)));
    for (const nth of (await run(null)).writes.keys()) {
      count++;
      for (const moment of MOMENTS) {
        const { writes, error } = await run({ nth, moment });
        assert.equal(writes.length, nth + 1, `${method}, ${moment}: ${writes.join(", ")}`);
        assert.match(error, UNKNOWN, `${method}, ${moment}: ${error}`);
      }
    }
  }
  assert.ok(count > 70, `only ${count} writes`);
}

const SCENARIOS: Record<Scenario, () => Promise<void>> = {
  "every method": everyMethod,
  commands: everyMethod,

  async "updates and cas"() {
    for (const moment of MOMENTS) {
      const entry = kv.entry("n", json<number>());
      const update = () => entry.update((n) => (n ?? 0) + 1);
      for (const task of [update, () => kv.increment("n"), () => entry.set(1, { cas: 0 })]) {
        await entry.delete();
        assert.match((await under({ nth: 0, moment }, task)).error, UNKNOWN);
        assert.equal((await entry.get()).value, moment.startsWith("before") ? null : 1);
      }
    }
  },

  // A lock asks again by itself. Its writes create a session, acquire, release and destroy.
  async locks() {
    const clock = { sleep: (ms: number) => new Promise<void>((wake) => setTimeout(wake, ms > 1000 ? 600_000 : 0)) };
    for (const moment of MOMENTS)
      for (const nth of [0, 1, 2, 3]) {
        const key = `locks/${moment}/${nth}`;
        const { error } = await under({ nth, moment }, async () => {
          const lock = await createClient({ address, clock }).lock(key, { onError() {} });
          assert.equal((await kv.get(key)).value?.Session, lock.session);
          await lock.release();
        });
        const { LockIndex, Session } = (await kv.get(key)).value!;
        assert.deepEqual([error, LockIndex <= 1, !Session], ["", true, true], key);
      }
  },

  async "calls to a service"() {
    await client.catalog.register({
      Node: "b",
      Address: "127.0.0.1",
      Service: { Service: "web", Port: +new URL(address).port },
    });
    const web = client.discover("web");
    await web.ready();
    // Deno's error quotes the path.
    await failsOnce(() => web.fetch("/v1/kv/connectionrefused", { method: "POST", body: "a" }));
    for (const body of ["a", null]) {
      const { writes, error } = await under(null, () => web.fetch("/see-other", { method: "POST", body }));
      assert.deepEqual([writes, error !== ""], [["POST /see-other"], true]);
    }
    const moved = await web.fetch("/307/v1/kv/moved", { method: "PUT", idempotent: false, body: "a" });
    assert.deepEqual([await moved.json(), moved.redirected, moved.url], [true, true, `${address}/v1/kv/moved`]);
    for (const body of [null, "a", new ArrayBuffer(1), new Blob(["a"]), new URLSearchParams("a=b"), new FormData()])
      for (const request of [{ method: "POST" }, { method: "PUT", idempotent: false }])
        await failsOnce(() => web.fetch("/v1/kv/a", { ...request, body }));
  },

  async "a migration"() {
    const consul = consulTransport({ address, caFile: "" });
    const put = () => consul({ method: "PUT", target: "/v1/kv/a" }, "", new AbortController().signal);
    await put();
    await failsOnce(put);
  },

  async "redirects, and servers that want a length"() {
    for (const status of [301, 302, 307, 308, 411]) {
      const behind = createClient({ address: `${address}/${status}` }).kv;
      await behind.put("n", "1");
      await failsOnce(() => behind.increment("n"));
      assert.equal((await behind.increment("n")).value, 3);
      assert.equal(await behind.delete("n"), true);
    }
    await createClient({ address: `${address}/400` }).event.fire("a");
  },

  async "behind a redirect"() {
    const wrapper = (url: string, init: RequestInit): Promise<Response> => fetch(url, init);
    for (const own of [undefined, wrapper])
      for (const steps of ["307", "307/308", "400", "403", "406", "501"]) {
        const behind = createClient({ address: `${address}/${steps}`, fetch: own }).kv;
        if (+steps >= 400) assert.equal(await behind.delete("n"), true);
        else for (const write of [() => behind.delete("n"), () => behind.put("n", "1")]) await failsOnce(write);
      }
    await assert.rejects(createClient({ address: address + "/307".repeat(200) }).kv.put("n", "1"), /redirect/i);
  },

  async "a program's own fetch"() {
    const builtIn = fetch;
    const bodies: unknown[] = [];
    const wrapper = (url: string, init?: RequestInit): Promise<Response> => {
      if (url.endsWith("/a")) bodies.push(init?.body);
      return builtIn(url, { ...init });
    };
    Object.assign(globalThis, { fetch: wrapper });
    // As the manual says, because a `Request` loses the option for a new connection.
    const byRequest = createClient({
      address,
      fetch: (url, init) => builtIn(new Request(url, init), { keepalive: init.keepalive, client: init.client }),
    });
    for (const own of [kv, createClient({ address, fetch: wrapper }).kv, byRequest.kv]) {
      await own.put("a", "text");
      await failsOnce(() => own.increment("n"));
      await failsOnce(() => own.take("n"));
      await failsOnce(() => own.put("n", "1", { cas: 0, ttlMs: 1000 }));
      await failsOnce(() => own.put("n", "1"));
    }
    const careless = createClient({ address, fetch: (url, init) => builtIn(new Request(url, init)) });
    await failsOnce(() => careless.kv.increment("n"));
    assert.deepEqual(bodies, ["text", "text"]);
  },

  async "a connection that was closed while the program was busy"() {
    await (await fetch(`${address}/hang-up`)).text();
    await settle();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1100);
    assert.equal(await kv.put("a", "b"), true);
  },
};

await SCENARIOS[scenario]();
process.exit(0);

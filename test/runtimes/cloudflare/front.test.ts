// Tests the Worker's answers to objects that fail, and to the forms that its settings can take.
import assert from "node:assert/strict";
import { test } from "node:test";
import { hangUp } from "../../../runtimes/cloudflare/datacenter/sockets.ts";
import worker from "../../../runtimes/cloudflare/index.ts";
import type { ObjectSocket } from "../../../runtimes/cloudflare/object-state.ts";
import { type Bindings, datacentersOf, environmentOf } from "../../../runtimes/cloudflare/worker-variables.ts";

/** Sends a request to an object whose first calls fail with errors that have these properties. */
async function ask(method: string, failures: readonly object[]) {
  let stubs = 0;
  const get = () => {
    const failure = failures[stubs++];
    return {
      fetch: () =>
        failure ? Promise.reject(Object.assign(new Error("why"), failure)) : Promise.resolve(new Response("answer")),
    };
  };
  const env = { DATACENTER: { idFromName: String, get }, CORS_ORIGIN: "*" };
  const { error } = console;
  const logged: string[] = [];
  console.error = (line: string) => logged.push(line);
  try {
    const response = await worker.fetch(new Request("http://localhost/v1/kv/a", { method }), env);
    assert.equal(response.headers.get("access-control-allow-origin"), "*");
    assert.match(response.headers.get("access-control-expose-headers")!, /Retry-After/);
    assert.equal(logged.join().includes("why"), !response.ok);
    return [response.status, stubs];
  } finally {
    console.error = error;
  }
}

test("the Worker retries a failed read a few times, with a new Durable Object stub", async () => {
  assert.deepEqual(await ask("GET", [{ retryable: true }, { durableObjectReset: true }]), [200, 3]);
  assert.deepEqual(
    await ask(
      "GET",
      Array.from({ length: 9 }, () => ({ retryable: true })),
    ),
    [503, 4],
  );
});

test("the Worker never retries a write, or a call that failed from overload or a bug", async () => {
  assert.deepEqual(await ask("PUT", [{ retryable: true }]), [503, 1]);
  assert.deepEqual(await ask("GET", [{ retryable: true, overloaded: true }]), [429, 1]);
  assert.deepEqual(await ask("PUT", [{ retryable: true, overloaded: true }]), [503, 1]);
  assert.deepEqual(await ask("GET", [{}]), [503, 1]);
});

test("Worker: the error for a missing binding says what to bind", async () => {
  const response = await worker.fetch(new Request("http://localhost/v1/kv/a"), {} as Bindings);
  assert.equal(response.status, 500);
  assert.match(await response.text(), /DatacenterObject as DATACENTER/);
});

test("a Worker's settings may be JSON, as wrangler.jsonc allows", () => {
  const env = { DATACENTERS: ["eu", "us"], CONFIG: { acl: { enabled: true } } } as unknown as Bindings;
  assert.deepEqual(datacentersOf(environmentOf(env)), ["eu", "us"]);
  assert.equal(environmentOf(env).CONFIG, '{"acl":{"enabled":true}}');
});

test("a WebSocket's close reason is truncated to 123 bytes", () => {
  const reasons: string[] = [];
  const socket = { close: (_code: number, reason: string) => void reasons.push(reason) } as ObjectSocket;
  for (const reason of ["short", "😀".repeat(40)]) hangUp(socket, 1000, reason);
  assert.deepEqual(reasons, ["short", "😀".repeat(30)]);
});

test("a Cron Trigger wakes every datacenter, and fails if one does not answer", async () => {
  const woken: unknown[] = [];
  const envOf = (status: number) => ({
    DATACENTERS: "eu,us",
    PROCONSUL_TOKEN: "secret",
    DATACENTER: {
      idFromName: String,
      get: (id: unknown) => ({ fetch: async () => (woken.push(id), new Response("why", { status })) }),
    },
  });
  await worker.scheduled({}, envOf(200));
  assert.deepEqual(woken.sort(), ["eu", "us"]);
  await assert.rejects(worker.scheduled({}, envOf(503)), /: why/);
});

test("a Worker with a jurisdiction takes its objects from there, and never falls back", async () => {
  const answerIn = async (PROCONSUL_JURISDICTION: string): Promise<string> => {
    const DATACENTER = {
      idFromName: String,
      jurisdiction: (where: string) => ({
        idFromName: (name: string) => (where === "eu" ? `${name} in ${where}` : assert.fail("not for this account")),
      }),
      get: (id: unknown) => ({ fetch: async () => new Response(String(id)) }),
    };
    const env = { DATACENTER, PROCONSUL_JURISDICTION };
    return (await worker.fetch(new Request("http://localhost/v1/kv/a"), env)).text();
  };
  assert.equal(await answerIn("eu"), "dc1 in eu");
  assert.match(await answerIn("fedramp"), /did not answer/);
  assert.match(await answerIn("europe"), /must be one of eu,/);
});

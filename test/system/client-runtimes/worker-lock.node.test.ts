// workerd drops a request whose visitor has disconnected, without running its `finally`.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { test } from "node:test";
import { convertV4MiniflareOptions, Miniflare, type Request as WorkerRequest } from "miniflare";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { eventually } from "../../support/eventually.ts";
import { bundle } from "./harness.ts";

const APP = `
import { createClient } from "../../../src/client/index.ts";
import { acquireSemaphore } from "../../../src/client/admin.ts";
export default {
  async fetch(request, env, context) {
    const consul = createClient({ fetch: env.CONSUL, waitUntil: (promise) => context.waitUntil(promise) });
    const kind = new URL(request.url).pathname.slice(1);
    const lock = await (kind === "lock" ? consul.lock(kind) : acquireSemaphore(consul, kind, 1));
    try {
      await consul.kv.put("working", kind);
      while ((await consul.kv.get("working")).value) await scheduler.wait(20);
      await consul.kv.put("done-" + kind, "");
    } finally {
      await lock.release();
    }
    return new Response();
  },
};`;

test("in workerd, a holder whose visitor disconnects ends its work and releases", async (t) => {
  const agent = await startTestAgent();
  const { kv, session } = agent.client;
  const CONSUL = async (request: WorkerRequest): Promise<Response> => {
    const { url, method } = request;
    return agent.fetch(url, { method, body: method === "GET" ? null : await request.text() });
  };
  const worker = new Miniflare(
    convertV4MiniflareOptions({
      cf: false,
      modules: true,
      compatibilityDate: "2026-05-01",
      script: await bundle(APP),
      serviceBindings: { CONSUL: CONSUL as never },
      // Miniflare's own entry point would hide the disconnect.
      unsafeDirectSockets: [{ host: "127.0.0.1" }],
    }),
  );
  t.after(() => worker.dispose().then(() => agent.close()));
  const { port } = await worker.unsafeGetDirectURL();
  for (const kind of ["lock", "semaphore"]) {
    const visitor = connect(Number(port), "127.0.0.1");
    visitor.write(`GET /${kind} HTTP/1.1\r\nHost: app\r\n\r\n`);
    await eventually("it works", async () => !!(await kv.get("working")).value);
    await once(visitor.resetAndDestroy(), "close");
    await kv.delete("working");
    await eventually("its session has ended", async () => !(await session.list()).value.length);
    assert.ok((await kv.get(`done-${kind}`)).value);
  }
});

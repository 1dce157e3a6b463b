// A reply that is not an agent's is an outage, and an agent's is not, even without its headers.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { startTestAgent } from "../../runtimes/testing/index.ts";
import { holdSession } from "../../src/client/locks/held-session.ts";
import { createClient, text } from "../../src/client/index.ts";
import { isOutage } from "../../src/client/outage.ts";
import { foreignReplyTest } from "../../src/client/foreign-replies.ts";
import { eventually } from "../support/eventually.ts";
import { FakeClock, until, whilst } from "./fake-clock.ts";
import { served, FOREIGN_REPLIES } from "./foreign-reply-samples.ts";

test("replicas, storage, sessions and registrations outlast every foreign reply", async () => {
  await using agent = await startTestAgent();
  await agent.client.kv.put("flags/a", "on");
  for (const [name, foreign] of Object.entries(FOREIGN_REPLIES)) {
    const clock = new FakeClock();
    let isAway = false;
    let writes = 0;
    const renewals: boolean[] = [];
    const client = createClient({
      clock,
      storage: { get: async () => null, set: async () => void writes++ },
      async fetch(url, init) {
        if (url.includes("/renew/")) renewals.push(isAway);
        return isAway ? foreign() : agent.fetch(url, init);
      },
    });
    const options = { background: false };
    const replicas = [client.kv.follow("flags/a", text, options), client.kv.followTree("flags/", text, options)];
    const look = () => Promise.all(replicas.map((replica) => replica.ready()));
    const before = await look();
    await eventually("both are stored", () => writes === 2);
    const session = await holdSession(client.session, {}, 600_000, clock);
    const registration = await client.register({ Name: "web" }, { ...options, onError() {} });

    isAway = true;
    await clock.advance(300_000);
    await whilst(
      clock,
      1_000,
      until(() => renewals.length > 1),
    );
    assert.equal(session.lost.aborted, false, name);
    for (const [at, { value, stale }] of (await whilst(clock, 100, look())).entries())
      assert.deepEqual([value, stale], [before[at]!.value, true], name);
    assert.equal(writes, 2, name);
    await assert.rejects(registration.beat(), isOutage, name);

    isAway = false;
    await registration.beat();
    await session.end();
    await client.close();
  }
});

test("a client that has never reached an agent knows a foreign reply too", async () => {
  for (const [name, foreign] of Object.entries(FOREIGN_REPLIES)) {
    const c = createClient({ fetch: async () => foreign() });
    const calls = [c.kv.get("a"), c.kv.put("a", ""), c.txn([]), c.session.renew("s"), c.health.service("web")];
    await Promise.all(calls.map((call, at) => assert.rejects(call, isOutage, `${name}, call ${at}`)));
  }
});

test("under CORS, an empty 404 means a missing key unless the agent's index is known to show", async () => {
  let headers = {};
  const fetch = async () =>
    Object.defineProperty(new Response(null, { status: 404, headers }), "type", { value: "cors" });
  const { kv } = createClient({ fetch });
  for (headers of [{}, { "X-Consul-Index": "1" }]) assert.equal((await kv.get("a")).value, null);
  headers = {};
  await assert.rejects(kv.get("a"), { isStranger: true });
});

test("Consul's 404 for a route that it lacks is its own, and never a missing key", async () => {
  for (const body of ["", "Invalid URL path: not a recognized HTTP API endpoint"]) {
    const { transport, kv } = createClient({ fetch: async () => served(404, body) });
    for (const path of ["batch", "watch/kv/a"])
      await assert.rejects(transport.read(path), (error) => Object(error).status === 404 && !isOutage(error));
    await assert.rejects(kv.get("a"), { status: 404 });
  }
});

test("Consul's recorded answers pass without their headers", () => {
  const folder = new URL("../system/conformance/golden/", import.meta.url);
  type Step = { status: number; kind?: string; body?: unknown };
  const refused = [];
  let count = 0;
  for (const file of readdirSync(folder))
    for (const [title, step] of Object.entries<Step>(JSON.parse(readFileSync(new URL(file, folder), "utf8")))) {
      const [, method, path] = /(GET|PUT|POST|DELETE) \/v1\/([^?\s]*)/.exec(title) ?? [];
      // The client asks only for JSON.
      if (!path || !step.kind || /[?&](raw|format|pem)/.test(title)) continue;
      const body = step.kind === "json" ? JSON.stringify(step.body) : `${step.body ?? ""}`.trim();
      const response = Object.defineProperty(new Response(null, { status: step.status }), "url", {
        value: `http://127.0.0.1/v1/${path}`,
      });
      count++;
      if (foreignReplyTest()(`${method} ${path}`, response, body))
        refused.push(`${method} ${path} ${step.status} ${body.slice(0, 60)}`);
    }
  assert.ok(count > 500, `${count} answers`);
  assert.deepEqual(refused, []);
});

test("behind a proxy that removes the agent's headers, a missing key is null only while the agent answers", async () => {
  await using agent = await startTestAgent();
  let isAway = false;
  const { kv } = createClient({
    async fetch(url, init) {
      const response = await agent.fetch(url, init);
      return isAway ? served(404) : served(response.status, await response.text());
    },
  });
  assert.deepEqual([(await kv.get("a")).value, (await kv.list("a")).value], [null, []]);
  isAway = true;
  await assert.rejects(kv.get("a"), { isStranger: true });
});

test("a proxy that has lost only the route for keys does not make them null", async () => {
  await using agent = await startTestAgent();
  const { kv } = createClient({
    fetch: async (url, init) => (url.includes("/kv/") ? served(404) : agent.fetch(url, init)),
  });
  await assert.rejects(kv.get("a"), { isStranger: true });
});

test("a program that wraps the transport's send sees every request, as in 0.3.0", async () => {
  await using agent = await startTestAgent();
  const { kv, status, transport } = createClient({ fetch: agent.fetch });
  const send = transport.send.bind(transport);
  const paths: string[] = [];
  transport.send = (request) => (paths.push(request.path), send(request));
  assert.deepEqual([(await kv.get("a")).value, await kv.put("a", "1")], [null, true]);
  await status.leader();
  assert.deepEqual(paths, ["kv/a", "kv/a", "status/leader"]);
});

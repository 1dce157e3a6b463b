// Failover from instances that the catalog still lists, but that cannot be reached.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { DiscoverOptions } from "../../../src/client/index.ts";
import { resolver, router } from "../../system/traffic/cases.ts";
import { failing, never, refusal, textOf, to, v1, v2, world } from "./world.ts";

const rules = [resolver({ Failover: { v2: { ServiceSubset: "v1" } } }), to("v2")];
const post = { method: "POST", body: "a" };
const deaths = {
  "refuses connections": () => Promise.reject(refusal()),
  "gives a Worker 521": () => new Response("", { status: 521 }),
  "gives workerd an error": () => Promise.reject(new Error("Network connection lost.")),
};

for (const [death, dead] of Object.entries(deaths))
  for (const mode of ["a watch", "waitUntil", "neither"])
    test(`with ${mode}, calls fail over in an outage while the only instance ${death}, and come back`, async () => {
      await using w = await world(rules, [v1, v2]);
      const pending: Promise<unknown>[] = [];
      const options: DiscoverOptions = { background: mode === "a watch" };
      if (mode === "waitUntil") options.waitUntil = (promise) => void pending.push(promise);
      const api = w.api(options);
      assert.equal(await textOf(api.fetch("/")), "api-v2");
      await Promise.all(pending);
      w.intercept = failing("");
      w.reply = (name) => (name === "api-v2" ? dead() : new Response(name));
      w.calls.length = 0;
      for (let call = 0; call < 50; call++, w.skippedMs += 200)
        assert.equal(await textOf(api.fetch("/", call % 2 ? post : {})), "api-v1");
      const probes = w.calls.length - 50;
      assert.ok(probes >= 2 && probes <= 6, `${probes} calls to the dead instance`);
      w.reply = (name) => new Response(name);
      w.skippedMs += 10_000;
      for (const request of [{}, post]) assert.equal(await textOf(api.fetch("/", request)), "api-v2");
    });

test("a request fails over only if it cannot arrive twice, whatever its route retries", async () => {
  await using w = await world([...rules, router([{ Destination: { RetryOnStatusCodes: [429] } }])], [v1, v2]);
  const stream = () => ({ method: "PUT", body: new ReadableStream() });
  const rows = [
    [deaths["refuses connections"], () => post, true],
    [deaths["refuses connections"], stream, false],
    [deaths["refuses connections"], () => ({ retries: 0 }), false],
    [deaths["gives a Worker 521"], () => post, false],
    [deaths["gives workerd an error"], () => post, false],
  ] as const;
  for (const [dead, request, isResent] of rows) {
    const api = w.api({ background: false });
    w.reply = (name) => (name === "api-v2" ? dead() : new Response(name));
    w.calls.length = 0;
    for (const _ of [1, 2]) await api.fetch("/", request()).catch(() => {});
    assert.deepEqual(w.calls, isResent ? ["api-v2", "api-v1", "api-v1"] : ["api-v2", "api-v1"]);
  }
});

test("an instance that answers with errors starts no failover", async () => {
  await using w = await world(rules, [v1, v2]);
  const api = w.api({ background: false });
  w.reply = () => new Response("", { status: 500 });
  for (let call = 0; call < 10; call++) await api.fetch("/");
  assert.deepEqual([...new Set(w.calls)], ["api-v2"]);
});

test("a silent agent does not hold up a failover for long", async () => {
  await using w = await world(rules, [v1, v2]);
  const api = w.api({ background: false, timeoutMs: 600_000 });
  await api.fetch("/");
  w.intercept = never;
  w.reply = (name) => (name === "api-v2" ? Promise.reject(refusal()) : new Response(name));
  assert.equal(await textOf(api.fetch("/")), "api-v1");
});

test("a call follows new rules when the old ones lead to instances that are gone", async () => {
  await using w = await world([resolver(), to("v1")], [v1, v2]);
  const api = w.api({ background: false });
  await api.fetch("/");
  await w.write(to("v2"));
  w.skippedMs += 2_000;
  w.reply = (name) => (name === "api-v1" ? Promise.reject(refusal()) : new Response(name));
  assert.equal(await textOf(api.fetch("/", post)), "api-v2");
});

test("keeping a failover target in memory costs no request beside the batch", async () => {
  await using w = await world(rules, [v1, v2]);
  const pending: Promise<unknown>[] = [];
  const api = w.api({ background: false, waitUntil: (promise) => void pending.push(promise) });
  for (let second = 0; second < 120; second++, w.skippedMs += 1_000) {
    await api.fetch("/");
    await Promise.all(pending);
  }
  assert.deepEqual([...new Set(w.reads.slice(3))], ["batch"]);
  assert.ok(w.reads.length <= 3 + 24, `${w.reads.length} requests`);
});

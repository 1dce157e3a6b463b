// What the balancer learns from calls that their own signal ends.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent } from "../../runtimes/testing/index.ts";
import { createClient } from "../../src/client/index.ts";
import { createClient as createRoutingClient } from "../../src/client/routing/index.ts";
import { FakeClock } from "./fake-clock.ts";

const TIMEOUT = new DOMException("too late", "TimeoutError");
const CLIENTS = [
  ["the plain client", createClient, ""],
  ["the routing client", createRoutingClient, ""],
  ["round robin", createRoutingClient, "round_robin"],
] as const;

/** Two instances. Time passes only while one of them works. */
async function world(create: typeof createClient, Policy: string) {
  const agent = await startTestAgent();
  for (const ID of ["a", "b"])
    await agent.client.catalog.register({ Node: ID, Address: ID, Service: { ID, Service: "web", Port: 80 } });
  const resolver = { Kind: "service-resolver", Name: "web", LoadBalancer: { Policy } };
  if (Policy) await agent.client.transport.write("PUT", "config", {}, {}, resolver);
  let nowMs = 0;
  let answer: (host: string) => Promise<Response>;
  const client = create({ fetch: agent.fetch, clock: { now: () => nowMs, random: new FakeClock().random } });
  const web = client.discover("web", {
    background: false,
    freshMs: Infinity,
    fetch: (url) => answer(new URL(url).hostname),
  });
  return {
    web,
    /** Makes 40 calls that abort after `limitMs`, and returns how many have failed. */
    async calls(needsMs: Record<string, number>, limitMs: number, reason?: unknown) {
      let failures = 0;
      for (let call = 0; call < 40; call++) {
        const stop = new AbortController();
        answer = async (host) => {
          nowMs += Math.min(needsMs[host], limitMs);
          if (needsMs[host] > limitMs) stop.abort(reason);
          return new Response();
        };
        await web.fetch("/", { signal: stop.signal }).catch((error) => {
          assert.equal(error, stop.signal.reason);
          failures++;
        });
      }
      return failures;
    },
    [Symbol.asyncDispose]: () => client.close().then(() => agent.close()),
  };
}

for (const [name, create, policy] of CLIENTS) {
  for (const reason of [TIMEOUT, undefined])
    test(`${name} avoids an instance that hangs until ${reason ? "a signal's timeout" : "a timer's abort"}`, async () => {
      for (const wasFastest of [false, true]) {
        await using it = await world(create, policy);
        if (wasFastest) await it.calls({ a: 1, b: 20 }, Infinity);
        const failures = await it.calls({ a: Infinity, b: 20 }, 1_500, reason);
        assert.ok(failures >= 1 && failures <= 3, `${failures} calls failed`);
      }
    });

  test(`${name} ejects no instance because visitors cancel early`, async () => {
    for (const [usualMs, needsMs, leavesMs] of [
      [300, 300, 100],
      [3_000, 3_000, 2_000],
      [2, 300, 20],
    ]) {
      await using it = await world(create, policy);
      await it.calls({ a: usualMs, b: usualMs }, Infinity);
      assert.equal(await it.calls({ a: needsMs, b: needsMs }, leavesMs), 40);
      assert.deepEqual(it.web.ejected, []);
    }
  });
}

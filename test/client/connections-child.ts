// Runs one scenario of `connections.node.test.ts`. Its arguments are the address and the scenario's name.
import assert from "node:assert/strict";
import { acquireSemaphore, createClient } from "../../src/client/admin.ts";
import { inLane } from "../../src/client/budget/budget.ts";
import { systemClock } from "../../src/client/clock.ts";
import { eventually, pace } from "../support/eventually.ts";
import { settle } from "./fake-clock.ts";

const [address, scenario] = process.argv.slice(2);
const client = createClient({ address });
const { kv, session, transport } = client;

const connectionOf = async (method: "GET" | "DELETE") =>
  (await transport.ask({ method, path: "kv/a", outcomes: [404] })).response.headers.get("X-Connection");
const untilReused = (method: "GET" | "DELETE") =>
  eventually("connections are reused", async () => {
    const used = new Set();
    for (let left = 12; left; left--) used.add(await connectionOf(method));
    return used.size < 12;
  });

if (scenario === "empty writes") {
  for (const key of ["a", "v1/session/renew/a"]) {
    await kv.put(key, "");
    assert.equal((await kv.get(key)).value?.Value.length, 0);
    assert.equal(await kv.delete(key), true);
  }
  const id = await session.create({ TTL: "60s" });
  assert.ok(await session.renew(id));
  await session.destroy(id);
  const options = { onError: assert.ifError };
  await (await client.lock("lock", options)).release();
  await (await acquireSemaphore(client, "slots", 1, options)).release();
  await client.agent.registerService({ Name: "web", Check: { TTL: "60s" } });
  await transport.write("PUT", "agent/check/pass/service:web");
  await client.agent.deregisterService("web");
  await untilReused("DELETE");
}

if (scenario === "freezes") {
  let frozenMs = 0;
  systemClock.wall = () => Date.now() + frozenMs;
  const burst = () => Promise.all(Array.from({ length: 8 }, () => kv.get("a")));
  await burst();
  for (const value of ["1", "2"]) {
    await kv.get("forget");
    await settle();
    frozenMs += 6_000;
    // Node's own timers must become due, without running.
    if (navigator.userAgent.startsWith("Node")) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5_000);
    await kv.get("a");
    assert.equal(await kv.put("a", value), true);
    await untilReused("GET");
    await burst();
  }
}

if (scenario === "renewals") {
  const path = `session/renew/${await session.create({ TTL: "60s" })}`;
  const options = inLane("renewals", {});
  const renew = async () =>
    (await transport.ask({ method: "PUT", path, options })).response.headers.get("X-Connection");
  const other = await connectionOf("GET");
  const own = await renew();
  // The idle time is what is tested, and the runtime counts it.
  await pace(5_000);
  assert.notEqual(await connectionOf("GET"), other);
  assert.equal(await renew(), own);
  await transport.ask({ method: "GET", path: "kv/forget", options, outcomes: [404] });
  await settle();
  systemClock.wall = () => Date.now() + 6_000;
  assert.notEqual(await renew(), own);
}

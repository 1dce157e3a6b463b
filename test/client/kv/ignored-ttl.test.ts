// A TTL under another store's name.
import assert from "node:assert/strict";
import { test } from "node:test";
import driverOf from "../../../runtimes/adapters/unstorage-driver.ts";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { text } from "../../../src/client/index.ts";

test("a write whose TTL would be ignored is refused", async () => {
  await using agent = await startTestAgent();
  const { client } = agent;
  const { kv } = client;
  const driver = driverOf({ base: "shop", client });
  const foreign = ["TTL", "expirationTtl", "expiration", "expiresIn", "EX", "px", "EXAT", "maxAge"];
  const given = (own: string) => [...[own, ...foreign].map((name) => ({ [name]: 60 })), { ex: 0 }, { ex: "" }];
  for (const options of [...given("ttl"), 60, "EX"] as never[])
    for (const write of [
      () => kv.put("a", "1", options),
      () => kv.entry("a", text).set("1", options),
      () => kv.entry("a", text).update(() => assert.fail("the function was called"), options),
      () => kv.increment("a", options),
    ])
      await assert.rejects(write, { status: 0, message: /use ttlMs, in milliseconds/ }, `${write}`);
  for (const options of [...given("ttlMs"), { ttl: 0, EX: 60 }] as never[])
    for (const write of [
      () => driver.setItem("a", "1", options),
      () => driver.setItems([{ key: "a", value: "1", options }]),
      () => driver.setItems([{ key: "a", value: "1" }], options),
      async () => driverOf({ base: "shop", client, ...(options as object) }),
    ])
      await assert.rejects(write, { status: 0, message: /use ttl, in seconds/ }, `${write}`);
  assert.deepEqual((await kv.keys("")).value, []);
});

test("such a name is accepted without a value, beside a TTL that works, and for a lock", async () => {
  await using agent = await startTestAgent();
  const { kv, session } = agent.client;
  assert.ok(await kv.put("a", "1", { ttl: undefined, ex: null } as never));
  await kv.put("b", "1", { px: 60, ttlMs: 60_000 } as never);
  const items = [{ key: "c", value: "1", options: { ttl: undefined } }];
  await driverOf({ base: "shop", client: agent.client }).setItems(items, { ttl: 60 });
  for (const key of ["b", "shop/c"]) assert.ok((await kv.get(key)).value?.ExpiresAt, key);
  assert.ok(await kv.put("lock", "", { acquire: await session.create({}), ttl: 60 } as never));
});

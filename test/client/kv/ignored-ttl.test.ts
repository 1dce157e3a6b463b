// A TTL under another store's name.
// Runner: own process
import assert from "node:assert/strict";
import { test } from "node:test";
import driverOf from "../../../runtimes/adapters/unstorage-driver.ts";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { text } from "../../../src/client/index.ts";

test("an ignored TTL gives one warning for each name, and the write goes on", async (t) => {
  await using agent = await startTestAgent();
  const { client } = agent;
  const { warn } = console;
  const warnings: string[] = [];
  console.warn = (line) => warnings.push(/option (\w+) .* use (\w+)/.exec(line)!.slice(1).join());
  t.after(() => void (console.warn = warn));
  for (let round = 0; round < 2; round++) {
    assert.ok(await client.kv.put("a", "1", { ttl: 60 } as never));
    await client.kv.entry("a", text).update(() => "2", { expirationTtl: 60 } as never);
    await client.kv.increment("a", { ex: 60 } as never);
    await client.kv.put("a", "1", { px: 60, ttlMs: 60_000 } as never);
    await driverOf({ base: "shop", client }).setItem("a", "1", { ttlMs: 60 } as never);
  }
  assert.deepEqual(warnings, ["ttl,ttlMs", "expirationTtl,ttlMs", "ex,ttlMs", "ttlMs,ttl"]);
});

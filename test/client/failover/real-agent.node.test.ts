// The client and a real agent agree on the strict form.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { createClient } from "../../../src/client/index.ts";

for (const skewMs of [0, 3_600_000, -3_600_000])
  test(`each write survives a lost reply, with a clock that is off by ${skewMs} ms`, async () => {
    await using agent = await startTestAgent();
    let lost = 0;
    const { kv, session, catalog } = createClient({
      addresses: ["localhost:1", "localhost:2"],
      clock: { wall: () => Date.now() + skewMs },
      async fetch(url, init) {
        const response = await agent.fetch(url, init);
        if (init.method === "GET" || response.status === 412 || response.headers.has("Idempotent-Replayed"))
          return response;
        lost++;
        throw new TypeError("read ECONNRESET");
      },
    });
    assert.ok(await kv.put("count", "1", { cas: 0 }));
    assert.equal((await kv.increment("count")).value, 2);
    assert.ok(await kv.take("count"));
    assert.equal(await kv.take("count"), null);
    const id = await session.create({ NodeChecks: [] });
    assert.equal((await session.list()).value.length, 1);
    assert.ok(await kv.put("lock", "", { acquire: id }));
    assert.ok(await kv.put("lock", "", { release: id }));
    assert.ok(await kv.delete("lock"));
    assert.ok(await session.destroy(id));
    await catalog.register({ Node: "n", Address: "127.0.0.1" });
    await catalog.deregister({ Node: "n" });
    assert.ok(lost >= 11);
  });

// Compact streams over real connections, on each runtime.
import assert from "node:assert/strict";
import { test } from "node:test";
import { compactPath, CompactReader, keyNames } from "../../http/compact-reader.ts";
import { RUNTIMES, startAgent } from "../../support/process.ts";

for (const runtime of RUNTIMES)
  test(`an agent on ${runtime} serves a long compact stream, refuses a longer one, and forgets closed ones`, async (t) => {
    const agent = await startAgent({ runtime });
    t.after(() => agent.kill());
    const stem = "x".repeat(115);
    const stream = new CompactReader(await fetch(agent.base + compactPath(keyNames(256, stem))));
    assert.equal((await stream.take(256)).filter(({ Event }) => Event === "state").length, 256);
    await agent.send("PUT", `/v1/kv/${stem}255`, "new");
    assert.deepEqual(await stream.news(1), [`change kv/${stem}255 new`]);
    await stream.close();
    const { status } = await agent.send("GET", compactPath(keyNames(256, stem.repeat(3))));
    assert.ok(status === 414 || status === 431, String(status));
    // One address may have 12 such streams.
    const services = keyNames(256).map((name) => name.replace("kv/", "health/service/"));
    for (let round = 0; round < 16; round++) {
      const again = new CompactReader(await fetch(agent.base + compactPath(services)));
      await again.take(round % 2);
      await again.close();
    }
  });

// What a restart restores of a TTL check.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent } from "../../support/agent.ts";

for (const [afterMs, status] of [
  [5_000, "passing"],
  [20_000, "critical"],
] as const)
  test(`a check is ${status} after a restart ${afterMs / 1000} s into its TTL of 15 s, even if the clock is set back`, async (t) => {
    const config = { dataDir: "data" };
    const first = await startTestAgent({ config });
    const startMs = first.platform.wall() - 3_600_000;
    await first.fetch("PUT", "/v1/agent/service/register", { Name: "web", Check: { TTL: "15s" } });
    await first.fetch("PUT", "/v1/agent/check/pass/service:web");
    await first.advance(afterMs);
    await first.stop();
    const { log, blobs } = first.platform;
    const second = await startTestAgent({ config, log, blobs, startMs });
    t.after(() => second.stop());
    assert.equal((await second.fetch("GET", "/v1/agent/checks")).json()["service:web"].Status, status);
  });

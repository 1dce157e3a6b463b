// What a restart restores of a TTL check.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ENDED_CHECK } from "../../../src/types/heartbeat-check.ts";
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

for (const [whose, Name, Notes, output] of [
  ["a running program", "web", "Heartbeats from :80 0123abcd", ""],
  ["a program that has ended", ENDED_CHECK, "Heartbeats from :80 0123abcd", "said"],
  ["anything but run", "web", "", "said"],
] as const)
  test(`the check of ${whose} keeps its status after a restart, with the output "${output}"`, async (t) => {
    const config = { dataDir: "data" };
    const first = await startTestAgent({ config });
    const startMs = first.platform.wall();
    await first.fetch("PUT", "/v1/agent/service/register", { Name: "web", Check: { TTL: "15s", Name, Notes } });
    await first.fetch("PUT", "/v1/agent/check/warn/service:web?note=said");
    await first.stop();
    const { log, blobs } = first.platform;
    const second = await startTestAgent({ config, log, blobs, startMs });
    t.after(() => second.stop());
    const { Status, Output } = (await second.fetch("GET", "/v1/agent/checks")).json()["service:web"];
    assert.deepEqual([Status, Output], ["warning", output]);
  });

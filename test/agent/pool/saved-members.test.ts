import assert from "node:assert/strict";
import { test } from "node:test";
import { SavedMembers } from "../../../src/agent/pool/saved-members.ts";
import { Logs } from "../../../src/agent/telemetry/logger.ts";
import { MemoryBlobs } from "../../../src/host/memory-store.ts";
import { Timers } from "../../../src/host/timers.ts";

/** The time from some changes to the write, once `count` members are saved. */
async function waitMs(count: number, ...changes: ("event" | "member")[]): Promise<number> {
  let dueMs = 0;
  const wakeAt = (at: number | null): void => void (dueMs = at ?? 0);
  const platform = { now: () => 0, wall: () => 0, report: () => {}, wakeAt };
  const members = Array.from({ length: count }, (_, at) => ({
    name: `n${at}`,
    address: "10.0.0.1:8301",
    isAlive: true,
  }));
  const saved = new SavedMembers({
    blobs: new MemoryBlobs(),
    name: "members",
    timers: new Timers(platform),
    log: new Logs(platform).logger("agent"),
    memory: () => ({ members, memberTime: 1, eventTime: 1, hasLeft: false }),
  });
  await saved.flush();
  for (const change of changes) saved.touch(change === "event");
  return dueMs;
}

test("the member list is saved less often in a large pool than in a small pool", async () => {
  assert.equal(await waitMs(30, "member"), 1000);
  assert.equal(Math.round((await waitMs(1000, "member")) / 1000), 26);
});

test("the clock of events is saved soon, whatever else changes", async () => {
  assert.equal(await waitMs(500, "event"), 1000);
  assert.equal(await waitMs(500, "member", "event", "member"), 1000);
  assert.equal(Math.round((await waitMs(5000, "event")) / 1000), 4);
});

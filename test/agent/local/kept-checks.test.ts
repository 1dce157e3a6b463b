// The stored state of checks, as this version and the released ones leave it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createTables } from "../../../runtimes/cloudflare/storage/schema.ts";
import { SqlTables } from "../../../runtimes/cloudflare/storage/tables.ts";
import { CheckRunner } from "../../../src/agent/local/check-runner.ts";
import { LocalState } from "../../../src/agent/local/local-state.ts";
import { StoredTimes } from "../../../src/host/stored-times.ts";
import { Random } from "../../../src/util/random.ts";
import { FakeStorage } from "../../runtimes/cloudflare/fake-storage.ts";
import { check, recordingLogger, VirtualTime } from "./local-fixture.ts";

/** Starts a runner at `wallMs`, with a TTL check that is registered as passing. */
function wake(storage: FakeStorage, wallMs: number, ids = ["app"]) {
  createTables(storage.sql);
  const time = new VirtualTime();
  const platform = { now: () => time.now(), wall: () => wallMs + time.now(), tables: new SqlTables(storage), fetch };
  const local = new LocalState({ nodeName: "n1" });
  for (const ID of ids) local.addCheck(check({ ID, Name: ID, TTL: "30s", Status: "passing" }), "", "local");
  const means = { local, platform, timers: time.timers, random: new Random(1), logger: recordingLogger().logger };
  const runner = new CheckRunner({ ...means, updateIntervalMs: 300_000, failed: assert.ifError });
  return { runner, time, platform, status: () => local.requireCheck("app").check.Status };
}

test("a deadline that a released version stored wins over an older row, and is taken over once", async () => {
  const storage = new FakeStorage();
  StoredTimes.of(wake(storage, 0).platform, "check-due")!.set("app", 120_500);
  wake(storage, 100_000);
  const written = storage.written;
  const { time, status } = wake(storage, 120_000);
  await time.advance(499);
  assert.deepEqual([status(), storage.written], ["passing", written]);
  await time.advance(1);
  assert.equal(status(), "critical");
});

test("a check that left the configuration does not bring its state back", async () => {
  const storage = new FakeStorage();
  wake(storage, 0).runner.updateTtl("app", "warning", "old");
  assert.equal(wake(storage, 1000).status(), "warning");
  wake(storage, 2000, []);
  assert.equal(wake(storage, 3000).status(), "passing");
});

// A checker's tasks with its scheduler, on a virtual clock: bursts, thresholds across sleeps, late and repeated alarms,
// concurrency, and the rows that it writes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { checkerScheduler, TaskTable } from "../../../runtimes/cloudflare/checker/task-table.ts";
import { createCheckerTables } from "../../../runtimes/cloudflare/storage/schema.ts";
import { boundedSpec } from "../../../src/check/defaults-and-limits.ts";
import type { CheckEffect, CheckInput, CheckScheduler } from "../../../src/check/scheduler.ts";
import type { CheckSpec } from "../../../src/check/spec.ts";
import type { CheckStatus } from "../../../src/types/records.ts";
import { noTiming } from "../../support/check-timing.ts";
import { FakeStorage } from "./fake-storage.ts";

const spec = (intervalMs: number, more: Partial<CheckSpec> = {}): CheckSpec =>
  boundedSpec({ ...noTiming, intervalMs, kind: "tcp", address: "a:1", useTls: false, ...more } as CheckSpec, 0).spec;

/** A checker that can be put to sleep. Only its storage survives that. */
class World {
  readonly storage = new FakeStorage();
  readonly sql = this.storage.sql;
  tasks: TaskTable;
  scheduler: CheckScheduler = checkerScheduler({ offsetMs: -300, alarmAt: null });
  now = 1_000_300;
  /** Null leaves the run unfinished. */
  answer: (id: string) => CheckStatus | null = () => "passing";
  isSlow = false;
  readonly ran: string[] = [];
  readonly told: string[] = [];

  constructor() {
    createCheckerTables(this.sql);
    this.tasks = new TaskTable(this.sql);
  }

  /** How many rows have been written. */
  get writes(): number {
    return this.storage.written;
  }

  get ages() {
    return this.tasks.ages(this.now, this.scheduler);
  }

  set(id: string, given: CheckSpec, revision = 1): CheckEffect[] {
    return this.feed(...this.tasks.set({ id, revision, spec: given }));
  }

  /** Wakes `lateMs` after the deadline, and completes the checks that start. */
  ring(lateMs = 0): CheckEffect[] {
    const { deadline } = this.scheduler;
    assert.ok(deadline !== null);
    this.now = Math.max(this.now, deadline + lateMs);
    return this.feed({ type: "timeout" });
  }

  sleep(unfinished: string[] = [], alarmAt = this.scheduler.deadline): void {
    this.scheduler = checkerScheduler({ offsetMs: -300, alarmAt });
    this.tasks = new TaskTable(this.sql);
    this.feed(...this.tasks.restore(unfinished));
  }

  /** Each output differs from the last, like a body with a timestamp. */
  finish({ id, run }: { id: string; run: number }, status: CheckStatus): CheckEffect[] {
    const output = `${status} at ${(this.now += 1)}`;
    this.tasks.ran(id, this.now, output);
    return this.feed({ type: "result", id, run, status, output, bypass: false, isSlow: this.isSlow });
  }

  /** Carries out the effects of the inputs, and returns those that start or stop a run. */
  feed(...inputs: CheckInput[]): CheckEffect[] {
    const effects = inputs.flatMap((input) => this.scheduler.step(this.now, input));
    for (const effect of effects) {
      if (effect.type === "keep" && this.tasks.keep(effect.id, effect.kept))
        this.told.push(`${effect.id} ${effect.kept.status}`);
      if (effect.type !== "run") continue;
      this.ran.push(effect.id);
      const status = this.answer(effect.id);
      if (status !== null) this.finish(effect, status);
    }
    return effects.filter(({ type }) => type === "run" || type === "cancel");
  }
}

test("a checker runs a new check immediately, then batches it with checks that have aligned intervals", () => {
  const world = new World();
  world.set("a", spec(10_000));
  world.ring();
  world.now += 3000;
  world.set("b", spec(10_000));
  world.set("c", spec(30_000));
  world.ring();
  assert.deepEqual(world.ran, ["a", "b", "c"]);
  const times: string[] = [];
  for (let round = 0; round < 4; round++) {
    world.ran.length = 0;
    world.ring();
    times.push(`${Math.round((world.now - 1_000_300) / 1000)} ${world.ran.join("")}`);
  }
  assert.deepEqual(times, ["10 ab", "20 abc", "30 ab", "40 ab"]);
});

test("checker: a slow check is not started twice, and skips the rounds that it missed", () => {
  const world = new World();
  world.answer = () => null;
  world.set("a", spec(1000));
  const [started] = world.ring();
  assert.ok(started?.type === "run");
  assert.deepEqual(world.ring(3000), []);
  world.finish(started, "passing");
  assert.equal(world.scheduler.deadline, 1_005_300);
});

test("a checker keeps consecutive-result counts across hibernation, and writes nothing while results are unchanged", () => {
  const world = new World();
  world.set("a", spec(10_000, { failuresBeforeCritical: 3, successBeforePassing: 2 }));
  world.ring();
  assert.deepEqual(world.told, ["a passing"]);
  const before = world.writes;
  for (let round = 0; round < 20; round++) {
    world.sleep();
    world.ring();
  }
  assert.equal(world.writes - before, 0);
  world.answer = () => "critical";
  for (let round = 0; round < 2; round++) {
    world.sleep();
    world.ring();
  }
  assert.deepEqual(world.told, ["a passing"]);
  world.sleep();
  world.ring();
  assert.deepEqual(world.told, ["a passing", "a critical"]);
  const critical = world.writes;
  world.sleep();
  world.ring();
  assert.equal(world.writes, critical);
  world.answer = () => "passing";
  world.ring();
  world.sleep();
  assert.equal(world.told.length, 2);
  world.ring();
  assert.deepEqual(world.told, ["a passing", "a critical", "a passing"]);
});

test("checker: a late alarm runs each due check once, and a repeated alarm runs nothing", () => {
  const world = new World();
  world.set("a", spec(10_000));
  world.ring();
  world.sleep();
  world.ring(65_000);
  assert.equal(world.ran.length, 2);
  const { deadline } = world.scheduler;
  assert.ok(deadline !== null && deadline > world.now && deadline <= world.now + 10_000);
  world.sleep();
  world.feed({ type: "timeout" });
  assert.equal(world.ran.length, 2);
});

test("a checker still knows the age of a check's last result after hibernation", () => {
  const world = new World();
  world.set("a", spec(10_000));
  assert.deepEqual(world.ages, [{ id: "a", revision: 1, agoMs: null }]);
  world.ring();
  world.sleep();
  const [young] = world.ages;
  assert.ok(young !== undefined && young.agoMs !== null && young.agoMs <= 10_000);
  world.now += 3_600_000;
  const [old] = world.ages;
  assert.ok(old !== undefined && old.agoMs !== null && old.agoMs >= 3_600_000);
});

test("checker: a probe's result is dropped if its check was changed or removed meanwhile", () => {
  const world = new World();
  world.answer = () => null;
  world.set("a", spec(10_000), 5);
  const [run] = world.ring();
  assert.ok(run?.type === "run");
  assert.deepEqual(world.set("a", spec(20_000), 4), []);
  assert.equal(world.tasks.revisionOf("a"), 5);
  assert.deepEqual(world.set("a", spec(20_000), 6), [{ type: "cancel", id: "a", run: run.run }]);
  assert.deepEqual(world.finish(run, "critical"), []);
  assert.deepEqual([world.told, world.tasks.unreported()], [[], []]);
  assert.ok(world.scheduler.deadline! <= world.now);
  world.ring();
  assert.deepEqual(world.tasks.remove("a", 5), []);
  assert.equal(world.feed(...world.tasks.remove("a", 6))[0]?.type, "cancel");
  assert.equal(world.scheduler.deadline, null);
});

test("checker: a new revision reports its first result, even with the same spec and status", () => {
  const world = new World();
  for (const revision of [1, 2]) {
    world.set("a", spec(10_000), revision);
    world.ring();
  }
  assert.deepEqual([world.told, world.writes], [["a passing", "a passing"], 4]);
});

test("checker: a report stays unconfirmed if the status has changed while it was on its way", () => {
  const world = new World();
  world.set("a", spec(10_000));
  world.ring();
  const [first] = world.tasks.unreported();
  world.answer = () => "critical";
  world.ring();
  world.tasks.reported(first!);
  const [second] = world.tasks.unreported();
  assert.deepEqual(second, { id: "a", revision: 1, status: "critical", output: `critical at ${world.now}` });
  world.tasks.reported(second!);
  assert.deepEqual(world.tasks.unreported(), []);
});

test("checker: runs that a sleep has cut off come first, and a repeated alarm counts no failure twice", () => {
  const world = new World();
  for (const id of "abc") world.set(id, spec(10_000, { failuresBeforeCritical: 2 }));
  world.ring();
  world.sleep(["c", "removed", "b"]);
  world.ring();
  assert.equal(world.ran.join(""), "abccb");
  const alarmAt = world.scheduler.deadline;
  world.answer = () => "critical";
  world.ring();
  world.sleep([], alarmAt);
  assert.deepEqual(world.ring(), []);
});

test("checker: rows keep the form of 0.8.0, and older ones without a time are read", () => {
  const world = new World();
  const given = JSON.stringify(spec(10_000, { failuresBeforeCritical: 2, successBeforePassing: 2 }));
  const old = '{"successes":0,"failures":2,"status":"critical","output":"refused"}';
  const kept = () => [...world.sql.exec("SELECT kept, told FROM task").raw()];
  world.sql.exec("INSERT INTO task (id, revision, spec, kept, told) VALUES ('a', 1, ?, ?, 1)", given, old);
  world.sleep([], world.now + 10_000);
  world.answer = () => "critical";
  world.ring();
  assert.deepEqual([world.ran, world.writes, kept()], [["a"], 1, [[old, 1]]]);
  world.isSlow = true;
  world.ring();
  assert.deepEqual(kept(), [[`${old.slice(0, -1)},"isSlow":true,"ranAt":1020301}`, 1]]);
  world.sleep();
  world.isSlow = false;
  world.answer = () => "passing";
  assert.partialDeepStrictEqual(world.ring(), [{ type: "run", isSlow: true }]);
  world.ring();
  const row =
    '{"successes":2,"failures":0,"status":"passing","output":"passing at 1040301","isSlow":false,"ranAt":1040301}';
  assert.deepEqual(kept(), [[row, 0]]);
});

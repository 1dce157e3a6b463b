// A checker's rounds on a virtual clock: bursts, thresholds across sleeps, late and repeated alarms, and concurrency.
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  CheckRounds,
  type CheckerMemory,
  type RoundsEffect,
  type RoundsInput,
} from "../../src/check/checker-rounds.ts";
import { boundedSpec } from "../../src/check/defaults-and-limits.ts";
import type { CheckSpec } from "../../src/check/spec.ts";
import type { CheckStatus } from "../../src/types/records.ts";
import { noTiming } from "../support/check-timing.ts";

const spec = (intervalMs: number, more: Partial<CheckSpec> = {}): CheckSpec =>
  boundedSpec({ ...noTiming, intervalMs, kind: "tcp", address: "a:1", useTls: false, ...more } as CheckSpec, 0).spec;
const task = (id: string, given: CheckSpec, revision = 1): RoundsInput & { type: "set" } => ({
  type: "set",
  task: { id, revision, spec: given },
});

/** A checker that can be put to sleep. `kept` survives the sleep. */
class World {
  rounds: CheckRounds;
  now = 1_000_300;
  answer: (id: string) => CheckStatus = () => "passing";
  readonly ran: string[] = [];
  readonly told: string[] = [];
  readonly kept = new Map<string, CheckerMemory>();
  readonly specs = new Map<string, CheckSpec>();
  writes = 0;

  constructor() {
    this.rounds = new CheckRounds({ offsetMs: -300, alarmAt: null });
  }

  set(id: string, given: CheckSpec): void {
    this.specs.set(id, given);
    this.#take(this.rounds.step(this.now, task(id, given)));
  }

  /** Wakes `lateMs` after the deadline, and completes the checks that start. */
  ring(lateMs = 0): void {
    const { deadline } = this.rounds;
    assert.ok(deadline !== null);
    this.now = Math.max(this.now, deadline + lateMs);
    this.#take(this.rounds.step(this.now, { type: "timeout" }));
  }

  sleep(): void {
    this.rounds = new CheckRounds({ offsetMs: -300, alarmAt: this.rounds.deadline });
    for (const [id, given] of this.specs)
      this.#take(this.rounds.step(this.now, { ...task(id, given), kept: this.kept.get(id) ?? null }));
  }

  #take(effects: RoundsEffect[]): void {
    const queue = [...effects];
    for (let effect = queue.shift(); effect !== undefined; effect = queue.shift()) {
      if (effect.type === "keep") {
        this.writes += 1;
        this.kept.set(effect.id, effect.kept);
        if (effect.isNews) this.told.push(`${effect.id} ${effect.kept.status}`);
      }
      if (effect.type !== "run") continue;
      const { id, run } = effect;
      this.ran.push(id);
      const status = this.answer(id);
      this.now += 1;
      queue.push(...this.rounds.step(this.now, { type: "result", id, run, status, output: status, bypass: false }));
    }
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
  const rounds = new CheckRounds({ offsetMs: 0, alarmAt: null });
  rounds.step(1000, task("a", spec(1000)));
  const [started] = rounds.step(1000, { type: "timeout" });
  assert.ok(started?.type === "run");
  assert.deepEqual(rounds.step(5000, { type: "timeout" }), []);
  rounds.step(5000, { type: "result", id: "a", run: started.run, status: "passing", output: "", bypass: false });
  assert.equal(rounds.deadline, 6000);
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
  const { deadline } = world.rounds;
  assert.ok(deadline !== null && deadline > world.now && deadline <= world.now + 10_000);
  world.sleep();
  world.rounds.step(world.now, { type: "timeout" });
  assert.equal(world.ran.length, 2);
});

test("a checker still knows the age of a check's last result after hibernation", () => {
  const world = new World();
  world.set("a", spec(10_000));
  assert.deepEqual([...world.rounds.ages(world.now)], [{ id: "a", revision: 1, agoMs: null }]);
  world.ring();
  world.sleep();
  const [young] = world.rounds.ages(world.now);
  assert.ok(young !== undefined && young.agoMs !== null && young.agoMs <= 10_000);
  const [old] = world.rounds.ages(world.now + 3_600_000);
  assert.ok(old !== undefined && old.agoMs !== null && old.agoMs >= 3_600_000);
});

test("checker: a probe's result is dropped if its check was changed or removed meanwhile", () => {
  const rounds = new CheckRounds({ offsetMs: 0, alarmAt: null });
  rounds.step(1000, task("a", spec(10_000), 5));
  const [run] = rounds.step(1000, { type: "timeout" });
  assert.ok(run?.type === "run");
  assert.deepEqual(rounds.step(1000, task("a", spec(20_000), 4)), []);
  assert.equal(rounds.revisionOf("a"), 5);
  assert.deepEqual(rounds.step(1001, task("a", spec(20_000), 6)), [{ type: "cancel", id: "a", run: run.run }]);
  const late = { type: "result", id: "a", run: run.run, status: "critical", output: "", bypass: false } as const;
  assert.deepEqual(rounds.step(1002, late), []);
  assert.equal(rounds.resultOf("a"), null);
  assert.equal(rounds.deadline, 1002);
  rounds.step(1003, { type: "timeout" });
  assert.equal(rounds.step(1004, { type: "remove", id: "a" })[0]?.type, "cancel");
  assert.equal(rounds.deadline, null);
});

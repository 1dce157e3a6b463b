// When anti-entropy runs: transcripts on a virtual clock.
import assert from "node:assert/strict";
import { test } from "node:test";
import { scaleFactor, type SyncInput, SyncSchedule } from "../../../src/agent/local/sync-schedule.ts";
import { Random } from "../../../src/util/random.ts";

/** Runs a schedule: each synchronisation takes `tookMs` and ends as `outcome` says. */
class Run {
  readonly machine: SyncSchedule;
  readonly log: string[] = [];
  now = 0;
  constructor(seed = 1) {
    this.machine = new SyncSchedule(new Random(seed));
  }
  input(input: SyncInput): void {
    for (const { full } of this.machine.step(this.now, input))
      this.log.push(`${this.now} ${full ? "full" : "partial"}`);
  }
  to(at: number): void {
    for (let next = this.machine.deadline; next !== null && next <= at; next = this.machine.deadline) {
      this.now = Math.max(this.now, next);
      this.input({ type: "timeout" });
    }
    this.now = at;
  }
  taken(): string[] {
    return this.log.splice(0);
  }
}

const scales: [number, number][] = [
  [0, 1],
  [1, 1],
  [128, 1],
  [129, 2],
  [256, 2],
  [257, 3],
  [512, 3],
  [1024, 4],
  [8192, 7],
];
for (const [nodes, factor] of scales) {
  test(`a cluster of ${nodes} nodes multiplies the sync interval by ${factor}`, () =>
    assert.equal(scaleFactor(nodes), factor));
}

test("the catalog sync is idle until started, then runs a full sync", () => {
  const run = new Run();
  run.input({ type: "changed" });
  run.input({ type: "server-up" });
  assert.deepEqual([run.taken(), run.machine.deadline], [[], null]);
  run.input({ type: "start" });
  run.input({ type: "start" });
  assert.deepEqual(run.taken(), ["0 full"]);
  // Only one sync runs at a time, so there is no deadline during it.
  assert.equal(run.machine.deadline, null);
});

test("full catalog syncs run every minute plus a jitter that grows with the cluster", () => {
  for (const [nodes, most] of [
    [1, 120_000],
    [1024, 60_000 + 4 * 60_000],
  ] as const) {
    const gaps: number[] = [];
    for (let seed = 0; seed < 200; seed += 1) {
      const run = new Run(seed);
      run.input({ type: "cluster-size", nodes });
      run.input({ type: "start" });
      run.input({ type: "done", ok: true });
      gaps.push(run.machine.deadline as number);
    }
    assert.ok(Math.min(...gaps) >= 60_000 && Math.max(...gaps) < most, `${Math.min(...gaps)}..${Math.max(...gaps)}`);
    assert.ok(Math.max(...gaps) > most - (most - 60_000) * 0.05, "the whole range is used");
  }
});

test("a change starts a partial catalog sync immediately, and changes made meanwhile trigger one more sync", () => {
  const run = new Run();
  run.input({ type: "start" });
  run.input({ type: "done", ok: true });
  run.now = 1000;
  run.input({ type: "changed" });
  run.input({ type: "changed" });
  run.input({ type: "changed" });
  run.now = 2000;
  run.input({ type: "done", ok: true });
  run.now = 3000;
  run.input({ type: "done", ok: true });
  run.input({ type: "done", ok: true });
  assert.deepEqual(run.taken(), ["0 full", "1000 partial", "2000 partial"]);
});

test("a failed catalog sync delays new changes until a full sync 15 to 30 seconds later", () => {
  for (let seed = 0; seed < 50; seed += 1) {
    const run = new Run(seed);
    run.input({ type: "start" });
    run.input({ type: "done", ok: false });
    run.input({ type: "changed" });
    assert.deepEqual(run.taken(), ["0 full"]);
    const retry = run.machine.deadline as number;
    assert.ok(retry >= 15_000 && retry < 30_000);
    run.to(retry);
    assert.deepEqual(run.taken(), [`${retry} full`]);
    run.input({ type: "done", ok: true });
    run.input({ type: "changed" });
    assert.deepEqual(run.taken(), [`${retry} partial`]);
    // A failed partial sync is retried in the same way.
    run.input({ type: "done", ok: false });
    const again = run.machine.deadline as number;
    assert.ok(again >= retry + 15_000 && again < retry + 30_000);
  }
});

test("a change after a failed partial catalog sync is sent without waiting", () => {
  const run = new Run();
  run.input({ type: "start" });
  run.input({ type: "done", ok: true });
  run.now = 1000;
  run.input({ type: "changed" });
  run.input({ type: "done", ok: false });
  run.now = 2000;
  run.input({ type: "changed" });
  assert.deepEqual(run.taken(), ["0 full", "1000 partial", "2000 partial"]);
});

test("a full catalog sync runs within 3 seconds after a server appears, even if the last sync failed", () => {
  for (const ok of [true, false]) {
    const run = new Run();
    run.input({ type: "start" });
    run.input({ type: "done", ok });
    run.now = 1000;
    run.input({ type: "server-up" });
    const at = run.machine.deadline as number;
    assert.ok(at >= 1000 && at < 4000);
    run.to(4000);
    assert.deepEqual(run.taken(), ["0 full", `${at} full`]);
  }
});

test("a failed catalog sync is retried within 3 seconds if a server appeared meanwhile", () => {
  const run = new Run();
  run.input({ type: "start" });
  run.input({ type: "server-up" });
  run.now = 100;
  run.input({ type: "done", ok: false });
  assert.ok((run.machine.deadline as number) < 3000);
});

test("no catalog sync starts during a pause, and pauses nest", () => {
  const run = new Run();
  run.input({ type: "start" });
  run.input({ type: "done", ok: true });
  run.taken();
  run.input({ type: "pause" });
  run.input({ type: "pause" });
  run.input({ type: "changed" });
  run.to(500_000);
  run.input({ type: "resume" });
  assert.deepEqual([run.taken(), run.machine.deadline], [[], null]);
  run.input({ type: "resume" });
  assert.deepEqual(run.taken(), ["500000 full"]);
  run.input({ type: "resume" });
  run.input({ type: "done", ok: true });
  run.input({ type: "changed" });
  assert.deepEqual(run.taken(), ["500000 partial"]);
});

for (const [nodes, most] of [
  [1000, 30_000],
  [5000, 65_000],
] as const)
  test(`after an outage, ${nodes} agents retry within ${most / 1000} seconds, at fewer than 150 per second`, () => {
    const bySecond = new Map<number, number>();
    for (let seed = 0; seed < nodes; seed += 1) {
      const run = new Run(seed);
      run.input({ type: "cluster-size", nodes });
      run.input({ type: "start" });
      run.input({ type: "done", ok: false });
      const at = run.machine.deadline as number;
      assert.ok(at >= 15_000 && at < most, `${at} ms`);
      bySecond.set(Math.floor(at / 1000), (bySecond.get(Math.floor(at / 1000)) ?? 0) + 1);
    }
    assert.ok(Math.max(...bySecond.values()) < 150, `${Math.max(...bySecond.values())} in one second`);
  });

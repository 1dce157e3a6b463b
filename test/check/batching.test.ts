// Which checks share a wake-up, on a virtual clock.
import assert from "node:assert/strict";
import { test } from "node:test";
import { boundedSpec } from "../../src/check/defaults-and-limits.ts";
import { CheckScheduler } from "../../src/check/scheduler.ts";
import type { CheckSpec } from "../../src/check/spec.ts";
import type { CheckStatus } from "../../src/types/records.ts";
import { Random } from "../../src/util/random.ts";
import { noTiming } from "../support/check-timing.ts";

const INTERVAL_MS = 10_000;
const CHECKS = 50;

/** Runs checks for ten minutes. Returns the sizes of the last interval's batches, and all pauses between two runs. */
function run({ kind = "tcp", status = "passing" as CheckStatus, tookMs = 5, serviceOf = (id: string) => id } = {}) {
  const machine = new CheckScheduler({ random: new Random(1), updateIntervalMs: 0 });
  const { spec } = boundedSpec({ ...noTiming, intervalMs: INTERVAL_MS, kind } as CheckSpec, 0);
  for (let n = 0; n < CHECKS; n++)
    machine.step(0, { type: "add", id: `${n}`, serviceId: serviceOf(`${n}`), spec, status, output: "" });
  const running: { id: string; run: number; endsAt: number }[] = [];
  const endedAt = new Map<string, number>();
  const batches: number[] = [];
  const pauses: number[] = [];
  for (let now = 0; now < 60 * INTERVAL_MS; now = Math.min(machine.deadline!, running[0]?.endsAt ?? Infinity)) {
    while (running[0]?.endsAt === now) {
      endedAt.set(running[0].id, now);
      machine.step(now, { type: "result", ...running.shift()!, status, output: "", bypass: false });
    }
    const runs = machine.step(now, { type: "timeout" }).filter((effect) => effect.type === "run");
    for (const { id, run: number } of runs) {
      running.push({ id, run: number, endsAt: now + tookMs });
      if (endedAt.has(id)) pauses.push(now - endedAt.get(id)!);
    }
    if (runs.length > 0 && now >= 59 * INTERVAL_MS) batches.push(runs.length);
  }
  return { batches, pauses };
}

test("quick, passing checks gather in batches of up to eight, and none runs late or much more often", () => {
  const { batches, pauses } = run();
  assert.ok(batches.length <= 12 && Math.max(...batches) <= 8, batches.join());
  assert.ok(pauses.every((ms) => ms >= 0.9 * INTERVAL_MS && ms <= INTERVAL_MS));
  assert.ok(pauses.filter((ms) => ms < INTERVAL_MS).length < 2 * CHECKS);
});

for (const [what, options] of [
  ["scripts", { kind: "script" }],
  ["failing checks", { status: "critical" }],
  ["slow checks", { tookMs: 300 }],
  ["the checks of one service", { serviceOf: () => "web" }],
] as const)
  test(`${what} keep their own times`, () => {
    assert.deepEqual(new Set(run(options).pauses), new Set([INTERVAL_MS]));
  });

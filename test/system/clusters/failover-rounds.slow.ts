// A short run of failover-rounds.ts. The limits are up to three times the aims in bench/README.md. Only the best round
// counts, because a busy machine slows some rounds, while a real regression slows all of them.
import assert from "node:assert/strict";
import { test } from "node:test";
import { HUNG_MS } from "../../support/eventually.ts";
import { failoverRounds, type Kind, quantile } from "./failover-rounds.ts";
import { type Gap, lengthOf, longestGap, type SteadyWriter } from "./steady-writer.ts";
import { assertInTime } from "../../support/time-bounds.ts";

const LIMITS: readonly (readonly [kind: Kind, rounds: number, gapMs: number])[] = [
  ["stop", 2, 9000],
  ["transfer", 3, 750],
];

for (const [kind, rounds, limitMs] of LIMITS)
  test(`${kind}: writes resume within ${limitMs} ms`, { timeout: HUNG_MS }, async () => {
    const { gap, acknowledged } = await failoverRounds({ kind, rounds, runtimes: ["node", "node", "node"] });
    assert.equal(gap.length, rounds);
    assertInTime("the shortest gap", Math.min(...gap), limitMs);
    assert.ok(acknowledged > rounds, `${acknowledged} writes were acknowledged`);
  });

test("the failover benchmark reports the longest gap in acknowledged writes after the fault", () => {
  const writer = (...acknowledgedMs: number[]): SteadyWriter => ({ acknowledgedMs }) as unknown as SteadyWriter;
  const gap = (since: number, ...writers: SteadyWriter[]): Gap => longestGap(writers, since);
  assert.deepEqual(gap(25, writer(0, 10, 20, 30, 90, 100)), { fromMs: 30, toMs: 90 });
  assert.deepEqual(gap(25, writer(0, 10, 20, 30, 90, 100), writer(5, 60)), { fromMs: 30, toMs: 60 });
  // A gap that began before the event is measured from its start.
  assert.deepEqual(gap(50, writer(0, 40, 90), writer(45, 95)), { fromMs: 45, toMs: 90 });
  assert.equal(lengthOf(gap(95, writer(0, 80, 90))), 0);
});

test("the failover benchmark's quantiles are actual sample values", () => {
  const values = Array.from({ length: 100 }, (_, i) => 100 - i);
  assert.deepEqual([quantile(values, 0.5), quantile(values, 0.99), quantile(values, 1)], [50, 99, 100]);
  assert.equal(quantile([7], 0.5), 7);
});

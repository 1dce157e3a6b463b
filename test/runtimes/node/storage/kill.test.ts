import assert from "node:assert/strict";
import { test } from "node:test";
import { HUNG_MS } from "../../../support/eventually.ts";
import { runKillRounds } from "./kill-rounds.ts";

for (const seed of [20_260_101, 20_260_102, 20_260_103]) {
  const title = `the Raft log store keeps acknowledged writes and no partial write after random kills, seed ${seed}`;
  test(title, { timeout: HUNG_MS }, async () => {
    const counts = await runKillRounds(10, seed);
    assert.equal(counts.rounds, 10);
    assert.ok(counts.acknowledged > 100, JSON.stringify(counts));
  });
}

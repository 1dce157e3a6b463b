// The short form of group-kill-rounds.ts.
import assert from "node:assert/strict";
import { test } from "node:test";
import { HUNG_MS } from "../../support/eventually.ts";
import { groupKillRounds } from "./group-kill-rounds.ts";

for (const [what, rounds, all] of [
  ["one server", 3, false],
  ["all servers at once", 1, true],
] as const)
  test(`no acknowledged write is lost after kill -9 of ${what} under write load`, { timeout: HUNG_MS }, async () => {
    const result = await groupKillRounds({ runtimes: ["node", "bun", "deno"], rounds, all, seed: 1 });
    assert.deepEqual(result.faults, []);
    assert.deepEqual([result.rounds, result.kills], [rounds, all ? 3 * rounds : rounds]);
    assert.ok(result.acknowledged > rounds, `${result.acknowledged} writes were acknowledged`);
  });

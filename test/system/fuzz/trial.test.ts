import assert from "node:assert/strict";
import { test } from "node:test";
import { trial } from "./trial.ts";

for (const seed of [1, 2, 3])
  test(`an agent survives random requests, and has the same state after a restart (seed ${seed})`, async () => {
    assert.deepEqual(await trial(seed, 2000), []);
  });

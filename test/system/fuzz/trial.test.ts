import assert from "node:assert/strict";
import { test } from "node:test";
import { trial } from "./trial.ts";

for (const seed of [1, 2, 3])
  test(`an agent bears whatever it is sent, and a restart brings the same state (seed ${seed})`, async () => {
    assert.deepEqual(await trial(seed, 2000), []);
  });

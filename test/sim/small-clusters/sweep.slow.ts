// Every case of `npm run sim -- --small-clusters`.
// Runner: 1 core, a job for each title in cases.ts
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { TITLES } from "./cases.ts";
import { ALL_CASES, runCase } from "./run-case.ts";

for (const title of TITLES)
  describe(title, () => {
    for (const each of ALL_CASES.filter(({ part }) => part === title))
      test(`small clusters: ${each.title}`, async () => assert.equal(await runCase(each, 1), null));
  });

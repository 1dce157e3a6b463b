// Every case of `npm run sim -- --small-clusters`.
// Runner: 1 core
import assert from "node:assert/strict";
import { test } from "node:test";
import { CASES } from "./cases.ts";
import { runCase } from "./run-case.ts";

for (const each of CASES) test(`small clusters: ${each.title}`, async () => assert.equal(await runCase(each, 1), null));

// A slow link is slow, never dead: large transfers end, and nothing beside them fails. To run one row on one runtime:
//   PROCONSUL_TEST_MATRIX=full node --test --test-name-pattern="burst.*\(bun\)" test/system/slow-links/rows.slow.ts
// Runner: 0.5 cores, a job for each title in rows.ts
import { test } from "node:test";
import { HUNG_MS } from "../../support/eventually.ts";
import { skipWithoutLinks } from "./links.ts";
import { CASES } from "./rows.ts";

/** A row has several waits, and its transfer alone may take minutes. */
const timeout = 2 * HUNG_MS;

const noLinks = skipWithoutLinks();
for (const { title, skip, run } of CASES) test(title, { skip: noLinks || (skip?.() ?? false), timeout }, run);

// A few cases of `npm run sim -- --small-clusters`, each of which fails on an earlier release. sweep.slow.ts runs them all.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ALL_CASES, runCase } from "./run-case.ts";

for (const title of [
  "durable durable durable, expect-1: s1 returns empty at once",
  "durable durable durable, expect-1: s1 returns empty later",
  "durable durable durable, bootstrap: s1 returns empty with its node ID",
  "durable durable durable, expect-1: s1 returns as a client agent",
  "dev durable, expect-1: s1 stops",
  "dev durable, expect-1: s2 leaves",
  "dev durable, expect-1: s2 returns empty with its node ID",
  "durable durable dev, expect-all: s3 stops",
  "durable dev dev-disk, expect-first: s1 leaves",
  ...["newest format", "format 5"].flatMap((format) => [
    `three servers, expect-1, fixed IDs, ${format}: all stop, s1 returns empty, s2 loses cluster-id`,
    `two servers and a witness, expect-all, fixed IDs, ${format}: rebuilt`,
    `three servers, expect-all, fixed IDs, ${format}: rebuilt, s1 gets its old disk`,
    `three servers, expect-1, fixed IDs, ${format}: rebuilt, s2 gets its old disk`,
  ]),
  "one server, expect-1, new IDs, newest format: s1 loses cluster-id",
  "three servers, expect-1, new IDs, newest format: s1 is fenced, s2 stops",
  "three servers, bootstrap, new IDs, newest format: s1 is fenced, s1 is removed",
  "two servers and a witness, expect-1, fixed IDs, format 5: s1 is fenced, s1 is cut off",
])
  test(`small clusters: ${title}`, async () =>
    assert.equal(
      await runCase(
        ALL_CASES.find((each) => each.title === title)!,
        1,
      ),
      null,
    ));

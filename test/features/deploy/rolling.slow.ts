// Ten rounds of a rolling deploy under load, in both ways that the manual describes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { HUNG_MS } from "../../support/eventually.ts";
import { assertNoFailure, rollOut } from "./rolling.ts";

for (const way of ["run", "drain"] as const)
  test(
    `two instances are deployed ten times with ${way}, and no request fails`,
    { timeout: 3 * HUNG_MS },
    async (t) => {
      assertNoFailure(await rollOut(t, { way, rounds: 10 }));
    },
  );

test("without the grace, the callers that cache see failures", { timeout: HUNG_MS }, async (t) => {
  const { dns, workerd } = await rollOut(t, { way: "run", rounds: 2, flags: ["-grace=0s"] });
  assert.ok(dns!.failures.length > 0 && workerd!.failures.length > 0);
});

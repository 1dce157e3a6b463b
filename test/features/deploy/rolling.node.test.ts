// One round of a rolling deploy under load. rolling.slow.ts has ten.
import { test } from "node:test";
import { HUNG_MS } from "../../support/eventually.ts";
import { assertNoFailure, rollOut } from "./rolling.ts";

test("two instances under `run` are deployed in turn without a failed request", { timeout: HUNG_MS }, async (t) => {
  assertNoFailure(await rollOut(t, { way: "run", rounds: 1 }));
});

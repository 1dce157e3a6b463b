import assert from "node:assert/strict";
import { test } from "node:test";
import { traceHash } from "./trace.ts";

// Update the hash when the protocol changes (`node test/gossip/trace.ts`). It must never depend on the engine.
test("gossip: a seeded run is identical on every JavaScript engine", () => {
  assert.equal(traceHash(1), "b52a45867756357b 8746");
});

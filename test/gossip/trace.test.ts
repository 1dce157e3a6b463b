import assert from "node:assert/strict";
import { test } from "node:test";
import { traceHash } from "./trace.ts";

// Update the hash when the protocol changes (`node test/gossip/trace.ts`). It must never depend on the engine.
test("gossip: a seeded run is identical on every JavaScript engine", () => {
  assert.equal(traceHash(1), "c133188fc6a29e7d 8746");
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { InFlight } from "../../src/util/in-flight.ts";

test("requests in flight are listed oldest first, and may be deleted during a walk", () => {
  const all = new InFlight<number, string>();
  for (const [at, name] of ["a", "b", "c"].entries()) all.set(at, name);
  all.delete(1);
  all.delete(7);
  assert.deepEqual([all.size, all.get(0), all.get(1), all.values()], [2, "a", undefined, ["a", "c"]]);
  const walked = all.entries().map(([key, name]) => (all.delete(2 - key), name));
  assert.deepEqual([walked, all.size], [["a", "c"], 0]);
});

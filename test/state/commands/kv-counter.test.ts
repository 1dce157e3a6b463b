import assert from "node:assert/strict";
import { test } from "node:test";
import { StateStore } from "../../../src/state/store.ts";

test("from format 6, an increment gives its TTL to a counter that has none", () => {
  const deadlines = [5, 6].map((formatVersion) => {
    const store = new StateStore();
    store.apply(2, { type: "level.set", level: formatVersion });
    const rest = { kind: "kv", key: "n", value: new Uint8Array(0), flags: 0, index: 0, session: "", by: 1 } as const;
    return [undefined, 5000, 9000, undefined].map((ttlMs, at) => {
      store.apply(3 + at, { type: "txn", operations: [{ ...rest, verb: "increment", ttlMs }], atMs: 1000 });
      return store.kvGet("n").value!.ExpiresAtMs ?? null;
    });
  });
  assert.deepEqual(deadlines, [
    [null, null, null, null],
    [null, 6000, 6000, 6000],
  ]);
});

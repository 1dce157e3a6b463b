import assert from "node:assert/strict";
import { test } from "node:test";
import type { CommandResult, WriteId } from "../../src/state/command.ts";
import { StateStore } from "../../src/state/store.ts";
import { canonical, kv, Log } from "./fixtures.ts";

const sender = (name: string | number): string => String(name).padStart(12, "-");
/** Applies a `kv.set` with a write ID. */
function set(log: Log, value: string, once: WriteId): CommandResult {
  return log.apply({ ...kv.set("k", value), once }).result;
}
const valueOf = (store: StateStore): string => new TextDecoder().decode(store.kvGet("k").value?.Value);

test("the store applies a repeated write only once, and returns the original result", () => {
  const log = new Log();
  assert.equal(set(log, "1", [sender("a"), 1, 0]).ok, true);
  set(log, "2", [sender("b"), 1, 0]);
  const refused = { ...kv.cas("k", "3", 99), once: [sender("a"), 2, 1] as const };
  assert.equal(log.value(refused), false);
  const { hash, snapshot } = {
    hash: log.store.hash(),
    snapshot: canonical([...log.store.snapshot().records()].slice(1)),
  };
  const again = log.apply({ ...kv.set("k", "1"), once: [sender("a"), 1, 0] });
  assert.deepEqual(again, { result: { ok: true, value: true }, changes: [], topics: [] });
  assert.equal(log.value(refused), false);
  assert.equal(log.store.hash(), hash);
  assert.equal(canonical([...log.store.snapshot().records()].slice(1)), snapshot);
  assert.equal(valueOf(log.store), "2");
});

test("the store rejects a late write that its sender has already abandoned", () => {
  const log = new Log();
  set(log, "7", [sender("a"), 7, 2]);
  for (const number of [1, 4]) {
    const result = set(log, "late", [sender("a"), number, 0]);
    assert.equal(result.ok ? "" : result.error.code, "outcome-unknown");
  }
  assert.equal(set(log, "5", [sender("a"), 5, 0]).ok, true);
  assert.equal(valueOf(log.store), "5");
});

test("the write deduplication list is saved in snapshots, and survives restoring an older backup", () => {
  const log = new Log();
  const backup = [...log.store.snapshot().records()];
  set(log, "1", [sender("a"), 1, 0]);
  const copy = StateStore.restore(structuredClone([...log.store.snapshot().records()]));
  const restored = StateStore.restore(backup);
  restored.restored(50, log.store.lasting());
  for (const store of [copy, restored]) {
    const { changes } = store.apply(60, { ...kv.set("k", "2"), once: [sender("a"), 1, 0] });
    assert.deepEqual(changes, []);
  }
});

test("the write deduplication list is bounded, and evicts in the same order after a restore", () => {
  const log = new Log();
  for (let number = 1; number <= 9000; number += 1) set(log, "", [sender("busy"), number, number - 1]);
  for (let i = 0; i < 16_383; i += 1) set(log, "", [sender(i), 1, 0]);
  const copy = StateStore.restore(log.store.snapshot().records());
  const [header] = log.store.snapshot().records();
  assert.ok(header?.table === "header");
  assert.equal(header.writes?.length, 16_384);
  assert.deepEqual([header.writes[0]![0], header.writes[0]![2].length], [sender("busy"), 8192]);
  // The earliest numbers are forgotten rather than rejected, so a long-delayed write is still applied.
  for (const store of [log.store, copy]) {
    const at = store.lastIndex;
    const isDone = (index: number, once: WriteId): boolean =>
      store.apply(at + index, { ...kv.set("k", String(index)), once }).changes.length > 0;
    assert.deepEqual([isDone(1, [sender("busy"), 9000, 8999]), isDone(2, [sender("busy"), 1, 0])], [false, true]);
    assert.deepEqual(
      [isDone(3, [sender("new"), 1, 0]), isDone(4, [sender(1), 1, 0]), isDone(5, [sender(0), 1, 0])],
      [true, false, true],
    );
  }
});

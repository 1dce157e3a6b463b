// A large tree is deleted in bulk. That must leave the state that deleting it key by key leaves, as older servers do.
import assert from "node:assert/strict";
import { test } from "node:test";
import { BPlusTree } from "../../src/state/storage/bplus-tree.ts";
import { kvPrefixTopic, kvTopic } from "../../src/state/topic.ts";
import type { StoreTxnOperation } from "../../src/state/commands/txn.ts";
import { StoreWaiters } from "../../src/state/topic-waiters.ts";
import { kv, Log, op, register, session } from "./fixtures.ts";

const SESSION = "11111111-1111-1111-1111-111111111111";
const keysUnder = (prefix: string): string[] => Array.from({ length: 2500 }, (_, at) => prefix + at).sort();
const transact = (log: Log, operations: StoreTxnOperation[]) => log.apply({ type: "txn", operations });

function filled(): Log {
  const log = new Log();
  log.value(register("n"));
  log.value({ type: "session.create", session: session(SESSION, "n", { Behavior: "delete" }) });
  for (const key of ["a", "a0", "b/1x", ...keysUnder("a/"), ...keysUnder("b/")]) log.value(kv.set(key, key));
  for (const key of ["a", "a/7", "a/70", "b/7"]) log.value(kv.lock(key, SESSION));
  log.value(kv.delete("b/1x"));
  return log;
}

/** Everything that a store holds, also after its session has ended and its tombstones are reaped. */
function contents(log: Log): unknown[] {
  const now = () => [[...log.store.snapshot().records()], log.store.tombstones()];
  const reap = () => log.value({ type: "tombstone.reap", index: log.index, limit: 3000 });
  return [now(), log.apply({ type: "session.destroy", id: SESSION }), reap(), now()];
}

const around = (remove: (prefix: string) => StoreTxnOperation[]): StoreTxnOperation[] => [
  op.kv("set", "a/1", { value: "changed" }),
  op.kv("set", "c"),
  ...remove("a/"),
  op.kv("set", "a/2", { value: "again" }),
  ...remove("b/"),
  op.kv("lock", "b/7", { session: SESSION }),
];
const inBulk = around((prefix) => [op.kv("delete-tree", prefix)]);

test("deleting a tree gives the same result, changes and state as deleting each key", () => {
  const bulk = filled();
  const single = filled();
  const one = transact(bulk, inBulk);
  const other = transact(
    single,
    around((prefix) => keysUnder(prefix).map((key) => op.kv("delete", key))),
  );
  assert.equal(one.changes.length, 5004);
  assert.deepEqual([one.result, one.changes], [other.result, other.changes]);
  assert.deepEqual(contents(bulk), contents(single));
});

test("a failed transaction rolls back large tree deletes, including locks and the state hash", () => {
  const failed = filled();
  const untouched = filled();
  const { changes, topics } = transact(failed, [...inBulk, op.kv("get", "a/3")]);
  assert.deepEqual([changes, topics], [[], []]);
  transact(untouched, []);
  assert.deepEqual(contents(failed), contents(untouched));
});

test("a tree delete and its rollback need far fewer map writes than there are keys", () => {
  const log = filled();
  const { prototype } = BPlusTree;
  const { set, delete: remove } = prototype;
  let writes = 0;
  const counted = (write: typeof set | typeof remove) =>
    function (this: BPlusTree<unknown>, key: string, value?: unknown) {
      writes++;
      return write.call(this, key, value);
    };
  Object.assign(prototype, { set: counted(set), delete: counted(remove) });
  try {
    transact(log, [...inBulk, op.kv("get", "a/3")]);
    assert.ok(transact(log, inBulk).topics.length < 10);
  } finally {
    Object.assign(prototype, { set, delete: remove });
  }
  assert.ok(writes > 0 && writes < 500, String(writes));
});

test("deleting a tree wakes only the watchers of its keys and of enclosing prefixes", () => {
  const log = filled();
  const watches = new StoreWaiters();
  const inside = [kvTopic("a/5"), ...["", "a", "a/", "a/24"].map(kvPrefixTopic)];
  const outside = [...["a", "a0", "b/5"].map(kvTopic), ...["a0", "b/"].map(kvPrefixTopic), "nodes"];
  const woken = new Set<string>();
  for (const topic of [...inside, ...outside]) watches.add([topic], 0, () => woken.add(topic));
  watches.notify(transact(log, [op.kv("delete-tree", "a/")]).topics, log.index);
  assert.deepEqual(woken, new Set(inside));
});

test("a tree of some hundred keys is deleted in bulk too, but reports each key", (t) => {
  const bulk = filled();
  const single = filled();
  const keys = keysUnder("a/").filter((key) => key.startsWith("a/2"));
  const between = (operations: StoreTxnOperation[]) => [op.kv("set", "a/20"), ...operations, op.kv("set", "a/21")];
  const other = transact(single, between(keys.map((key) => op.kv("delete", key))));
  const ranges = t.mock.method(BPlusTree.prototype, "deleteRange");
  assert.deepEqual(transact(bulk, between([op.kv("delete-tree", "a/2")])), other);
  assert.equal(ranges.mock.callCount(), 1);
  assert.deepEqual(contents(bulk), contents(single));
});

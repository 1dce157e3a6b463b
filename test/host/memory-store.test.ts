// The in-memory stores pass the shared suites. Their writes are also durable immediately, and survive `close`.
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBlobs, MemoryLogStore } from "../../src/host/memory-store.ts";
import { blobsSuite } from "../runtimes/node/storage/blobs-suite.ts";
import { entry } from "../runtimes/node/storage/log-model.ts";
import { logStoreSuite } from "../runtimes/node/storage/log-store-suite.ts";

logStoreSuite("memory", async () => {
  const store = new MemoryLogStore();
  return { open: async () => store, remove: async () => {} };
});

blobsSuite("memory blobs", async () => {
  const blobs = new MemoryBlobs();
  return { open: async () => blobs, remove: async () => {} };
});

test("the in-memory Raft log completes every change before the call returns", () => {
  const store = new MemoryLogStore();
  assert.equal(store.append({ entries: [entry(1)], hardState: { term: 1, vote: null } }), undefined);
  assert.equal(store.compact(1, 1), undefined);
  assert.equal(store.reset(5, 2), undefined);
});

test("the in-memory Raft log shares no mutable state with the data loaded from it", async () => {
  const store = new MemoryLogStore();
  store.append({ entries: [entry(1), entry(2)], hardState: { term: 1, vote: "a" } });
  const loaded = await store.load();
  store.append({ entries: [entry(2, 2), entry(3, 2)], hardState: { term: 2, vote: "b" } });
  store.compact(1, 1);
  assert.deepEqual(loaded, {
    hardState: { term: 1, vote: "a" },
    base: { index: 0, term: 0 },
    entries: [entry(1), entry(2)],
  });
  loaded.entries.length = 0;
  loaded.base.index = 77;
  assert.deepEqual((await store.load()).entries, [entry(2, 2), entry(3, 2)]);
  assert.deepEqual((await store.load()).base, { index: 1, term: 1 });
});

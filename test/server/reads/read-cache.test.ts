import assert from "node:assert/strict";
import { test } from "node:test";
import type { QueryEndpoint } from "../../../src/endpoint/endpoint.ts";
import { ReadCache } from "../../../src/server/reads/read-cache.ts";
import { StateStore } from "../../../src/state/store.ts";
import { StoreWaiters } from "../../../src/state/topic-waiters.ts";

/** Answers get a quarter of it. */
const LIMITS = { cacheBytes: 64 * 1024 * 1024 };

/** An endpoint that returns the same answer for every key. */
const giving = (value: unknown): QueryEndpoint<number, unknown> =>
  ({ key: String, run: () => ({ value, index: 1, topics: ["nodes"] }) }) as Partial<
    QueryEndpoint<number, unknown>
  > as QueryEndpoint<number, unknown>;

test("the read cache holds many short answers, but only a few long lists", () => {
  const state = new StateStore();
  for (const [length, least, most] of [
    [0, 512, 1024],
    [1600, 4, 12],
  ] as const) {
    const watches = new StoreWaiters();
    const cache = new ReadCache(watches, 1024, LIMITS);
    const records = Array.from({ length }, () => 0);
    for (let number = 0; number < 3000; number++) cache.run(state, giving(records), number);
    // Each cached answer holds a watch on its source.
    assert.ok(watches.size >= least && watches.size <= most, `${watches.size} answers of ${length} records`);
  }
});

test("the read cache limits the memory that large values use", () => {
  const state = new StateStore();
  const entry = { Key: "k", Value: new Uint8Array(512 * 1024) };
  for (const value of [entry, [entry]]) {
    const watches = new StoreWaiters();
    const cache = new ReadCache(watches, 1024, LIMITS);
    for (let number = 0; number < 3000; number++) cache.run(state, giving(value), number);
    assert.ok(watches.size <= 64, `${watches.size} answers of 512 KiB`);
  }
});

test("a scan of single rows evicts no answer, and a row that is read twice is cached", () => {
  const state = new StateStore();
  const cache = new ReadCache(new StoreWaiters(), 4096, LIMITS);
  const row = { ...giving(null), readsOneRow: () => true };
  const list = cache.run(state, giving([]), -1);
  for (let number = 0; number < 20_000; number++) cache.run(state, row, number);
  assert.equal(list.fresh, true);
  assert.equal(cache.run(state, row, -2).fresh, false);
  assert.equal(cache.run(state, row, -2), cache.run(state, row, -2));
});

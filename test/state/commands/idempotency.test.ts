// The store applies a command once for its idempotency key, whatever the clocks do.
import assert from "node:assert/strict";
import { test } from "node:test";
import { decode } from "../../../src/codec/value.ts";
import { encode } from "../../../src/codec/value-encoder.ts";
import type { Command } from "../../../src/state/command.ts";
import { type IdempotencyKey, KEYS_MAX } from "../../../src/state/commands/idempotency.ts";
import type { TxnOperation } from "../../../src/state/commands/txn.ts";
import type { SnapshotRecord } from "../../../src/state/snapshot.ts";
import { StateStore } from "../../../src/state/store.ts";
import { kv, random } from "../fixtures.ts";

const NOW_MS = 1.8e12;
const YEAR_MS = 3e10;

const apply = (store: StateStore, command: Command) =>
  (
    store.apply(Math.max(2, store.lastIndex + 1), command).result as unknown as {
      value: { verdict: string; timeMs: number };
    }
  ).value;

function newStore(): StateStore {
  const store = new StateStore();
  apply(store, { type: "level.set", level: 5 });
  return store;
}

const keyOf = (id: string, startMs: number | null = NOW_MS, sequence = 0): IdempotencyKey => ({
  id,
  request: "r",
  sequence,
  startMs,
});

function txn(store: StateStore, idempotency: IdempotencyKey, atMs: number, ...verbs: [string, string][]) {
  const rest = { kind: "kv", value: new Uint8Array(0), flags: 0, index: 0, session: "", by: 1 };
  const operations = verbs.map(([verb, key]) => ({ ...rest, verb, key }) as TxnOperation);
  return apply(store, { type: "txn", operations, idempotency, atMs });
}

const count = (store: StateStore, key: string): number =>
  Number(new TextDecoder().decode(store.kvGet(key).value?.Value));
const sweep = (store: StateStore, atMs: number) => apply(store, { type: "idempotency.expire", limit: 100, atMs });
const copyOf = (store: StateStore) =>
  StateStore.restore(Array.from(store.snapshot().records(), (each) => decode(encode(each)) as SnapshotRecord));

test("no repeat is applied, through sweeps, snapshots, restores, reused slots and jumps of the clock", () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= 40; seed++) {
    const pick = random(seed);
    const calls: IdempotencyKey[] = [];
    const honoured = new Set<number>();
    let store = newStore();
    let atMs = NOW_MS;
    for (let step = 0; step < 200; step++) {
      atMs += pick(60) === 0 ? (pick(3) - 1) * YEAR_MS : pick(8000) - 1000;
      const choice = pick(20);
      if (choice < 3) sweep(store, atMs);
      else if (choice < 5) {
        const copy = copyOf(store);
        assert.equal(copy.hash(), store.hash());
        if (choice === 4) copy.restored(store.lastIndex, store.lasting());
        store = copy;
      } else {
        if (choice < 12 || calls.length === 0) calls.push(keyOf(`s${pick(6)}`, atMs + pick(60_000) - 40_000, step));
        const n = calls.length - 1 - (choice < 12 ? 0 : pick(Math.min(12, calls.length)));
        const { verdict } = txn(store, calls[n]!, atMs, ["increment", `n${n}`]);
        seen.add(verdict);
        if (verdict === "honoured") honoured.add(n);
        assert.equal(count(store, `n${n}`), Number(honoured.has(n)), `seed ${seed}, step ${step}`);
      }
    }
  }
  assert.deepEqual([...seen].sort(), ["expired", "honoured", "replayed"]);
});

test("after a leader's clock was a year ahead, its results go, and the time in a refusal is accepted", () => {
  const store = newStore();
  txn(store, keyOf("a", NOW_MS + YEAR_MS), NOW_MS + YEAR_MS, ["increment", "n"]);
  store.wall = () => NOW_MS;
  assert.ok(store.firstResultDeadlineMs <= NOW_MS);
  assert.equal(sweep(store, NOW_MS), 1);
  const { verdict, timeMs } = txn(store, keyOf("b"), NOW_MS, ["increment", "n"]);
  assert.equal(verdict, "expired");
  assert.equal(txn(store, keyOf("c", timeMs), NOW_MS, ["increment", "n"]).verdict, "honoured");
});

test("a full table evicts nothing: it refuses a strict write, ignores a bare key, and still serves a slot", () => {
  const store = newStore();
  const write = (key: IdempotencyKey) =>
    txn(store, key, NOW_MS, ["increment", "rate/203.0.113.200/2027-01-02T12:00"]).verdict;
  for (let n = 0; n < KEYS_MAX; n++) assert.equal(write(keyOf(`k${n}`)), "honoured");
  const hash = store.hash();
  assert.deepEqual([write(keyOf("new")), write(keyOf("k0")), store.hash()], ["full", "replayed", hash]);
  assert.deepEqual([write(keyOf("new", null)), write(keyOf("k0", NOW_MS, 1))], ["ignored", "honoured"]);
});

test("large results have limits of their own, and a refused write leaves nothing behind", () => {
  const store = newStore();
  apply(store, kv.set("large", "x".repeat(500_000)));
  const write = (id: string, verb: string, reads = 1) =>
    txn(
      store,
      keyOf(id),
      NOW_MS,
      ["increment", "n"],
      ...Array.from({ length: reads }, (): [string, string] => [verb, "large"]),
    ).verdict;
  assert.deepEqual([write("tree", "get-tree"), write("thrice", "get", 3)], ["full", "full"]);
  for (let n = 0; n < 40; n++) assert.equal(write(`k${n}`, "get"), n < 33 ? "honoured" : "full");
  assert.equal(count(store, "n"), 33);
});

test("a forwarded write that reaches the log twice gets its result, as it does without a key", () => {
  const store = newStore();
  const put: Command = { ...kv.set("k", "v"), idempotency: keyOf("a", null), once: ["agent", 1, 0], atMs: NOW_MS };
  const { result } = apply(store, put);
  assert.deepEqual(apply(store, put), { verdict: "replayed", result });
  sweep(store, NOW_MS + YEAR_MS);
  assert.deepEqual(store.apply(store.lastIndex + 1, put).changes, []);
});

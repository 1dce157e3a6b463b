// The store applies a command once for its idempotency key, whatever the clocks do.
import assert from "node:assert/strict";
import { test } from "node:test";
import { decode } from "../../../src/codec/value.ts";
import { encode } from "../../../src/codec/value-encoder.ts";
import type { Command } from "../../../src/state/command.ts";
import { type IdempotencyKey, KEYS_MAX } from "../../../src/state/commands/idempotency.ts";
import type { StoreTxnOperation } from "../../../src/state/commands/txn.ts";
import type { SnapshotRecord } from "../../../src/state/snapshot.ts";
import { StateStore } from "../../../src/state/store.ts";
import { loadRelease } from "../../system/upgrades/released.ts";
import { kv, random } from "../fixtures.ts";

const NOW_MS = 1.8e12;
const DAY_MS = 86_400_000;
const YEAR_MS = 3e10;

const apply = (store: StateStore, command: Command) =>
  (
    store.apply(Math.max(2, store.lastIndex + 1), command).result as unknown as {
      value: { verdict: string; timeMs: number };
    }
  ).value;

function newStore(formatVersion = 5): StateStore {
  const store = new StateStore();
  apply(store, { type: "level.set", level: formatVersion });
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
  const operations = verbs.map(([verb, key]) => ({ ...rest, verb, key }) as StoreTxnOperation);
  return apply(store, { type: "txn", operations, idempotency, atMs });
}

const count = (store: StateStore, key: string): number =>
  Number(new TextDecoder().decode(store.kvGet(key).value?.Value));
const sweep = (store: StateStore, atMs: number) => apply(store, { type: "idempotency.expire", limit: 100, atMs });
const copyOf = (store: StateStore) =>
  StateStore.restore(Array.from(store.snapshot().records(), (each) => decode(encode(each)) as SnapshotRecord));

test("no repeat is applied, through sweeps, snapshots, restores, reused slots and jumps of the clock", () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= 120; seed++) {
    const pick = random(seed);
    const calls: IdempotencyKey[] = [];
    const honoured = new Set<number>();
    let store = newStore(seed % 3 === 0 ? 6 : 5);
    let atMs = NOW_MS;
    for (let step = 0; step < 200; step++) {
      atMs += pick(8000) - 1000;
      // The clock comes back to times at which it has been, and so do the repeats.
      if (pick(20) === 0) atMs = NOW_MS + pick(3) * [200_000, YEAR_MS][seed % 2]! + pick(100_000);
      if (seed % 3 === 1 && step === 100) apply(store, { type: "level.set", level: 6 });
      const choice = pick(20);
      if (choice < 3) sweep(store, atMs);
      else if (choice < 5) {
        const copy = copyOf(store);
        assert.equal(copy.hash(), store.hash());
        if (choice === 4) copy.restored(store.lastIndex, store.lasting());
        store = copy;
      } else {
        if (choice < 12 || calls.length === 0) calls.push(keyOf(`s${pick(6)}`, atMs + pick(60_000) - 40_000, step));
        const n = calls.length - 1 - (choice < 12 ? 0 : pick(Math.min(pick(2) ? 12 : 99, calls.length)));
        if (pick(8) === 0) atMs = calls[n]!.startMs!;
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

test("after a clock was a day ahead, the true time is a good start at once, and nothing is written twice", () => {
  for (const afterwards of ["nothing", "restart", "restore"]) {
    let store = newStore(6);
    const write = (key: IdempotencyKey, atMs: number) => txn(store, key, atMs, ["increment", "n"]);
    const calls: IdempotencyKey[] = [];
    const call = (id: string, atMs: number): void => {
      calls.push(keyOf(id, atMs, calls.length));
      assert.equal(write(calls.at(-1)!, atMs).verdict, "honoured", `${afterwards}, call ${calls.length}`);
      sweep(store, atMs);
    };
    // Earlier gaps are longer than the jump, and there are too many to remember.
    for (let weeks = 40; weeks > 0; weeks--) call(`w${weeks}`, NOW_MS - weeks * 7 * DAY_MS);
    const backup = copyOf(store);
    call("slot", NOW_MS);
    for (let n = 0; n < 30; n++) call(n === 0 ? "slot" : `ahead${n}`, NOW_MS + DAY_MS + n * 130_000);
    if (afterwards === "restart") store = copyOf(store);
    if (afterwards === "restore") {
      backup.restored(store.lastIndex, store.lasting());
      store = backup;
    }
    sweep(store, NOW_MS + 1000);
    call("back", NOW_MS + 1000);
    call("later", NOW_MS + 3_600_000);
    const before = count(store, "n");
    for (const key of calls) assert.notEqual(write(key, key.startMs!).verdict, "honoured");
    assert.equal(count(store, "n"), before);
    assert.ok(JSON.stringify([...store.rowsOf("forgottenStarts")]).match(/ToMs/g)!.length <= 16);
    // A day later, those moments are used up.
    const { timeMs } = write(keyOf("next", NOW_MS + DAY_MS), NOW_MS + DAY_MS);
    assert.equal(write(keyOf("next", timeMs), NOW_MS + DAY_MS).verdict, "honoured");
  }
});

test("a lone owner gets all keys but a sixteenth, and others go on beside it", () => {
  const store = newStore(6);
  const write = (owner: string, n: number, sequence = 0) =>
    apply(store, { ...kv.set("k"), atMs: NOW_MS, idempotency: { ...keyOf(owner + n, NOW_MS, sequence), owner } });
  const fill = (owner: string): number => {
    for (let n = 0; ; n++) if (write(owner, n).verdict === "full") return n;
  };
  assert.deepEqual([fill("a"), fill("b"), fill("c")], [KEYS_MAX - 4096, 3840, 240]);
  assert.equal(write("a", 0, 1).verdict, "honoured");
  store.restored(store.lastIndex, store.lasting());
  assert.deepEqual([store.keptKeys.Keys, store.keptKeys.Largest.Keys], [0, 0]);
});

test("in format 5, results, sweeps and snapshots are those of 0.8.0", async () => {
  const released = await loadRelease();
  for (let seed = 1; seed <= 10; seed++) {
    const pick = random(seed);
    let stores = [new StateStore(), new released.StateStore()] as StateStore[];
    const both = (command: Command): void => {
      const [own, old] = stores.map((store) => encode({ ...Object(apply(store, command)), lacksRoom: undefined }));
      assert.deepEqual([own, stores[0]!.hash()], [old, stores[1]!.hash()]);
    };
    both({ type: "level.set", level: 5 });
    both(kv.set("large", "x".repeat(seed === 1 ? 900_000 : 9)));
    let atMs = NOW_MS;
    for (let step = 0; step < 200; step++) {
      atMs += seed === 1 ? 0 : pick(40) === 0 ? (pick(3) - 1) * DAY_MS : pick(3) * (pick(4000) - 500.5);
      const startMs = pick(3) === 0 ? null : Math.floor(atMs) + pick(90_000) - 70_000;
      const idempotency = { ...keyOf(`s${pick(40)}`, startMs, step), owner: "a" };
      const read = { kind: "kv", verb: "get", key: "large", value: new Uint8Array(0), flags: 0, index: 0, session: "" };
      if (pick(5) === 0) both({ type: "idempotency.expire", limit: pick(4), atMs });
      else if (seed > 1 || step < 50) both({ type: "txn", operations: [read as StoreTxnOperation], idempotency, atMs });
      if (step === 100) stores = [copyOf(stores[1]!), released.StateStore.restore(stores[0]!.snapshot().records())];
      if (step === 150) for (const store of stores) store.restored(store.lastIndex, store.lasting());
    }
    assert.deepEqual(...(stores.map((store) => encode([...store.snapshot().records()])) as [unknown, unknown]));
  }
});

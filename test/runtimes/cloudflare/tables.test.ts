// A store backed by an object's SQLite must match the in-memory store in records, indexes, hash and answers. This must
// hold after any reads, and after reopening.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { SqlBlobs } from "../../../runtimes/cloudflare/storage/blobs.ts";
import { createTables, INLINE_BYTES_MAX, PART_BYTES } from "../../../runtimes/cloudflare/storage/schema.ts";
import { SqlTables } from "../../../runtimes/cloudflare/storage/tables.ts";
import { decode, encode } from "../../../src/codec/value.ts";
import { managementToken } from "../../../src/acl/new-token.ts";
import type { Command } from "../../../src/state/command.ts";
import { createOrderedMap, type OrderedMapView } from "../../../src/state/storage/ordered-map.ts";
import { TABLE_BY_NAME } from "../../../src/state/schema.ts";
import { StateRestorer, StateStore } from "../../../src/state/store.ts";
import { StoredMap } from "../../../src/state/storage/stored-map.ts";
import type { StateStorage } from "../../../src/state/storage/stored-tables.ts";
import { Tables } from "../../../src/state/tables.ts";
import { utf8 } from "../../../src/util/bytes.ts";
import { canonical, kv, random } from "../../state/fixtures.ts";
import { CHECKS, ExpiringGenerator, Generator, NODES, PREFIXES, SERVICES, SESSIONS } from "../../state/generator.ts";
import { FakeStorage } from "./fake-storage.ts";

function fake(): FakeStorage {
  const storage = new FakeStorage();
  createTables(storage.sql);
  return storage;
}
const over = (storage: FakeStorage): StateStorage => ({ tables: new SqlTables(storage), encode, decode });

/** Sorts the kinds, which have no defined order. */
function counts(store: StateStore): string {
  const { connectServiceInstances: kinds, ...others } = store.usage().value;
  return canonical([[...kinds].sort(), [...others.configEntries].sort(), { ...others, configEntries: null }]);
}

function sameStores(stored: StateStore, memory: StateStore): void {
  assert.equal(canonical([...stored.snapshot().records()]), canonical([...memory.snapshot().records()]));
  const { keys: _keys, held: _held, ...mark } = stored.mark();
  assert.deepEqual(mark, memory.mark());
  assert.equal(counts(stored), counts(memory));
  for (const prefix of PREFIXES) {
    assert.deepEqual(stored.kvKeys(prefix, "/"), memory.kvKeys(prefix, "/"));
    assert.deepEqual(stored.kvKeys(prefix, ""), memory.kvKeys(prefix, ""));
    assert.equal(canonical(stored.kvList(prefix)), canonical(memory.kvList(prefix)));
    assert.equal(stored.kvTouched(prefix), memory.kvTouched(prefix));
    for (const back of [1, 5, 50]) {
      const since = { key: prefix, recurse: true, index: Math.max(1, memory.lastIndex - back) };
      assert.equal(canonical(stored.kvSince(since)), canonical(memory.kvSince(since)));
    }
  }
  for (const id of SESSIONS) assert.equal(canonical(stored.session(id)), canonical(memory.session(id)));
}

/** Compares lookups of single nodes and services, before any full scan has loaded them. */
function sameLookUps(stored: StateStore, memory: StateStore): void {
  for (const name of NODES) {
    assert.equal(canonical(stored.nodeServices(name)), canonical(memory.nodeServices(name)));
    assert.equal(canonical(stored.nodeChecks(name)), canonical(memory.nodeChecks(name)));
    for (const id of CHECKS) assert.equal(canonical(stored.check(name, id)), canonical(memory.check(name, id)));
  }
  for (const name of SERVICES) {
    assert.equal(canonical(stored.healthService(name)), canonical(memory.healthService(name)));
    assert.equal(canonical(stored.serviceNodes(name.toUpperCase())), canonical(memory.serviceNodes(name)));
  }
}

for (const seed of [1, 2, 3, 4, 5]) {
  test(`the SQLite store matches the in-memory store, also after reopening, seed ${seed}`, () => {
    const storage = fake();
    const next = random(seed);
    const coin = random(seed + 100);
    const memory = new StateStore();
    let stored = new StateStore(over(storage));
    const hasDeadlines = seed > 3;
    const generator = hasDeadlines ? new ExpiringGenerator(next, memory) : new Generator(next, memory);
    if (hasDeadlines) for (const store of [memory, stored]) store.apply(2, { type: "level.set", level: 4 });
    for (let index = hasDeadlines ? 3 : 2; index < 400; index++) {
      const command: Command =
        next(40) === 0
          ? { type: "tombstone.reap", index: memory.tombstones().maxIndex - next(3) }
          : generator.command();
      // Some commands are forwarded writes, which may be repeated later.
      if (next(2) === 0) command.once = [`sender ${next(3)}`, Math.max(1, index - next(20)), next(30)];
      const inMemory = memory.apply(index, command);
      const onStorage = stored.apply(index, command);
      assert.equal(canonical(onStorage.result), canonical(inMemory.result), `${index}: ${JSON.stringify(command)}`);
      assert.deepEqual(onStorage.topics, inMemory.topics);
      if (next(10) === 0) {
        stored = new StateStore(over(storage), stored.mark());
        // Simulate rows written before weights existed.
        if (next(3) === 0)
          for (const { t, k } of storage.sql.exec("SELECT t, k FROM state WHERE t IN ('services', 'checks')").toArray())
            if (coin(2) === 0) storage.sql.exec("UPDATE state SET w = 0 WHERE t = ? AND k = ?", t, k);
        sameLookUps(stored, memory);
      }
      if (index % 20 !== 0) continue;
      sameStores(stored, memory);
      // The running account of memory equals a count of all rows.
      const { held, ...uncounted } = stored.mark();
      const recounted = new StateStore(over(storage), uncounted).held!.counts;
      const used = Object.entries(held!.bytes).filter(([, bytes]) => bytes > 0);
      assert.deepEqual({ bytes: Object.fromEntries(used), members: held!.members }, recounted);
    }
    sameStores(stored, memory);
    assert.deepEqual(stored.tombstones(), memory.tombstones());
    const copy = fake();
    const restorer = new StateRestorer(over(copy));
    for (const record of memory.snapshot().records()) restorer.add(record);
    const restored = restorer.finish();
    sameStores(restored, memory);
    sameStores(new StateStore(over(copy), restored.mark()), memory);
  });
}

test("Worker: a stored map and its views match the in-memory map for all kinds of Unicode keys", () => {
  const next = random(7);
  const letters = [
    "a",
    "b",
    "\0",
    "\u00e9",
    "\u07ff",
    "\u20ac",
    "\ud7ff",
    "\ue000",
    "\uffff",
    "\ud83d\ude00",
    "\ud800",
    "\udfff",
  ];
  const key = (): string => Array.from({ length: 1 + next(3) }, () => letters[next(letters.length)]).join("");
  const weigh = ({ weight }: { weight: number }): number => weight;
  const stored = new StoredMap(over(fake()), "map", weigh);
  const memory = createOrderedMap(weigh);
  const views: [OrderedMapView<unknown>, OrderedMapView<unknown>][] = [];
  for (let step = 0; step < 3000; step++) {
    const at = key();
    if (next(3) === 0) assert.equal(canonical(stored.delete(at)), canonical(memory.delete(at)));
    else {
      const value = { weight: next(1000), text: "x".repeat(next(9) === 0 ? 5000 : 3) };
      assert.equal(canonical(stored.set(at, value)), canonical(memory.set(at, value)));
    }
    if (next(300) === 0) views.push([stored.snapshot(), memory.snapshot()]);
    if (step % 100 !== 0) continue;
    const from = next(4) === 0 ? null : key();
    const to = next(4) === 0 ? null : key();
    assert.equal(stored.size, memory.size);
    assert.equal(stored.maxWeight(from, to), memory.maxWeight(from, to));
    assert.ok(canonical([...stored.scan(from, to)]) === canonical([...memory.scan(from, to)]));
    assert.equal(canonical(stored.first(from ?? undefined)), canonical(memory.first(from ?? undefined)));
    assert.equal(canonical(stored.last()), canonical(memory.last()));
    for (const [a, b] of views) assert.ok(canonical([...a.scan(from, to)]) === canonical([...b.scan(from, to)]));
  }
  assert.ok(views.length > 3 && memory.size > 100, "there was something to compare");
});

test("Worker: a scan of a stored map's view does not see concurrent writes", () => {
  const stored = new StoredMap<number>(over(fake()), "map");
  for (let at = 0; at < 200; at++) stored.set(`k${String(at).padStart(3, "0")}`, at);
  const view = stored.snapshot();
  const found: number[] = [];
  for (const [key, value] of view.scan()) {
    found.push(value);
    // Modify rows on both sides of the read position.
    stored.set(`${key}-new`, -1);
    stored.delete(`k${String(value + 50).padStart(3, "0")}`);
    stored.set(`k${String(value + 7).padStart(3, "0")}`, -2);
  }
  assert.deepEqual(
    found,
    Array.from({ length: 200 }, (_, at) => at),
  );
});

test("writing a key to a Durable Object writes one row of its state tables", () => {
  const storage = fake();
  const tables = over(storage);
  const store = new StateStore(tables);
  store.apply(2, kv.set("a", "1", 0));
  const before = storage.written;
  store.apply(3, kv.set("a", "2", 0));
  assert.equal(storage.written - before, 1);
});

test("Worker: a key range scan decodes only the values that it needs", () => {
  let decoded = 0;
  const counted = (bytes: Uint8Array): unknown => {
    decoded += 1;
    return decode(bytes);
  };
  const stored = new StateStore({ ...over(fake()), decode: counted });
  const value = "x".repeat(10_000);
  for (let at = 0; at < 100; at += 1) stored.apply(at + 2, kv.set(`k${at}`, value));
  decoded = 0;
  const { Versions } = stored.kvRange({ prefix: "k", after: "", versionsMax: 512, bytesMax: 25_000 }).value;
  assert.equal(Versions.length, 2);
  stored.visitKeys("k", "k", () => true);
  // The third row is decoded, but exceeds the limit.
  assert.equal(decoded, 3);
});

test("Worker: a record over SQLite's row size limit reads back whole, and is deleted completely", () => {
  const storage = fake();
  const table = new SqlTables(storage).table("kv");
  const large = new Uint8Array(3 * PART_BYTES + 7).map((_, at) => at % 251);
  table.set("a", large, 5);
  table.set("b", large.subarray(0, PART_BYTES), 1);
  assert.deepEqual(table.get("a"), large);
  assert.deepEqual(table.last(), ["b", large.subarray(0, PART_BYTES)]);
  assert.deepEqual([...table.rows(null, "b")], [["a", large]]);
  assert.deepEqual([...table.heavier(null, null, 4)], [["a", large]]);
  assert.equal(table.size, 2);
  // Another instance of the object shortens it.
  const next = new SqlTables(storage).table("kv");
  next.set("a", large.subarray(0, 2 * PART_BYTES), 5);
  assert.deepEqual(next.get("a"), large.subarray(0, 2 * PART_BYTES));
  next.delete("a");
  next.set("b", large, 1);
  next.clear();
  assert.equal(storage.sql.exec("SELECT t FROM state UNION SELECT t FROM state_large").toArray().length, 0);
});

/** The size of the value that a row holds itself. */
const INLINE = "CASE typeof(v) WHEN 'blob' THEN length(v) ELSE 0 END";

test("Worker: a large value is stored outside the lookup table, and removed when replaced or deleted", () => {
  const storage = fake();
  const sizes = (): unknown[] => [
    ...storage.sql.exec(`SELECT (SELECT max(${INLINE}) FROM state), (SELECT count(*) FROM state_large)`).raw(),
  ];
  const large = new Uint8Array(INLINE_BYTES_MAX + 1).fill(7);
  // Released versions kept it in its row.
  storage.sql.exec("INSERT INTO state VALUES ('kv', ?, 1, ?)", utf8("a"), large);
  const table = new SqlTables(storage).table("kv");
  assert.deepEqual(table.get("a"), large);
  for (const key of ["a", "b"]) table.set(key, large, 1);
  assert.deepEqual(sizes(), [[0, 2]]);
  const next = new SqlTables(storage).table("kv");
  next.set("a", new Uint8Array(10), 2);
  assert.deepEqual([next.get("a"), next.get("b")], [new Uint8Array(10), large]);
  next.delete("b");
  assert.deepEqual(sizes(), [[10, 0]]);
});

test("Worker: the trigger that versions up to 0.7.0 left for a rollback is dropped, and never fires", () => {
  const storage = fake();
  const { sql } = storage;
  const large = new Uint8Array(INLINE_BYTES_MAX + 1).fill(7);
  new SqlTables(storage).table("kv").set("a", large, 1);
  sql.exec("CREATE TRIGGER downgrade AFTER DELETE ON blob_part WHEN old.id = 0 BEGIN DELETE FROM state_large; END");
  sql.exec("INSERT INTO blob_part (id, part) VALUES (0, 0)");
  assert.ok(new SqlBlobs(storage));
  for (const rows of ["sqlite_master WHERE type = 'trigger'", "blob_part"])
    assert.deepEqual([...sql.exec(`SELECT count(*) FROM ${rows}`).raw()], [[0]]);
  assert.deepEqual(new SqlTables(storage).table("kv").get("a"), large);
});

test("Worker: a scan of large values keeps only a few in memory at a time", () => {
  let decoded = 0;
  const stored = new StoredMap({ ...over(fake()), decode: (bytes) => (decoded++, decode(bytes)) }, "map");
  for (let at = 0; at < 9; at++) stored.set(`k${at}`, new Uint8Array(600_000));
  let seen = 0;
  for (const [key] of stored.snapshot().scan()) assert.ok(key === `k${seen++}` && decoded <= seen + 1);
  assert.equal(seen, 9);
});

test("a Durable Object finds a token and the next expiry after waking, without reading all tokens", (t) => {
  const storage = over(fake());
  const before = Object.assign(new Tables(storage), { formatVersion: 2 });
  for (let n = 0; n < 500; n++) {
    const fields = { AccessorID: `a${n}`, SecretID: `s${n}`, Description: "", CreateTime: 0, ExpirationTime: 900 - n };
    before.writeRow(TABLE_BY_NAME.get("aclTokens")!, `a${n}`, null, managementToken(fields));
  }
  let rows = 0;
  const counting: StateStorage = { ...storage, decode: (bytes) => (rows++, decode(bytes)) };
  const { aclTokens } = Object.assign(new Tables(counting), { formatVersion: 2 });
  assert.equal(aclTokens.withSecret("s7")?.AccessorID, "a7");
  assert.equal(aclTokens.withSecret("unknown"), null);
  assert.equal(aclTokens.expiring(1)[0]?.AccessorID, "a499");
  t.diagnostic(`${rows} rows`);
  assert.ok(rows < 50);
});

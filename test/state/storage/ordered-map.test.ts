import assert from "node:assert/strict";
import { test } from "node:test";
import { BPlusTree } from "../../../src/state/storage/bplus-tree.ts";
import { collect, createOrderedMap, hasPrefix, type OrderedMapView } from "../../../src/state/storage/ordered-map.ts";
import { random } from "../fixtures.ts";

interface Item {
  name: string;
  weight: number;
}

/** What the map should hold, as a sorted array. */
function sorted(model: Map<string, Item>): [string, Item][] {
  return [...model].sort(([a], [b]) => (a < b ? -1 : 1));
}

function inRange(entries: [string, Item][], from: string | null, to: string | null): [string, Item][] {
  return entries.filter(([key]) => (from === null || key >= from) && (to === null || key < to));
}

/** Compares by identity first, because `deepEqual` is slow on thousands of entries. */
function sameEntries(found: readonly (readonly [string, Item])[], expected: readonly [string, Item][]): void {
  const isSame = ([key, item]: readonly [string, Item], at: number): boolean =>
    key === expected[at]![0] && item === expected[at]![1];
  if (found.length !== expected.length || !found.every(isSame)) assert.deepEqual(found, expected);
}

function agree(map: OrderedMapView<Item>, model: Map<string, Item>, next: (n: number) => number): void {
  const entries = sorted(model);
  assert.equal(map.size, model.size);
  sameEntries([...map.scan()], entries);
  assert.deepEqual(map.first(), entries[0]);
  assert.deepEqual(map.last(), entries.at(-1));
  for (let i = 0; i < 20; i++) {
    const from = next(5) === 0 ? null : randomKey(next);
    const to = next(5) === 0 ? null : randomKey(next);
    const expected = inRange(entries, from, to);
    sameEntries([...map.scan(from, to)], expected);
    const visited: [string, Item][] = [];
    map.visit(from, to, (value, key) => {
      visited.push([key, value]);
    });
    sameEntries(visited, expected);
    assert.equal(map.maxWeight(from, to), Math.max(0, ...expected.map(([, item]) => item.weight)), `${from} to ${to}`);
    const above = next(1000);
    const heavy: [string, Item][] = [];
    map.visitAbove(from, to, above, (value, key) => {
      heavy.push([key, value]);
    });
    sameEntries(
      heavy,
      expected.filter(([, { weight }]) => weight > above),
    );
    if (from !== null) {
      assert.deepEqual(
        map.first(from),
        entries.find(([key]) => key >= from),
      );
      assert.equal(map.get(from), model.get(from));
      assert.equal(map.has(from), model.has(from));
    }
  }
}

function randomKey(next: (n: number) => number): string {
  return `${"abc"[next(3)]}/${next(40)}/${next(40)}`;
}

for (const seed of [1, 2, 3]) {
  test(`an ordered map and its snapshots match a sorted array under random writes, seed ${seed}`, () => {
    const next = random(seed);
    const map = createOrderedMap<Item>((item) => item.weight);
    const model = new Map<string, Item>();
    const kept: { view: OrderedMapView<Item>; model: Map<string, Item> }[] = [];
    for (let step = 0; step < 12_000; step++) {
      const key = randomKey(next);
      // The map grows, shrinks to nothing, and grows again.
      const shrink = step > 6000 && step < 10_000;
      if (next(10) < (shrink ? 8 : 3)) {
        const victim = shrink && model.size > 0 && next(2) === 0 ? (map.first(key) ?? map.first())![0] : key;
        assert.equal(map.delete(victim), model.get(victim));
        model.delete(victim);
      } else {
        const item = { name: key, weight: next(1000) };
        assert.equal(map.set(key, item), model.get(key));
        model.set(key, item);
      }
      if (step % 1500 === 0) kept.push({ view: map.snapshot(), model: new Map(model) });
      if (step % 1000 === 0) agree(map, model, next);
    }
    for (const { view, model: then } of kept) agree(view, then, next);
    for (const key of model.keys()) {
      map.delete(key);
      model.delete(key);
    }
    agree(map, model, next);
    assert.equal(map.first(), undefined);
  });
}

test("an ordered map holds all keys after loading in ascending or descending order", () => {
  for (const descending of [false, true]) {
    const map = createOrderedMap<number>((value) => value);
    const keys = Array.from({ length: 20_000 }, (_, i) => String(i).padStart(6, "0"));
    for (const key of descending ? keys.toReversed() : keys) map.set(key, Number(key));
    assert.deepEqual(
      [...map.scan()].map(([key]) => key),
      keys,
    );
    assert.equal(map.maxWeight("001000", "001010"), 1009);
    for (const key of keys) if (Number(key) % 3 !== 0) map.delete(key);
    assert.equal(map.size, Math.ceil(20_000 / 3));
    assert.equal(map.maxWeight(null, "000101"), 99);
  }
});

test("concurrent writes do not affect a scan of an ordered map's snapshot", () => {
  const map = createOrderedMap<number>();
  for (let i = 0; i < 1000; i++) map.set(`k${i}`, i);
  const expected = [...map.scan()];
  const seen: [string, number][] = [];
  for (const entry of map.snapshot().scan()) {
    seen.push(entry);
    map.delete(entry[0]);
    map.set(`new${entry[1]}`, entry[1]);
  }
  assert.deepEqual(seen, expected);
  assert.equal(map.size, 1000);
});

test("an ordered map sorts its keys by UTF-16 code unit", () => {
  const keys = ["", "A", "a", "a\u0000", "a\u0000b", "aa", "é", "\ud800\udc00", "\uffff"];
  const map = createOrderedMap<number>();
  for (const key of keys.toReversed()) map.set(key, 0);
  assert.deepEqual(
    [...map.scan()].map(([key]) => key),
    keys,
  );
});

test("an ordered map's prefix searches treat the prefix as plain text", () => {
  const map = createOrderedMap<number>();
  for (const [i, key] of ["a", "ab", "ab\uffff", "ab\uffffc", "ac", "b"].entries()) map.set(key, i);
  assert.deepEqual(collect(map, "ab"), [1, 2, 3]);
  assert.deepEqual(collect(map, ""), [0, 1, 2, 3, 4, 5]);
  assert.deepEqual(collect(map, "ab\uffff"), [2, 3]);
  assert.equal(hasPrefix(map, "ac"), true);
  assert.equal(hasPrefix(map, "ad"), false);
  assert.equal(hasPrefix(createOrderedMap<number>(), ""), false);
});

test("iterating an ordered map stops when the callback returns false", () => {
  const map = createOrderedMap<number>();
  for (let i = 0; i < 500; i++) map.set(String(i).padStart(3, "0"), i);
  const seen: number[] = [];
  map.visit("100", null, (value) => {
    seen.push(value);
    return seen.length < 3;
  });
  assert.deepEqual(seen, [100, 101, 102]);
});

for (const seed of [1, 2, 3])
  test(`an ordered map's range operations match single-key operations, seed ${seed}`, () => {
    const next = random(seed);
    const map = new BPlusTree<Item>((item) => item.weight);
    let model = new Map<string, Item>();
    const kept: { view: OrderedMapView<Item>; model: Map<string, Item> }[] = [];
    for (let step = 0; step < 24; step++) {
      const keys = Array.from({ length: next(5000) }, () => `${randomKey(next)}/${next(4)}`);
      const item = { name: "run", weight: next(1000) };
      map.setAll(step % 5 === 0 ? keys : keys.sort(), item);
      for (const key of keys) model.set(key, item);
      if (step % 8 === 0) kept.push({ view: map.snapshot(), model: new Map(model) });
      const [first, last] = step === 12 ? ["", "z"] : [randomKey(next), randomKey(next)].sort();
      const putBack = map.deleteRange(first!, last!);
      if (step % 3 === 1) putBack();
      else model = new Map([...model].filter(([key]) => key < first! || key > last!));
      assert.equal(map.size, model.size);
      if (step % 8 === 4) agree(map, model, next);
    }
    for (const { view, model: then } of kept) agree(view, then, next);
  });

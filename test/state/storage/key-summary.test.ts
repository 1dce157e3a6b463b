// Whatever a summary says must be exact, however much it has had to forget.
import assert from "node:assert/strict";
import { test } from "node:test";
import { encode } from "../../../src/codec/value.ts";
import { KeySummary } from "../../../src/state/storage/key-summary.ts";
import { random } from "../fixtures.ts";

for (const isInOrder of [true, false])
  test(`a key summary is exact and small, with indexes ${isInOrder ? "in order" : "as a snapshot has them"}`, () => {
    const next = random(7);
    const truth = new Map<string, number>();
    let summary = new KeySummary(0);
    const under = (prefix: string): string[] => [...truth.keys()].filter((key) => key.startsWith(prefix));
    const latestOf = (keys: string[]): number => keys.reduce((most, key) => Math.max(most, truth.get(key)!), 0);
    const indexOf = (prefix: string): number => latestOf(under(prefix));
    for (let step = 1; step <= 1500; step++) {
      const key = `top${next(4)}/${next(200)}/${isInOrder ? next(2) : step}`;
      const index = isInOrder ? step : 1 + next(5000);
      truth.set(key, index);
      summary.note(key, index);
      if (next(50) === 0) summary = new KeySummary(summary.save());
      const part = key.slice(0, 6);
      if (next(100) === 0 && summary.indexOf(part) === undefined) summary.learn(part, indexOf(part));
      const latest = indexOf("");
      for (const prefix of ["", key.slice(0, 5), part, key.replace(/\d+$/, ""), `top0/${next(200)}/`]) {
        const keys = under(prefix);
        const wanted = latestOf(keys);
        assert.equal(summary.indexOf(prefix) ?? wanted, wanted, prefix);
        const since = Math.max(0, latest - next(100));
        const changed = keys.filter((name) => truth.get(name)! > since);
        assert.deepEqual(summary.changedAfter(prefix, since) ?? changed.toSorted(), changed.toSorted());
      }
      assert.equal(summary.latest, latest);
    }
    for (const busy of ["", "top0/", "top1/", "top2/", "top3/"]) assert.equal(summary.indexOf(busy), indexOf(busy));
    assert.deepEqual(summary.changedAfter("", summary.latest), []);
    assert.ok(encode(summary.save()).length < 3000);
  });

import assert from "node:assert/strict";
import { test } from "node:test";
import { TurnScheduler } from "../../src/host/long-work-turns.ts";
import { traitsOf } from "../../src/host/traits.ts";
import { finish, SharedWork, sorted } from "../../src/util/interruptible-work.ts";

function setUp(rowsMax = 100) {
  const timers = { traits: traitsOf({}), now: 0, due: [], after: (_ms, fire) => timers.due.push(fire) };
  const done = {};
  function* work(name, rows, msARow = 0) {
    for (let row = 0; row < rows; row++) {
      done[name] = (done[name] ?? 0) + 1;
      timers.now += msARow;
      yield 1;
    }
    return name;
  }
  const turn = (count = 1) => {
    for (let each = 0; each < count; each++) timers.due.shift()?.();
  };
  return { turns: new TurnScheduler(timers, rowsMax), timers, done, work, turn };
}

test("long work yields to the event loop at its row limit, even if the clock stands still", async () => {
  const { turns, timers, done, work, turn } = setUp();
  const result = turns.run(work("a", 250), { token: "" });
  assert.deepEqual(done, {});
  turn();
  assert.deepEqual(done, { a: 100 });
  turn(2);
  assert.equal(await result, "a");
  assert.equal(timers.due.length, 0);
});

test("long work yields to the event loop early if its rows are slow", () => {
  const { turns, done, work, turn } = setUp(10_000);
  void turns.run(work("a", 10_000, 0.125), { token: "" });
  turn();
  assert.deepEqual(done, { a: 32 });
});

test("long work shares the event loop equally between callers, regardless of their request counts", () => {
  const { turns, done, work, turn } = setUp();
  for (let each = 0; each < 8; each++) void turns.run(work("greedy", 10_000), { token: "greedy" });
  void turns.run(work("modest", 10_000), { token: "modest" });
  turn(10);
  assert.deepEqual(done, { greedy: 500, modest: 500 });
});

test("long work stops when its client disconnects, but shared work continues for the other clients", async () => {
  const { turns, timers, done, work, turn } = setUp();
  const shared = new SharedWork(work("a", 250));
  let leave;
  void turns.run(shared.join(), { token: "", onGone: (gone) => ((leave = gone), () => {}) });
  turn();
  leave();
  turn(5);
  assert.deepEqual([done, timers.due.length], [{ a: 100 }, 0]);
  const result = turns.run(shared.join(), { token: "" });
  turn(2);
  assert.deepEqual([await result, done], ["a", { a: 250 }]);
});

test("an error in shared work is delivered only to the callers that share the work", async () => {
  const { turns, work, turn } = setUp();
  const shared = new SharedWork(
    (function* failing() {
      yield 1;
      throw new Error("bad row");
    })(),
  );
  const all = [shared.join(), shared.join(), work("a", 1)].map((each) => turns.run(each, { token: "" }));
  turn();
  const outcomes = await Promise.allSettled(all);
  assert.deepEqual(
    outcomes.map(({ reason, value }) => reason?.message ?? value),
    ["bad row", "bad row", "a"],
  );
});

test("the incremental sort is stable", () => {
  const rows = Array.from({ length: 1000 }, (_, at) => ({ at, rank: (at * 7919) % 13 }));
  const byRank = (a, b) => a.rank - b.rank;
  assert.deepEqual(finish(sorted(rows, byRank)), rows.toSorted(byRank));
});

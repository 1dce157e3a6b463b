import assert from "node:assert/strict";
import { test } from "node:test";
import {
  isRequestId,
  isWriteId,
  type RequestId,
  RequestIds,
  RequestOutcomes,
} from "../../../src/rpc/forward/deduplicate-commands.ts";
import { OperationalError } from "../../../src/types/error.ts";

let seed = 0;
const source = (): RequestIds => {
  seed += 1;
  return new RequestIds((length) => new Uint8Array(length).fill(seed));
};

test("request IDs are recognizable, and unique within and across processes", () => {
  const a = source();
  const b = source();
  const ids = [a.next(), a.next(), b.next(), b.next()];
  assert.equal(new Set(ids.map(String)).size, 4);
  for (const id of ids) assert.ok(isRequestId(id));
  for (const other of [undefined, null, "", [], ["", 1], [ids[0]![0], 1.5], [ids[0]![0], 1, 2]])
    assert.equal(isRequestId(other), false, JSON.stringify(other));
});

test("a write ID is unique across processes, and identifies the sender's oldest pending write", () => {
  const ids = source();
  const first = ids.nextWriteId();
  const second = ids.nextWriteId();
  const third = ids.nextWriteId();
  assert.deepEqual(
    [first, second, third].map(([, ...numbers]) => numbers),
    [
      [1, 0],
      [2, 1],
      [3, 2],
    ],
  );
  ids.writeEnded(second);
  assert.deepEqual(ids.nextWriteId().slice(1), [4, 3]);
  ids.writeEnded(first);
  assert.deepEqual(ids.nextWriteId().slice(1), [5, 2]);
  const other = source().nextWriteId();
  assert.notEqual(other[0], first[0]);
  for (const name of [first, other]) assert.ok(isWriteId(name));
  for (const wrong of [
    null,
    "",
    [],
    ["", 1, 0],
    [first[0], 1],
    [first[0], 1, 1],
    [first[0], 1.5, 0],
    [first[0], 1, -1],
  ])
    assert.equal(isWriteId(wrong), false, JSON.stringify(wrong));
});

test("RPC: a repeated command runs once and gets the same result, even while it is in flight", async () => {
  const outcomes = new RequestOutcomes(() => 0);
  const id = source().next();
  let done = 0;
  let finish = (_value: string): void => {};
  const act = (): Promise<string> => {
    done += 1;
    return new Promise((resolve) => (finish = resolve));
  };
  const first = outcomes.once(id, act);
  const second = outcomes.once(id, act);
  finish("answer");
  assert.deepEqual(await Promise.all([first, second, outcomes.once(id, act)]), ["answer", "answer", "answer"]);
  assert.deepEqual([done, outcomes.repeated], [1, 2]);
});

test("RPC: a retry of a refused command gets the same refusal without running again", async () => {
  const outcomes = new RequestOutcomes(() => 0);
  const id = source().next();
  let done = 0;
  const act = (): never => {
    done += 1;
    throw new OperationalError("not-leader", "node is not the leader");
  };
  await assert.rejects(outcomes.once(id, act), { code: "not-leader" });
  await assert.rejects(outcomes.once(id, act), { code: "not-leader" });
  assert.equal(done, 1);
});

test("RPC deduplication: a result expires after a minute, and a later retry gets an unknown outcome", async () => {
  let nowMs = 0;
  const outcomes = new RequestOutcomes(() => nowMs);
  const ids = source();
  const first = ids.next();
  const late = ids.next();
  await outcomes.once(first, () => 1);
  await Promise.resolve();
  nowMs = 59_999;
  assert.equal(await outcomes.once(first, () => 2), 1);
  nowMs = 60_001;
  await outcomes.once(late, () => 2);
  await assert.rejects(
    outcomes.once(first, () => 3),
    { code: "outcome-unknown" },
  );
  assert.equal(await outcomes.once(ids.next(), () => 4), 4);
  assert.equal(await outcomes.once(source().next(), () => 5), 5);
});

test("RPC deduplication keeps a limited number of results, and may evict calls still in flight", async () => {
  const outcomes = new RequestOutcomes(() => 0);
  const ids = source();
  const stuck = ids.next();
  void outcomes.once(stuck, () => new Promise(() => {}));
  let last: RequestId = stuck;
  for (let i = 0; i < 40_000; i += 1) {
    last = ids.next();
    await outcomes.once(last, () => i);
  }
  assert.ok(outcomes.size <= 32_768, `${outcomes.size}`);
  assert.equal(await outcomes.once(last, () => -1), 39_999);
  await assert.rejects(
    outcomes.once(stuck, () => 1),
    { code: "outcome-unknown" },
  );
});

test("a large write that later calls have overtaken still runs, and only once", async () => {
  let nowMs = 0;
  const outcomes = new RequestOutcomes(() => nowMs);
  const bootId = "0".repeat(24);
  await outcomes.once([bootId, 3], () => 0);
  nowMs = 70_000;
  let runs = 0;
  for (let copies = 0; copies < 2; copies++) assert.equal(await outcomes.once([bootId, 1], () => ++runs, "", true), 1);
  await assert.rejects(
    outcomes.once([bootId, 2], () => ++runs),
    { code: "outcome-unknown" },
  );
});

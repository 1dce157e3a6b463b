// Writes of one key keep their order, whether they leave on a stream or as separate requests.
import assert from "node:assert/strict";
import { test } from "node:test";
import { PACED_CALL_BYTES_MAX } from "../../runtimes/peer-frames.ts";
import { streamPair } from "./stream-pair.ts";

test("a small write does not overtake a large one of its key that waits for the stream", async () => {
  const { call, pass, arrived } = streamPair({ openMs: 300 });
  call(400_000, "kv a");
  await pass(150);
  call(10, "kv a");
  call(11, "kv b");
  await pass(100);
  assert.deepEqual(arrived, [11]);
  await pass(1000);
  assert.deepEqual(arrived, [11, 400_000, 10]);
});

test("a write on a new stream does not overtake the request that went ahead of the stream", async () => {
  const { call, pass, arrived } = streamPair({ requestMs: () => 500 });
  call(1, "kv a");
  await pass(100);
  call(2, "kv a");
  call(3, "kv b");
  await pass(1000);
  assert.deepEqual(arrived, [3, 1, 2]);
});

test("a small request that is lost holds up later writes only briefly", async () => {
  const { call, pass, arrived } = streamPair({ requestMs: () => Infinity });
  call(1, "");
  call(2, "");
  await pass(2000);
  assert.deepEqual(arrived, [2]);
});

test("a write that is too large for the stream keeps its place, also if one behind it is given up", async () => {
  const huge = PACED_CALL_BYTES_MAX + 1;
  const { call, pass, arrived, opened } = streamPair({ requestMs: (bytes) => (bytes === huge ? 30_000 : 1) });
  await opened();
  call(huge, "kv a");
  const givenUp = call(1, "kv a");
  call(2, "kv a");
  call(3);
  givenUp.seen.carrier!.timeOut();
  await pass(31_000);
  assert.deepEqual([arrived, givenUp.outcome], [[3, huge, 2], "timeout"]);
});

test("a write that is too large for the stream does not overtake one that is still queued there", async () => {
  const { call, pass, arrived, opened } = streamPair();
  await opened();
  call(400_000, "kv a");
  call(PACED_CALL_BYTES_MAX + 1, "kv a");
  await pass(1000);
  assert.deepEqual(arrived, [400_000, PACED_CALL_BYTES_MAX + 1]);
});

test("thousands of writes that wait for the stream all arrive, those of each key in order", async () => {
  const { call, pass, arrived } = streamPair({ openMs: 300 });
  const sizes = Array.from({ length: 3000 }, (_, at) => at);
  for (const size of sizes) call(size, `kv ${size % 500}`);
  await pass(400);
  const byKey = (all: number[]) => all.toSorted((a, b) => (a % 500) - (b % 500));
  assert.deepEqual(byKey(arrived), byKey(sizes));
});

test("a renewal or a ping, which has no subject, takes one round trip beside queued large writes", async () => {
  const { call, pass, opened } = streamPair();
  await opened();
  const writes = Array.from({ length: 100 }, (_, at) => call(250_000, at % 2 === 0 ? "" : "session "));
  await pass(15);
  const renewal = call(100);
  await pass(10);
  assert.deepEqual([renewal.outcome, writes[0]!.outcome], ["answered", null]);
});

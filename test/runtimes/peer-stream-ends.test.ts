// What the two ends of a stream do after a stall, and with a call that is given up.
import assert from "node:assert/strict";
import { test } from "node:test";
import { streamPair } from "./stream-pair.ts";

for (const [who, callerMs, listenerMs] of [
  ["the caller", 11_000, 0],
  ["the whole machine", 40_000, 40_000],
] as const)
  test(`a stall of ${who} closes no stream and loses no reply`, async () => {
    const { peers, caller, listener, call, pass, opened } = streamPair({ workMs: 100 });
    await opened();
    const write = call(10);
    await pass(50);
    caller.stall(callerMs);
    listener.stall(listenerMs);
    await pass(callerMs + 5000);
    assert.deepEqual([write.outcome, peers.open], ["answered", 1]);
  });

test("a caller that stalls again and again still gives up a silent peer", async () => {
  const { caller, listener, call, pass, opened } = streamPair();
  await opened();
  listener.stall(Infinity);
  const write = call(10);
  for (let stalls = 0; stalls < 5; stalls++) {
    caller.stall(5000);
    await pass(5010);
  }
  assert.equal(write.outcome, "outcome-unknown");
});

test("the reply to a call that was given up stays at the listener, and other replies do not", async () => {
  const { caller, call, pass, opened } = streamPair({ workMs: 1000, replyBytes: 2_000_000 });
  await opened();
  const givenUp = call(10);
  const other = call(10);
  await pass(500);
  givenUp.seen.carrier!.timeOut();
  await pass(5000);
  assert.deepEqual([other.outcome, Math.round(caller.receivedBytes / 1_000_000)], ["answered", 2]);
});

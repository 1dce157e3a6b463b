// When a held session is renewed.
import assert from "node:assert/strict";
import { test } from "node:test";
import { holdSession } from "../../../src/client/locks/held-session.ts";
import { FakeClock } from "../fake-clock.ts";

test("a session with a TTL of 10 s is kept while each reply takes 3 s", async () => {
  const clock = new FakeClock();
  const sentAt: number[] = [];
  const late = (answer: unknown) => () => {
    sentAt.push(clock.now());
    return clock.sleep(3_000).then(() => answer);
  };
  const holding = holdSession({ create: late("id"), renew: late({}) } as never, {}, 10_000, clock);
  await clock.advance(21_000);
  const session = await holding;
  assert.equal(session.lost.aborted, false);
  assert.deepEqual(sentAt, [0, 5_000, 10_000, 15_000, 20_000]);
  session.abandon();
});

test("a renewal that fails late is retried at once, and one that fails at once is retried after a pause", async () => {
  const clock = new FakeClock();
  const sentAt: number[] = [];
  const failsAfterMs = [2_000, 0];
  const renew = async () => {
    sentAt.push(clock.now());
    const ms = failsAfterMs.shift();
    if (ms === undefined) return {};
    await clock.sleep(ms);
    throw new Error("the connection was closed");
  };
  const session = await holdSession({ create: async () => "id", renew } as never, {}, 10_000, clock);
  await clock.advance(9_000);
  assert.deepEqual(sentAt, [5_000, 7_000, 8_000]);
  session.abandon();
});

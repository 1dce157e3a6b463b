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

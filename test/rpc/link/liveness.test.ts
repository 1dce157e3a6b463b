// When a call fails: after a silence that follows the round trip, or below the lowest rate, and never for its size.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Timers } from "../../../src/host/timers.ts";
import { Link } from "../../../src/rpc/link/link.ts";
import { type CallTerms, TrackedCall } from "../../../src/rpc/link/liveness.ts";
import { ping } from "../../../src/rpc/servers/ping.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { VirtualClock } from "../../host/virtual-clock.ts";

const MB = 1_000_000;

/** A call on a stream. `run` passes time, in which the stream hears something in each step if `isMoving` says so. */
function start(terms: CallTerms, { roundTripMs = 0, bytes = 100, isConfirmed = true } = {}) {
  const clock = new VirtualClock();
  const timers = new Timers(clock);
  clock.wake = () => timers.wake();
  const link = new Link(clock.now);
  link.measured(roundTripMs);
  let heardMs = 0;
  let failedMs: number | null = null;
  const carrier = {
    isConfirmed,
    replyBytes: 0,
    get quietMs() {
      return clock.at - heardMs;
    },
    timeOut: () => void (failedMs = clock.at),
  };
  const call = new TrackedCall(link, timers, terms, bytes);
  call.carriedBy(carrier);
  const hear = () => void (heardMs = clock.at);
  /** Returns the second in which the call has failed, or null. */
  const run = (ms: number, isMoving: () => boolean = () => false): number | null => {
    for (let passedMs = 0; passedMs < ms; passedMs += 100) {
      if (failedMs !== null) break;
      if (isMoving()) hear();
      clock.advance(100);
    }
    return failedMs === null ? null : Math.round(failedMs / 100) / 10;
  };
  return { clock, timers, link, call, carrier, hear, run };
}

for (const [roundTripMs, seconds] of [
  [0, 1],
  [100, 1.8],
  [600, 5.8],
  [60_000, 16],
] as const)
  test(`a silent peer at a round trip of ${roundTripMs} ms is given up after ${seconds} s, whatever the size`, () => {
    for (const bytes of [100, 4 * MB])
      assert.equal(start({ kind: "bulk" }, { roundTripMs, bytes }).run(60_000), seconds);
  });

// From the simulator's seed 52691195, with --seconds 100: a thawed leader then committed nothing for 17 s.
test("a call that began after a stall is given up by the round trip that the link has measured since", () => {
  const { link, run } = start({ kind: "bulk", workMs: 2000 }, { roundTripMs: 7000 });
  assert.equal(run(500), null);
  link.measured(0);
  assert.equal(run(60_000), 2);
});

test("a large call lasts as long as it moves, and fails soon after it stops", () => {
  const { run } = start({ kind: "bulk", workMs: 2000 }, { bytes: 4 * MB });
  assert.equal(
    run(130_000, () => true),
    null,
  );
  assert.equal(run(60_000), 131.9);
});

test("a peer that only trickles is given up at 16 kbit/s", () => {
  assert.equal(
    start({ kind: "bulk" }, { bytes: 100_000 }).run(600_000, () => true),
    51,
  );
  for (const [bytesAStep, outcome] of [
    [100, 2],
    [250, null],
  ] as const) {
    const { run, carrier } = start({ kind: "request" });
    const failed = run(600_000, () => (carrier.replyBytes += bytesAStep) > 0);
    assert.equal(failed && Math.round(failed), outcome);
  }
});

test("a peer that lives but does not answer gets its work time, and five minutes more if that is open-ended", () => {
  const failsAfter = (isOpenEnded: boolean) =>
    start({ kind: "request", workMs: 3000, isOpenEnded }).run(600_000, () => true);
  assert.deepEqual([failsAfter(false), failsAfter(true)], [3, 303]);
  assert.equal(start({ kind: "request", workMs: 3000, isOpenEnded: true }).run(600_000), 3);
});

test("without reports of progress the limit grows with the size, also for the calls beside it", () => {
  const { run, link, call, timers } = start({ kind: "request" }, { bytes: 160_000, isConfirmed: false });
  const beside = () => new TrackedCall(link, timers, { kind: "request" }, 100).timeoutMs;
  assert.deepEqual([call.timeoutMs, beside(), run(60_000)], [11_000, 11_000, 11]);
  call.end();
  assert.deepEqual([beside(), timers.pending], [1000, 0]);
});

for (const [what, sizes, isHeard, seconds] of [
  ["many uploads to a frozen peer fails after about a minute", Array(24).fill(400_000), false, 66.5],
  ["many uploads to a peer that answers others gets the time for all", Array(24).fill(400_000), true, 601],
  ["one huge upload gets the time for it", [4 * MB, 400_000], false, 251],
] as const)
  test(`without reports of progress, a call beside ${what}`, () => {
    const { run, link, timers } = start({ kind: "request" }, { isConfirmed: false });
    const uploads = sizes.map((bytes) => new TrackedCall(link, timers, { kind: "request" }, bytes));
    const failed = run(700_000, () => (isHeard && link.heard(), false));
    for (const upload of uploads) upload.end();
    assert.deepEqual([failed, link.largestBytes], [seconds, 0]);
  });

test("an open-ended web request lasts while the streams beside it hear its peer", () => {
  const { run, link } = start({ kind: "request", workMs: 3000, isOpenEnded: true }, { isConfirmed: false });
  assert.equal(
    run(60_000, () => (link.heard(), false)),
    null,
  );
  assert.equal(run(60_000), 62.9);
});

test("the streams beside a silent web request keep it for only a minute, unless it is a restore", () => {
  for (const [isUnlimited, endsAt] of [
    [false, 63],
    [true, null],
  ] as const) {
    const terms = { kind: "request", workMs: 3000, isOpenEnded: true, isUnlimited } as const;
    const { run, link } = start(terms, { isConfirmed: false });
    assert.equal(
      run(200_000, () => (link.heard(), false)),
      endsAt,
    );
  }
});

test("the streams beside a silent web request keep it for only ten seconds if it can be repeated", () => {
  const terms = { kind: "bulk", workMs: 3000, isOpenEnded: true, isRepeatable: true } as const;
  const { run, link } = start(terms, { isConfirmed: false });
  assert.equal(
    run(200_000, () => (link.heard(), false)),
    13,
  );
});

test("a call ends when its caller gives it up, also if it was still waiting for its connection", () => {
  const controller = new AbortController();
  const terms = { kind: "bulk", workMs: 60_000, signal: controller.signal } as const;
  const { run } = start(terms);
  assert.equal(run(1000), null);
  controller.abort();
  assert.deepEqual([run(1000), start(terms).run(1000)], [1, 0]);
});

test("an agent that was stalled itself reads what has arrived before it gives up", () => {
  for (const hasArrived of [true, false]) {
    const { clock, timers, run, hear } = start({ kind: "request", isOpenEnded: true });
    clock.at = 5000;
    timers.wake();
    if (hasArrived) hear();
    assert.equal(run(900), null);
    assert.equal(run(200), 6);
  }
});

test("one stall of the peer does not change the round trip, but a new route does", () => {
  const { link, clock } = start({ kind: "request" }, { roundTripMs: 10 });
  const seen = [3000, 10, 300, 300, 300].map((roundTripMs) => {
    clock.at += 3000;
    link.measured(roundTripMs);
    return link.roundTripMs;
  });
  assert.deepEqual(seen, [10, 10, 10, 10, 300]);
});

test("a ping that times out is repeated only if something else has come from the server", async () => {
  let nowMs = 0;
  const link = new Link(() => nowMs);
  let pings = 0;
  const call = async (): Promise<never> => {
    nowMs += 1000;
    if (++pings < 3) link.heard();
    throw new OperationalError("timeout", "no answer in time");
  };
  await assert.rejects(ping({ call, linkTo: () => link }, { id: "s1", address: "s1:8300" }), { code: "timeout" });
  assert.equal(pings, 3);
});

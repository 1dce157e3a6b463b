// An exchange of state on a virtual clock, with a transport that the test drives.
import assert from "node:assert/strict";
import { test } from "node:test";
import { StateExchanges } from "../../../src/agent/pool/state-exchanges.ts";
import { Timers } from "../../../src/host/timers.ts";
import { SingleCall } from "../../../src/rpc/link/single-call.ts";

test("an exchange lasts and keeps others waiting while its reply arrives, and ends after its time of silence", () => {
  let nowMs = 0;
  let endedMs: number | null = null;
  let call!: SingleCall;
  const timers = new Timers({ now: () => nowMs, wakeAt() {} });
  const exchanges = new StateExchanges(timers);
  void exchanges.track(100, 10_000, (tracker) => {
    call = new SingleCall(
      () => nowMs,
      () => (endedMs ??= nowMs),
      tracker,
    );
    return new Promise(() => {});
  });
  const busy: boolean[] = [];
  for (; nowMs <= 90_000; nowMs += 1000) {
    if (nowMs >= 5000 && nowMs <= 60_000) call.received(4000);
    timers.wake();
    if ([4000, 30_000, 65_000].includes(nowMs)) busy.push(exchanges.isBusy);
  }
  assert.deepEqual(busy, [false, true, false]);
  assert.equal(endedMs, 71_000);
});

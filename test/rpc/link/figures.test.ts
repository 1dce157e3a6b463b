// A link's rate and distance are those of the link, and not of the traffic that happens to cross it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Link } from "../../../src/rpc/link/link.ts";
import { PacedQueue } from "../../../src/rpc/link/paced-queue.ts";
import { Heap } from "../../../src/util/heap.ts";

/** Sends a message every `everyMs` for a minute. Returns the rates in kbit/s that were measured. */
function measure(kbits: number, roundTripMs: number, bytes: number, everyMs: number): number[] {
  const events = new Heap<() => void>();
  const queue = new PacedQueue<null>(true);
  const rates: number[] = [];
  let nowMs = 0;
  let freeMs = 0;
  const link: Link = new Link(
    () => nowMs,
    {},
    () => void rates.push(8 * link.rates.sent.bytesPerMs!),
  );
  link.roundTripMs = roundTripMs;
  const send = (): void => {
    for (let piece = queue.next(nowMs); piece !== null; piece = queue.next(nowMs)) {
      const { from, to, mark } = piece;
      freeMs = Math.max(freeMs, nowMs) + ((to - from) * 8) / kbits;
      if (mark === null) continue;
      events.push(freeMs + roundTripMs, () => {
        queue.echoed(nowMs, mark, (carried, tookMs) => link.carried("sent", carried, tookMs));
        send();
      });
    }
    const waitMs = queue.waitMs(nowMs);
    if (waitMs !== null) events.push(nowMs + waitMs + 0.001, () => send());
  };
  for (let atMs = 0; atMs < 60_000; atMs += everyMs) events.push(atMs, () => (queue.add(null, bytes), send()));
  for (let next = events.peek(); next !== undefined; next = events.peek()) {
    events.pop();
    nowMs = next.at;
    next.value();
  }
  return rates;
}

for (const kbits of [64, 256, 2000, 8000])
  for (const roundTripMs of [1, 50, 300, 600])
    test(`a long transfer on ${kbits} kbit/s at ${roundTripMs} ms shows that rate`, () => {
      const rates = measure(kbits, roundTripMs, (kbits * 25_000) / 8, Infinity);
      assert.ok(rates.length > 0);
      for (const rate of rates) assert.ok(rate > 0.6 * kbits && rate < 1.1 * kbits, `${rates}`);
    });

test("no traffic makes a wide link seem thin, however far it is", () => {
  for (const roundTripMs of [1, 80, 150, 300])
    for (const bytes of [500, 9000, 100_000, 500_000, 20_000_000])
      for (const everyMs of [20, 200, 900, 5000].filter((ms) => bytes / ms < 10_000))
        for (const rate of measure(100_000, roundTripMs, bytes, everyMs))
          assert.ok(rate > 10_000, `${rate} kbit/s for ${bytes} bytes every ${everyMs} ms at ${roundTripMs} ms`);
});

test("a thin link's rate is forgotten once a large call has crossed it much faster", () => {
  const { sent } = new Link(() => 0).rates;
  sent.bytesPerMs = 250;
  sent.refute(1000, 1);
  sent.refute(100_000, 300);
  assert.equal(sent.bytesPerMs, 250);
  sent.refute(100_000, 50);
  assert.equal(sent.bytesPerMs, null);
});

test("a stalled peer gives no rate", () => {
  let nowMs = 0;
  const link = new Link(() => nowMs);
  for (; nowMs < 60_000; nowMs += 1500) link.carried("sent", 100_000, 1500);
  assert.equal(link.rates.sent.bytesPerMs, null);
});

test("the distance ignores handshakes, stalls and the queue of a transfer, and follows a longer route", () => {
  let nowMs = 0;
  const link = new Link(() => nowMs);
  const after = (samples: readonly number[], isTransferring = false): number | null => {
    for (const sample of samples) {
      nowMs += 1000;
      if (isTransferring) link.carried("sent", 1000, 10);
      link.measured(sample);
    }
    return link.distance.roundTripMs;
  };
  assert.equal(after([1200]), null);
  assert.equal(after([300, 310, 305]), 300);
  assert.equal(after([5000, 4000, 300, 2000, 900]), 300);
  assert.equal(after(Array(60).fill(640), true), 300);
  assert.equal(after(Array(15).fill(640)), 640);
  assert.equal(after([20]), 20);
  assert.deepEqual([after([21, 22, 300]), link.distance.isInDoubt], [20, true]);
});

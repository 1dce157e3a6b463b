// Large messages use a link's whole rate, and keep its queue short.
import assert from "node:assert/strict";
import { test } from "node:test";
import { PacedQueue } from "../../../src/rpc/link/paced-queue.ts";
import { SendWindow } from "../../../src/rpc/link/send-window.ts";
import { Heap } from "../../../src/util/heap.ts";

interface Path {
  kbits: number;
  roundTripMs: number;
}

/** Sends `bytes` on each of `flows` connections through one link. Returns the time, and the longest wait in its queue. */
function transfer(pathAt: (nowMs: number) => Path, bytes: number, flows = 1) {
  const events = new Heap<() => void>();
  let nowMs = 0;
  let freeMs = 0;
  let queuedMs = 0;
  const send = (queue: PacedQueue<null>): void => {
    for (let piece = queue.next(nowMs); piece !== null; piece = queue.next(nowMs)) {
      const { kbits, roundTripMs } = pathAt(nowMs);
      const { from, to, mark } = piece;
      queuedMs = Math.max(queuedMs, freeMs - nowMs);
      freeMs = Math.max(freeMs, nowMs) + ((to - from) * 8) / kbits;
      if (mark === null) continue;
      events.push(freeMs + roundTripMs, () => {
        queue.echoed(nowMs, mark);
        send(queue);
      });
    }
    const waitMs = queue.waitMs(nowMs);
    if (waitMs !== null) events.push(nowMs + waitMs + 0.001, () => send(queue));
  };
  for (let flow = 0; flow < flows; flow++) {
    const queue = new PacedQueue<null>(true);
    queue.add(null, bytes);
    events.push(flow * 1500, () => send(queue));
  }
  for (let next = events.peek(); next !== undefined; next = events.peek()) {
    events.pop();
    nowMs = next.at;
    next.value();
  }
  return { tookMs: freeMs, queuedMs };
}

for (const kbits of [256, 2000, 20_000, 100_000])
  for (const roundTripMs of [1, 20, 150, 600])
    for (const flows of [1, 2])
      test(`${flows} transfers fill ${kbits} kbit/s at ${roundTripMs} ms, and keep the queue short`, () => {
        const idealMs = 60_000;
        const { tookMs, queuedMs } = transfer(() => ({ kbits, roundTripMs }), (idealMs * kbits) / 8 / flows, flows);
        assert.ok(tookMs < 1.2 * idealMs, `${tookMs}`);
        // Until both have paused, the second transfer takes the queue of the first for distance.
        const aimMs = (flows === 1 ? 1 : 3) * (roundTripMs + 40);
        const firstWindowsMs = (flows * 4 * 1024 * 8) / kbits;
        assert.ok(queuedMs < 1.25 * aimMs + firstWindowsMs, `${queuedMs}`);
      });

test("a transfer regains its rate when its route becomes longer", () => {
  const { tookMs } = transfer((nowMs) => ({ kbits: 8000, roundTripMs: nowMs < 2000 ? 1 : 300 }), 60_000_000);
  // It crawls until the next pause, at 30 s. Without that, it would take hours.
  assert.ok(tookMs < 95_000, `${tookMs}`);
});

/** The order in which messages of these sizes end. `more` may add one after each. */
function order(isOrdered: boolean, sizes: number[], more: () => number | null = () => null): number[] {
  const queue = new PacedQueue<number>(isOrdered);
  for (const size of sizes) queue.add(size, size);
  const ended: number[] = [];
  for (let piece = queue.next(0); piece !== null; piece = queue.next(0)) {
    if (piece.mark !== null) queue.echoed(0, piece.mark);
    if (piece.to < piece.message) continue;
    ended.push(piece.message);
    const size = more();
    if (size !== null) queue.add(size, size);
  }
  return ended;
}

test("a short message gets past long ones, unless the order matters", () => {
  assert.deepEqual(order(false, [500_000, 400_000, 20_000]), [20_000, 400_000, 500_000]);
  assert.deepEqual(order(true, [500_000, 400_000, 20]), [500_000, 400_000, 20]);
});

test("a long message does not starve behind a series of short ones", () => {
  let count = 0;
  const ended = order(false, [500_000, 20_000], () => (++count < 1000 ? 20_000 : null));
  assert.ok(ended.indexOf(500_000) <= 25, `${ended.indexOf(500_000)}`);
});

test("an echo of a mark that was never sent opens no window", () => {
  const queue = new PacedQueue<null>(true);
  queue.add(null, 1_000_000);
  while (queue.next(0) !== null);
  for (const mark of [0, 1000, 2 ** 32 - 1]) queue.echoed(1, mark);
  assert.equal(queue.next(1), null);
  queue.echoed(1, 2);
  assert.notEqual(queue.next(1), null);
});

test("a message on a thin link that was full does not leave in one burst, and one on a wide link does", () => {
  const firstBurst = (kbits: number): number => {
    const queue = new PacedQueue<null>(true);
    const echoes: [atMs: number, mark: number][] = [];
    let nowMs = 0;
    let freeMs = 0;
    const send = (): number => {
      let bytes = 0;
      for (let piece = queue.next(nowMs); piece !== null; piece = queue.next(nowMs)) {
        bytes += piece.to - piece.from;
        freeMs = Math.max(freeMs, nowMs) + ((piece.to - piece.from) * 8) / kbits;
        if (piece.mark !== null) echoes.push([freeMs + 600, piece.mark]);
      }
      return bytes;
    };
    queue.add(null, 500_000);
    for (send(); echoes.length > 0; send()) {
      const [atMs, mark] = echoes.shift()!;
      queue.echoed((nowMs = atMs), mark);
    }
    queue.add(null, 100_000);
    return send();
  };
  assert.ok(firstBurst(256) < 3000, `${firstBurst(256)}`);
  assert.equal(firstBurst(100_000), 100_000);
});

test("after a loss on a very thin link, the window shrinks although its echoes came at once", () => {
  const window = new SendWindow();
  const sentMs: number[] = [];
  let nowMs = 0;
  const fill = (): number => {
    window.pacer.dueMs = -Infinity;
    for (let bytes = window.room(nowMs); bytes > 0; bytes = window.room(nowMs)) {
      window.sent(nowMs, bytes);
      window.pacer.dueMs = -Infinity;
      sentMs.push(nowMs);
    }
    return sentMs.length;
  };
  // At 256 kbit/s a piece takes 45 ms.
  for (let mark = 1; mark <= 100; mark++) {
    fill();
    window.echoed((nowMs = Math.max(nowMs + 45, sentMs.shift()! + 90)), mark);
  }
  const before = fill();
  sentMs.length = 0;
  window.echoed((nowMs += 250), window.lastMark);
  assert.ok(fill() < before, `${sentMs.length} pieces after ${before}`);
});

test("a message that left whole does not open the window wider than two followers' share of a thin queue", () => {
  const queue = new PacedQueue<null>(true);
  queue.add(null, 6000);
  queue.echoed(1, queue.next(0)!.mark!);
  queue.add(null, 400_000);
  let burst = 0;
  for (let piece = queue.next(5000); piece !== null; piece = queue.next(5000)) burst += piece.to - piece.from;
  assert.ok(burst > 8000 && burst < 13_000, `${burst}`);
});

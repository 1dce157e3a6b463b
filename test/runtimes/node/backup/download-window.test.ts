// Which of the objects that are read ahead are on the link at once.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settled } from "node:timers/promises";
import { DownloadWindow } from "../../../../runtimes/node/backup/download-window.ts";

const STEP_MS = 100;
const LARGE = 1_000_000;
const many = (count: number, bytes: number): number[] => Array.from({ length: count }, () => bytes);

/** Reads objects sixteen ahead, over a link with a round trip of 600 ms that all replies share evenly. */
async function read(sizes: readonly number[], kbits: number, saysLength = true) {
  let nowMs = 0;
  let carried = 0;
  const window = new DownloadWindow(() => nowMs);
  const flows = new Set<{ fromMs: number; take(bytes: number): void }>();
  const get = (size: number) =>
    window.run(new AbortController().signal, ({ signal, arriving }) => {
      const { promise, resolve, reject } = Promise.withResolvers<void>();
      let received = 0;
      const take = (bytes: number): void => {
        carried += Math.min(bytes, size - received);
        arriving((received = Math.min(size, received + bytes)), saysLength ? size : null);
        if (received === size) resolve();
      };
      const flow = { fromMs: nowMs + 600, take };
      signal.addEventListener("abort", reject);
      flows.add(flow);
      return promise.finally(() => flows.delete(flow));
    });
  const arrivalsMs: number[] = [];
  const ahead = sizes.slice(0, 16).map(get);
  void (async () => {
    for (const download of ahead) {
      await download;
      arrivalsMs.push(nowMs);
      if (ahead.length < sizes.length) ahead.push(get(sizes[ahead.length]!));
    }
  })();
  for (await settled(); arrivalsMs.length < sizes.length; await settled()) {
    assert.ok((nowMs += STEP_MS) < 1_000_000, "the downloads hang");
    const moving = [...flows].filter(({ fromMs }) => fromMs <= nowMs);
    for (const { take } of moving) take(Math.ceil((kbits * STEP_MS) / 8 / moving.length));
  }
  return { arrivalsMs, totalMs: nowMs, overhead: carried / sizes.reduce((sum, size) => sum + size) };
}

test("tiny objects are fetched side by side on a thin link", async () => {
  const { totalMs } = await read(many(160, 200), 256);
  // Sixteen in each round trip, after a careful start.
  assert.ok(totalMs <= 14 * 600, `they took ${totalMs} ms`);
});

for (const saysLength of [true, false])
  test(`large objects after tiny ones take turns, ${saysLength ? "with" : "without"} a length`, async () => {
    const { arrivalsMs, totalMs, overhead } = await read([...many(20, 200), ...many(16, LARGE)], 256, saysLength);
    // Each needs 31 s. Side by side, the first would arrive with the last.
    assert.ok(arrivalsMs[20]! < 50_000, `the first took ${arrivalsMs[20]} ms`);
    assert.ok(totalMs < 16 * 33_000, `all took ${totalMs} ms`);
    assert.ok(overhead < 1.05, `the link carried ${overhead} times the payload`);
  });

test("large objects are fetched side by side on a fast and distant link", async () => {
  const { totalMs } = await read(many(64, LARGE), 1_000_000);
  assert.ok(totalMs < 10 * 600, `they took ${totalMs} ms`);
});

test("a download that is given up while it waits makes no request", async () => {
  const window = new DownloadWindow(() => 0);
  const first = Promise.withResolvers<void>();
  const running = window.run(new AbortController().signal, ({ arriving }) => (arriving(0, LARGE), first.promise));
  await settled();
  const reading = new AbortController();
  const waiting = window.run(reading.signal, () => assert.fail("it was requested"));
  await settled();
  reading.abort(new Error("unneeded"));
  await assert.rejects(waiting, /unneeded/);
  first.resolve();
  await running;
});

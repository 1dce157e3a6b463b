import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { ownTurn, pacer, pushInTurns } from "../../../src/host/async-turns.ts";
import { Timers } from "../../../src/host/timers.ts";
import { encodeSnapshot } from "../../../src/server/snapshots/snapshot-store.ts";

const POINT = { index: 5, term: 1, configuration: { servers: [] }, configurationIndex: 1 };
const TURN_BYTES_MAX = 384 * 1024;

/** Runs the work while the clock stands still. Returns the bytes that it counted in each turn. */
async function bytesByTurn(work) {
  const timers = new Timers({ now: () => 0, wakeAt: () => {} });
  const turns = [0];
  const state = { isOver: false };
  const ended = work(timers, (bytes) => (turns[turns.length - 1] += bytes)).finally(() => (state.isOver = true));
  for (await setImmediate(); !state.isOver; await setImmediate()) {
    turns.push(0);
    timers.wake();
  }
  await ended;
  return turns;
}

async function encodeLargeRows(timers, count) {
  const row = { table: "checks", record: { Output: "x".repeat(4096) } };
  const view = { records: () => Array.from({ length: 500 }, () => row).values() };
  for await (const chunk of encodeSnapshot(timers, POINT, view)) count(chunk.length);
}

test("snapshot encoding handles a limited number of bytes per event loop iteration, even for large non-KV rows", async () => {
  const turns = await bytesByTurn(encodeLargeRows);
  assert.ok(turns.reduce((sum, bytes) => sum + bytes) > 500 * 4096);
  assert.ok(Math.max(...turns) <= TURN_BYTES_MAX, String(turns));
});

test("concurrent snapshots share one byte limit per event loop iteration", async () => {
  const turns = await bytesByTurn((timers, count) => Promise.all([1, 2, 3].map(() => encodeLargeRows(timers, count))));
  // Each has started at once.
  assert.ok(Math.max(...turns.slice(1)) <= TURN_BYTES_MAX, String(turns));
});

test("snapshot decoding handles a limited number of bytes per event loop iteration", async () => {
  const turns = await bytesByTurn((timers, count) =>
    pushInTurns({ push: ({ length }) => count(length) }, new Uint8Array(1024 * 1024), pacer(timers)),
  );
  assert.deepEqual(turns.filter(Boolean), Array(4).fill(256 * 1024));
});

test("taking a snapshot yields to new connections, but still finishes during a connection flood", async () => {
  const turnsUntilResumed = async (waiting) => {
    let now = 0;
    let accepted = 0;
    let isResumed = false;
    const timers = new Timers({ now: () => now, wakeAt: () => {}, accepted: () => accepted });
    void ownTurn(timers).then(() => (isResumed = true));
    for (;;) {
      if (isResumed) return now;
      accepted = Math.min(waiting, ++now);
      timers.wake();
      await setImmediate();
    }
  };
  assert.deepEqual([await turnsUntilResumed(0), await turnsUntilResumed(5), await turnsUntilResumed(1e9)], [2, 7, 21]);
});

// When a server takes snapshots of its store.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { MemoryBlobs } from "../../../src/host/memory-store.ts";
import { Timers } from "../../../src/host/timers.ts";
import type { ServerInstruments } from "../../../src/server/server-metrics.ts";
import { loadSnapshot } from "../../../src/server/snapshots/snapshot-store.ts";
import { SnapshotTaker, type SnapshotTakerHost } from "../../../src/server/snapshots/snapshot-taker.ts";
import { StateStore } from "../../../src/state/store.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { nativeHash } from "../../../src/util/native-hash.ts";
import { VirtualClock } from "../../host/virtual-clock.ts";
import { kv, Log } from "../../state/fixtures.ts";

for (const [what, grown, bytes] of [
  ["many entries", 100, 0],
  ["a few large entries", 1, 100 * 1024 * 1024],
] as const)
  test(`a snapshot that fails on a full disk is retried only after the interval: ${what}`, async () => {
    const clock = new VirtualClock();
    const timers = new Timers(clock);
    clock.wake = () => timers.wake();
    const blobs = new MemoryBlobs();
    let tries = 0;
    blobs.create = async () => {
      tries += 1;
      throw new OperationalError("disk-full", "no space is left");
    };
    const taker = new SnapshotTaker({
      platform: { now: () => clock.now(), blobs },
      timers,
      snapshotThreshold: 10,
      snapshotIntervalMs: 30_000,
      log: () => {},
      instruments: {} as ServerInstruments,
      store: { state: new StateStore(), appliedIndex: grown, isStored: false, isRestoring: false, recorder: null },
      consensus: () => ({
        raft: { snapshotIndex: 0 },
        pointAt: () => ({ index: 100, term: 1, configuration: { servers: [] }, configurationIndex: 1 }),
      }),
      taken: () => assert.fail("there was no room"),
    });
    taker.started();
    for (let entry = 0; entry < 10; entry++) {
      taker.commandDone(bytes);
      await setImmediate();
    }
    assert.equal(tries, 1);
    clock.advance(30_000);
    await setImmediate();
    assert.equal(tries, 2);
    taker.stop();
  });

test("a server takes no snapshot while a restore is in progress", async () => {
  const clock = new VirtualClock();
  const store = { state: new StateStore(), appliedIndex: 1000, isStored: false, isRestoring: true, recorder: null };
  let tries = 0;
  const taker = new SnapshotTaker({
    platform: { now: () => 0, blobs: new MemoryBlobs() },
    timers: new Timers(clock),
    snapshotThreshold: 10,
    snapshotIntervalMs: 30_000,
    log: () => {},
    instruments: {} as ServerInstruments,
    store,
    consensus: () => ({
      raft: { snapshotIndex: 0 },
      pointAt: () => {
        tries += 1;
        throw new OperationalError("storage-failed", "as far as this test goes");
      },
    }),
    taken: () => {},
  });
  await taker.take();
  assert.equal(tries, 0);
  store.isRestoring = false;
  await taker.take();
  assert.equal(tries, 1);
});

test("a large log of few entries gets a snapshot at the interval, unless the last snapshot is larger", async (t) => {
  const { sha256 } = nativeHash;
  t.after(() => void (nativeHash.sha256 = sha256));
  nativeHash.sha256 = () => createHash("sha256");
  const MIB = 1024 * 1024;
  const clock = new VirtualClock();
  const timers = new Timers(clock);
  clock.wake = () => timers.wake();
  const log = new Log();
  log.value({ ...kv.set("large", ""), value: new Uint8Array(9 * MIB) });
  const platform = { now: () => clock.now(), blobs: new MemoryBlobs() };
  let started = 0;
  let taken = 0;
  const isBusy = (): boolean => taken < started;
  const host: SnapshotTakerHost & { snapshotThreshold: number } = {
    platform,
    timers,
    snapshotThreshold: 16_384,
    snapshotIntervalMs: 30_000,
    log: () => {},
    instruments: { snapshotTaken: () => {} } as unknown as ServerInstruments,
    store: { state: log.store, appliedIndex: 2, isStored: false, isRestoring: false, recorder: null },
    consensus: () => ({
      raft: { snapshotIndex: 0 },
      pointAt: () => ({ index: ++started, term: 1, configuration: { servers: [] }, configurationIndex: 1 }),
    }),
    taken: () => void taken++,
  };
  const taker = new SnapshotTaker(host);
  /** Logs some bytes, and returns the count of snapshots before and after the next interval. */
  const grow = async (bytes: number): Promise<number[]> => {
    taker.commandDone(bytes);
    const atOnce = started;
    clock.advance(30_000);
    for (; isBusy(); clock.advance(1)) await setImmediate();
    return [atOnce, started];
  };
  taker.started();
  assert.deepEqual(await grow(8 * MIB), [0, 0]);
  assert.deepEqual(await grow(1), [0, 1]);
  assert.deepEqual(await grow(9 * MIB), [1, 1]);
  assert.deepEqual(await grow(MIB), [1, 2]);
  // A higher threshold also allows more bytes, up to 64 MiB.
  host.snapshotThreshold = 1_000_000;
  assert.deepEqual(await grow(64 * MIB), [2, 2]);
  assert.deepEqual(await grow(1), [3, 3]);
  taker.stop();
  // The portable SHA-256 agrees with the one that wrote the file.
  nativeHash.sha256 = undefined;
  const loaded = await loadSnapshot({ blobs: platform.blobs }, (name) => assert.fail(name));
  assert.equal(loaded?.store.hash(), log.store.hash());
});

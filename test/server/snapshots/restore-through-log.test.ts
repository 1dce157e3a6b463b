import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Timers } from "../../../src/host/timers.ts";
import { type RestorePart, RestoreReader, RestoreWriter } from "../../../src/server/snapshots/restore-through-log.ts";
import { encodeSnapshot } from "../../../src/server/snapshots/snapshot-store.ts";
import type { StateStore } from "../../../src/state/store.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { concat } from "../../../src/util/bytes.ts";
import { until } from "../../cli/fake-io.ts";
import { VirtualClock } from "../../host/virtual-clock.ts";
import { Log } from "../../state/fixtures.ts";

const POINT = { index: 5, term: 1, configuration: { servers: [] }, configurationIndex: 1 };
const clock = new VirtualClock();
const timers = new Timers(clock);
clock.wake = () => timers.wake();

const log = new Log();
for (let i = 0; i < 10; i += 1)
  log.value({ type: "kv.set", key: `k${i}`, value: new Uint8Array(300_000).fill(i), flags: 0 });
const { store } = log;
const snapshot = await passing(gathered());

async function gathered(): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of encodeSnapshot(timers, POINT, store.snapshot())) chunks.push(chunk);
  return concat(chunks);
}

/** Advances time until the promise settles, and returns its result. */
async function passing<T>(promise: Promise<T>): Promise<T> {
  const state = { isDone: false };
  const end = promise.finally(() => {
    state.isDone = true;
  });
  end.catch(() => {});
  while (!state.isDone) {
    await setImmediate();
    clock.advance(1000);
  }
  return end;
}

/** The snapshot in three parts. */
const parts: RestorePart[] = [0, 1, 2].map((at) => {
  const size = Math.ceil(snapshot.length / 3);
  const data = snapshot.subarray(at * size, (at + 1) * size);
  return { type: "server.restore", offset: at * size, isLast: at === 2, data };
});
const [first, second, last] = parts as [RestorePart, RestorePart, RestorePart];
/** Feeds parts to a reader, each with its term and index. `null` stands for an entry that is not a part. */
function read(...entries: [part: RestorePart | null, term: number, index: number][]): (StateStore | boolean)[] {
  const reader = new RestoreReader();
  return entries.flatMap(([part, term, index]) => {
    reader.passed({ term, index });
    return part === null ? [] : [reader.take({ term, index }, part)];
  });
}
test("a snapshot restore takes effect at its last log entry, even with other entries in between", () => {
  const taken = read([first, 2, 10], [null, 2, 11], [second, 2, 12], [last, 2, 13]);
  assert.deepEqual(taken.slice(0, 2), [true, true]);
  assert.equal((taken[2] as StateStore).hash(), store.hash());
});

test("snapshot restore parts are ignored if earlier parts are missing", () => {
  const rows: Record<string, Parameters<typeof read>> = {
    "no beginning": [[second, 2, 10]],
    "a part is missing": [
      [first, 2, 10],
      [last, 2, 11],
    ],
    "a part comes twice": [
      [first, 2, 10],
      [second, 2, 11],
      [second, 2, 12],
      [last, 2, 13],
    ],
    "another leader, who knows nothing of it": [
      [first, 2, 10],
      [null, 3, 11],
      [second, 3, 12],
    ],
    "its leader leads again": [
      [first, 2, 10],
      [null, 3, 11],
      [null, 4, 12],
      [second, 4, 13],
    ],
    "nothing more came for long": [
      [first, 2, 10],
      [null, 2, 16_395],
      [second, 2, 16_396],
    ],
    "it was called off": [
      [first, 2, 10],
      [{ ...first, data: new Uint8Array(0) }, 2, 11],
      [second, 2, 12],
    ],
  };
  for (const [what, entries] of Object.entries(rows)) assert.equal(read(...entries).at(-1), false, what);
});

test("a new snapshot restore replaces an unfinished restore", () => {
  const taken = read([first, 2, 10], [first, 2, 11], [second, 2, 12], [last, 2, 13]);
  assert.equal((taken.at(-1) as StateStore).hash(), store.hash());
});

/** A fake leader whose log is an array. `refusals` holds the failures for its next writes. */
class Leader {
  readonly timers = timers;
  leading = true;
  state = { formatVersion: 1 };
  readonly entries: RestorePart[] = [];
  refusals: (OperationalError | false | null)[] = [];
  async write(part: RestorePart): Promise<boolean> {
    const refusal = this.refusals.shift() ?? null;
    if (refusal instanceof OperationalError) throw refusal;
    this.entries.push(part);
    return refusal === null;
  }
}
test("an interrupted snapshot restore is cancelled in the log as soon as the disk has room", async () => {
  const leader = new Leader();
  const full = new OperationalError("disk-full", "The disk is full");
  leader.refusals = [null, full, full, full];
  const writer = new RestoreWriter(leader);
  await assert.rejects(passing(writer.write(snapshot)), /disk is full/);
  await passing(until(() => leader.entries.length === 2));
  assert.deepEqual(
    leader.entries.map(({ offset, data }) => [offset, data.length]),
    [
      [0, 512 * 1024],
      [0, 0],
    ],
  );
});

test('a snapshot restore fails with "try again" if another leader has cancelled the restore', async () => {
  const leader = new Leader();
  leader.refusals = [null, false];
  await assert.rejects(passing(new RestoreWriter(leader).write(snapshot)), /was interrupted: try again/);
});

test("a damaged snapshot never reaches the log, and a concurrent snapshot restore is refused", async () => {
  const leader = new Leader();
  const writer = new RestoreWriter(leader);
  const whole = writer.write(snapshot);
  await assert.rejects(writer.write(snapshot), /another snapshot is being restored/);
  await passing(whole);
  const { length } = leader.entries;
  await assert.rejects(passing(writer.write(snapshot.subarray(0, -1))), /truncated/);
  assert.equal(leader.entries.length, length);
});

// Large entries are read back from the log's files as they were last written, and damage is never returned as data.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { LogStore } from "../../../../src/platform.ts";
import { diskError, FaultDisk } from "./fault-disk.ts";
import { filler, openOn } from "./log-fixture.ts";
import { callStore, entry, type LogModel, RandomCalls, seeded } from "./log-model.ts";

const OPTIONS = { segmentBytes: 32 * 1024, allocateBytes: 4096 };

async function assertReads({ large }: LogStore, model: LogModel, random: (below: number) => number): Promise<void> {
  const { base, entries } = model.state;
  const some = base.index + 1 + random(entries.length + 1);
  for (const [from, to] of [
    [base.index + 1, model.last + 10],
    [some, some + random(4)],
  ] as const) {
    const wanted = entries.filter(({ index, data }) => index >= from && index <= to && data.length >= large!.bytesMin);
    assert.deepEqual(await large!.read(from, to), wanted);
  }
}

test("reads equal the model after appends, replaced tails, compactions, resets and restarts", async () => {
  for (let seed = 1; seed <= 5; seed++) {
    const disk = new FaultDisk();
    const random = seeded(seed);
    const calls = new RandomCalls(seed, { dataBytesMax: 5000, compactEvery: 15, resetEvery: 50 });
    let { store } = await openOn(disk, OPTIONS);
    for (let round = 0; round < 40; round++) {
      // Calls of one turn share a record, which may then hold an index twice.
      await Promise.all(Array.from({ length: 1 + random(5) }, async () => await callStore(store, calls.next())));
      if (random(8) === 0) {
        await store.close();
        ({ store } = await openOn(disk, OPTIONS));
      }
      await assertReads(store, calls.model, random);
    }
    await store.close();
    assert.equal(disk.openFiles, 0);
  }
});

test("a read that finds damage or fails is rejected, and the log goes on", async () => {
  const disk = new FaultDisk();
  const { store } = await openOn(disk, OPTIONS);
  const entries = [entry(1, 1, filler(3000, 1)), entry(2, 1, filler(3000, 2))];
  for (const one of entries) await store.append({ entries: [one], hardState: null });
  disk.before = (kind) => {
    if (kind === "read") throw diskError("EIO");
  };
  await assert.rejects(store.large!.read(1, 2), /Cannot read the Raft log: \/raft\/0000000001.log: EIO/);
  disk.before = null;
  assert.deepEqual(await store.large!.read(1, 2), entries);

  const read = disk.read.bind(disk);
  disk.read = (inode, path, into, position) => {
    const count = read(inode, path, into, position);
    if (position < 1000) into[1000]! ^= 1;
    return count;
  };
  await assert.rejects(store.large!.read(1, 2), /The Raft log is damaged: \/raft\/0000000001.log, offset \d+/);
  await store.append({ entries: [entry(3)], hardState: null });
  assert.deepEqual(await store.large!.read(2, 3), [entries[1]]);
  await store.close();
  assert.equal(disk.openFiles, 0);
});

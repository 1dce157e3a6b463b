// Large records go into holes of the log's files, which reserve no space.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { LogStore } from "../../../../src/platform.ts";
import { HUNG_MS } from "../../../support/eventually.ts";
import { diskError, FaultDisk, type Pending } from "./fault-disk.ts";
import { filler, openOn } from "./log-fixture.ts";
import { entry, seeded } from "./log-model.ts";

const SLOW = { timeout: HUNG_MS };
const BLOCK = 4096;
const OPTIONS = { segmentBytes: 200 * BLOCK, allocateBytes: 16 * BLOCK, reserveBytes: 2 * BLOCK };
const LARGE = filler(140_000, 1);
const SMALL = filler(3000, 2);
const MIXED = [LARGE, LARGE, SMALL, LARGE, SMALL, SMALL, SMALL, LARGE, LARGE, LARGE, SMALL];

/** A block takes space once it is written. */
class SparseDisk extends FaultDisk {
  freeBlocks = Infinity;
  writtenBytes = 0;
  readonly #blocks = new Set<string>();

  override write(inode: number, path: string, bytes: Uint8Array, position: number): number {
    let end = position;
    for (; end < position + bytes.length; end += BLOCK - (end % BLOCK)) {
      const block = `${inode} ${Math.floor(end / BLOCK)}`;
      if (this.#blocks.has(block)) continue;
      if (this.freeBlocks === 0) break;
      this.freeBlocks -= 1;
      this.#blocks.add(block);
    }
    if (end === position) throw diskError("ENOSPC");
    const count = super.write(inode, path, bytes.subarray(0, end - position), position);
    this.writtenBytes += count;
    return count;
  }
}

/** Returns false if the disk is full. */
async function put(store: LogStore, index: number, data: Uint8Array<ArrayBuffer>): Promise<boolean> {
  try {
    await store.append({ entries: [entry(index, 1, data)], hardState: null });
    return true;
  } catch (error) {
    assert.equal((error as { code: string }).code, "disk-full");
    return false;
  }
}

async function vote(store: LogStore): Promise<void> {
  for (let term = 1; term <= 80; term++) await store.append({ entries: [], hardState: { term, vote: "a" } });
}

const valuesOn = async (disk: FaultDisk): Promise<Uint8Array[]> =>
  (await openOn(disk, OPTIONS)).loaded.entries.map(({ data }) => data);

test("log holes: large records are not written as zeros first, even between small ones", async () => {
  const disk = new SparseDisk();
  const { store } = await openOn(disk, { ...OPTIONS, segmentBytes: Infinity });
  for (let index = 1; index <= 20; index++) await put(store, index, index % 2 === 0 ? SMALL : LARGE);
  assert.ok(disk.writtenBytes < 13 * LARGE.length, `${disk.writtenBytes} bytes`);
});

test("log holes: wherever the disk fills, entries are refused and votes fit, also after a kill", SLOW, async () => {
  for (let blocks = 0; blocks < 230; blocks += blocks < 5 ? 1 : 7) {
    const disk = new SparseDisk();
    const { store } = await openOn(disk, OPTIONS);
    disk.freeBlocks = blocks;
    const taken: Uint8Array[] = [];
    for (const data of MIXED) if (await put(store, taken.length + 1, data)) taken.push(data);
    disk.freeBlocks = 0;
    await vote(store);
    assert.deepEqual(await valuesOn(disk.powerCut([])), taken);
    const restarted = (await openOn(disk, OPTIONS)).store;
    for (const data of [LARGE, SMALL]) while (await put(restarted, taken.length + 1, data)) taken.push(data);
    await vote(restarted);
    disk.freeBlocks = Infinity;
    assert.ok(await put(restarted, taken.push(LARGE), LARGE));
    assert.deepEqual(await valuesOn(disk.powerCut([])), taken);
  }
});

test("log holes: acknowledged records survive a power cut after any operation", SLOW, async () => {
  const random = seeded(1);
  const someBlocks = (change: Pending): Pending[] => {
    if (change.kind !== "write") return [change];
    const { position, bytes } = change;
    const kept: Pending[] = [];
    for (let at = 0, end; at < bytes.length; at = end) {
      end = at + BLOCK - ((position + at) % BLOCK);
      if (random(2) === 0) kept.push({ ...change, position: position + at, bytes: bytes.subarray(at, end) });
    }
    return kept;
  };
  const disk = new FaultDisk();
  const { store } = await openOn(disk, OPTIONS);
  const cuts: FaultDisk[] = [];
  disk.after = () => {
    for (const survived of [[], disk.pending.slice(-1), disk.pending.flatMap(someBlocks)])
      cuts.push(disk.powerCut(survived));
  };
  for (const [acknowledged, data] of MIXED.entries()) {
    await put(store, acknowledged + 1, data);
    for (const cut of cuts.splice(0)) {
      const values = await valuesOn(cut);
      assert.deepEqual(values, MIXED.slice(0, Math.max(acknowledged, values.length)));
    }
  }
});

test("log holes: a torn record with missing blocks is repaired on a full disk", async () => {
  const disk = new SparseDisk();
  await put((await openOn(disk, OPTIONS)).store, 1, LARGE);
  await (await disk.open(disk.paths()[0]!, "write")).write(SMALL, 2 * LARGE.length);
  disk.freeBlocks = 0;
  assert.deepEqual(await valuesOn(disk), [LARGE]);
  assert.equal(disk.file(disk.paths()[0]!)![2 * LARGE.length], 0);
});

// The journal keeps large values by reference until it writes them. That must not change its files.
import assert from "node:assert/strict";
import { test } from "node:test";
import { compression } from "../../../runtimes/node/compression.ts";
import { encode } from "../../../src/codec/value.ts";
import { BlockWriter, readEntry, readHeads } from "../../../src/features/history/journal/block.ts";
import { decodeSegment, encodeSegment, expand } from "../../../src/features/history/journal/segment.ts";
import type { Compression } from "../../../src/platform.ts";
import { joined, LARGE_BYTES, listOf } from "../../../src/util/pieces.ts";
import { concat } from "../../../src/util/bytes.ts";

const SIZES = [0, 255, LARGE_BYTES - 1, LARGE_BYTES, 65_535, 65_536, 3];

const entry = (length: number, index: number) => ({
  LockIndex: 0,
  Key: "k",
  Flags: 0,
  Value: Uint8Array.from({ length }, (_, at) => at * index),
  CreateIndex: 1,
  ModifyIndex: index,
});

function written(sizes: readonly number[]) {
  const writer = new BlockWriter();
  const rows = sizes.map((size, at) => ({
    index: at + 2,
    atMs: 1000,
    by: "somebody" as never,
    table: "kv",
    key: "k",
    before: at === 0 ? null : entry(sizes[at - 1]!, at + 1),
    after: entry(size, at + 2),
  }));
  for (const row of rows) writer.add(row.index, row.atMs, row.by, row);
  return { rows, bytes: writer.bytes, block: writer.take() };
}

test("a block has the bytes that released versions write, and does not copy large values", () => {
  const { rows, bytes, block } = written(SIZES);
  const fields = (key: ReturnType<typeof entry> | null) =>
    key === null ? [null] : [key.LockIndex, key.Flags, key.Value, null, key.CreateIndex, key.ModifyIndex];
  const expected = concat(rows.flatMap((row) => [row.by, ...fields(row.before), ...fields(row.after)].map(encode)));
  assert.deepEqual(joined(block[1]), expected);
  assert.equal(bytes, block[0].length + expected.length);
  assert.deepEqual(
    rows.map(({ after }) => listOf(block[1]).includes(after.Value)),
    SIZES.map((size) => size >= LARGE_BYTES),
  );
});

const unchanged: Compression = { compress: async (bytes) => bytes, decompress: async (bytes) => bytes };

for (const [name, packer] of Object.entries({ Brotli: compression, "no compression": undefined, unchanged }))
  test(`segments that are encoded at the same time keep their own rows: ${name}`, async () => {
    const roundTrip = async (sizes: readonly number[]) => {
      const { rows, block } = written(sizes);
      const file = await encodeSegment({ blocks: [block], isCompressed: false, skipped: [], forgets: [] }, packer);
      const content = decodeSegment(file, packer)!;
      const [heads, bodies] = await Promise.all(content.blocks[0]!.map(async (each) => expand(content, each, packer)));
      const read = await readHeads(heads!, async () => {});
      assert.deepEqual(
        read.map((head) => readEntry(head, bodies!)),
        rows,
      );
    };
    for (let round = 0; round < 2; round++) await Promise.all([SIZES, SIZES.toReversed(), [7]].map(roundTrip));
  });

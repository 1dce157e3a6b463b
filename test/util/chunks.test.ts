// Reading a stream up to a limit.
import assert from "node:assert/strict";
import { test } from "node:test";
import { gatheredUpTo, readUpTo } from "../../src/util/chunks.ts";

async function* threeBytes(): AsyncGenerator<Uint8Array, undefined> {
  yield* [[1], [], [2], [3]].map((bytes) => Uint8Array.from(bytes));
}

test("gatheredUpTo takes exactly its limit, and ends a longer stream", async () => {
  assert.deepEqual(await gatheredUpTo(threeBytes(), 3), Uint8Array.of(1, 2, 3));
  const stream = threeBytes();
  assert.equal(await gatheredUpTo(stream, 1), null);
  assert.equal((await stream.next()).done, true);
});

test("readUpTo takes exactly its limit, and leaves the rest of a longer stream", async () => {
  const stream = threeBytes();
  const start = await readUpTo(() => stream.next(), 1);
  assert.deepEqual([start.isWhole, start.chunks.flatMap((chunk) => [...chunk])], [false, [1, 2]]);
  assert.deepEqual(await readUpTo(() => stream.next(), 1), { chunks: [Uint8Array.of(3)], isWhole: true });
});

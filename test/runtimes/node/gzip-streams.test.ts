import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { gzipStreams } from "../../../runtimes/node/gzip-streams.ts";
import { gunzipChunks, gzipChunks } from "../../../src/server/snapshots/gzip-chunks.ts";
import { concat, equal } from "../../../src/util/bytes.ts";
import { gathered, slicesOf } from "../../../src/util/chunks.ts";

const { compress, decompress } = gzipStreams;
const plain = concat([randomBytes(700_000), new Uint8Array(3_000_000), randomBytes(10)]);

test("native and portable gzip read each other's output", async () => {
  for (const bytes of [plain, new Uint8Array(0)]) {
    assert.ok(equal(await gathered(gunzipChunks(compress(bytes))), bytes));
    assert.ok(equal(await gathered(decompress(slicesOf(gzipChunks(bytes), 5000))), bytes));
  }
});

test("native gzip refuses a truncated or damaged file, and ends after a padded one", async () => {
  const packed = await gathered(compress(plain));
  for (const bad of [plain, packed.subarray(0, -1), packed.subarray(0, 1000), packed.with(999, packed[999]! ^ 1)])
    await assert.rejects(gathered(decompress(bad)));
  assert.ok(equal(await gathered(decompress(concat([packed, new Uint8Array(1_000_000)]))), plain));
});

test("native gzip takes only the input that its reader needs, and closes it", async () => {
  let taken = 0;
  async function* endless(): AsyncGenerator<Uint8Array> {
    for (; ; taken++) yield randomBytes(256 * 1024);
  }
  const input = endless();
  const output = compress(input);
  await output.next();
  await output.return(undefined);
  assert.ok(taken <= 2);
  assert.equal((await input.next()).done, true);
});

test("native gzip unpacks a bomb in small pieces", async () => {
  const bomb = await gathered(compress(new Uint8Array(32 << 20)));
  for await (const piece of decompress(bomb)) assert.ok(piece.length <= 1 << 20);
});

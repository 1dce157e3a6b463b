// A program's own `Blobs` may keep its chunks until the commit.
import assert from "node:assert/strict";
import { test } from "node:test";
import { writePieces } from "../../src/features/history/journal/flood.ts";
import { concat, equal } from "../../src/util/bytes.ts";

test("a writer that keeps its chunks gets a whole file from a reused buffer", async () => {
  const kept: Uint8Array[] = [];
  const file = { write: async (chunk) => void kept.push(chunk), commit: async () => {} };
  const pieces = Array.from({ length: 30 }, (_, at) => new Uint8Array(100_000).fill(at));
  await writePieces({ create: async () => file } as never, "name", pieces);
  assert.ok(kept.length > 1 && equal(concat(kept), concat(pieces)));
});

// The positions of a compact stream fit in their share of an attachment.
import assert from "node:assert/strict";
import { test } from "node:test";
import { packedCharsMax, packMarks, unpackMarks } from "../../../runtimes/cloudflare/datacenter/packed-marks.ts";

test("the longest positions fit, and one that is dropped becomes none instead of another", () => {
  const max = Number.MAX_SAFE_INTEGER;
  for (const endings of [1, 3, 256]) {
    const marks = Array.from({ length: 256 }, (_, at) => ({
      id: `${max - at}.${"a".repeat(36)}.${max - (at % endings)}.${"f".repeat(24)}`,
      told: (["new", "whole", "filtered", "failed"] as const)[at % 4]!,
    }));
    const text = packMarks(marks);
    assert.ok(text.length <= packedCharsMax(256));
    assert.deepEqual(
      unpackMarks(text),
      marks.map((mark, at) => (at % endings < 3 ? mark : { ...mark, id: "" })),
    );
  }
});

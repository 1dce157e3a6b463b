import assert from "node:assert/strict";
import { test } from "node:test";
import { RowPacker } from "../../../src/state/storage/row-packer.ts";

test("a packed value comes back the same, also once the dictionary is full", () => {
  const packer = new RowPacker();
  const values = [
    { empty: {}, none: [], nulls: [null, [null]], text: "ä€😀", flags: 2n ** 63n, ["__proto__"]: { a: -1.5 } },
    ...[0, 256, 5000].map((length) => ({ Value: Uint8Array.from({ length }, (_, at) => at) })),
    ...Array.from({ length: 1100 }, (_, n) => ({ [`name${n}`]: n })),
  ];
  const packed = values.map((value) => packer.pack(value));
  assert.deepEqual(
    packed.map((each) => packer.unpack(each)),
    values,
  );
  assert.equal(packer.pack({ name0: 0 }).length, 3);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { concat, equal, isUtf8, isUuid, longUtf8, text, utf8, uuid } from "../../src/util/bytes.ts";

test("UTF-8 conversion round-trips, keeps a byte order mark and replaces invalid bytes", () => {
  assert.deepEqual([...utf8("é")], [0xc3, 0xa9]);
  assert.equal(text(utf8("\ufeffaé😀")), "\ufeffaé😀");
  assert.equal(text(Uint8Array.from([0x61, 0xff])), "a\ufffd");
  assert.equal(isUtf8(utf8("aé😀")), true);
  assert.equal(isUtf8(Uint8Array.from([0x61, 0xff])), false);
});

test("byte arrays are concatenated and compared correctly", () => {
  const whole = concat([utf8("ab"), utf8(""), utf8("c")]);
  assert.ok(equal(whole, utf8("abc")));
  assert.equal(equal(whole, utf8("abd")), false);
  assert.equal(equal(whole, utf8("ab")), false);
  assert.equal(concat([]).length, 0);
});

test("long byte arrays differ by any one byte, wherever they start", () => {
  const bytes = Uint8Array.from({ length: 516 }, (_, i) => i).subarray(1);
  assert.ok(equal(bytes, bytes.slice()));
  for (const [at, byte] of bytes.entries()) assert.equal(equal(bytes, bytes.with(at, byte ^ 1)), false);
});

test("bytes are formatted as UUIDs, and UUIDs are recognized", () => {
  const bytes = Uint8Array.from({ length: 16 }, (_, i) => i * 17);

  assert.equal(uuid(bytes), "00112233-4455-6677-8899-aabbccddeeff");
  assert.ok(isUuid(uuid(bytes)));
  assert.ok(isUuid("40E4A748-2192-161A-0510-9BF59FE950B5"));
  for (const bad of [
    "",
    "40e4a748-2192-161a-0510-9bf59fe950b",
    "40e4a7482192-161a-0510-9bf59fe950b5a",
    "g0e4a748-2192-161a-0510-9bf59fe950b5",
    "40e4a748-2192-161a-0510-9bf59fe950b5\n",
  ]) {
    assert.equal(isUuid(bad), false, bad);
  }
});

test("the UTF-8 encoder for long texts matches the simple encoder for multi-byte characters at any position", () => {
  for (const wide of ["", "é", "€", "😀", "é😀€😀"])
    for (const before of [0, 1, 40, 5000])
      for (let after = 0; after < 8; after += 1) {
        const mixed = "a".repeat(before) + wide + "b".repeat(after);
        assert.deepEqual(longUtf8(mixed), utf8(mixed));
      }
});

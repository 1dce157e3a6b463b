import assert from "node:assert/strict";
import { test as plainTest } from "node:test";
import { offerNativeCrc } from "../../runtimes/node/storage/native-crc.ts";
import { crc32c } from "../../src/util/crc32c.ts";
import { nativeHash } from "../../src/util/native-hash.ts";

/** Runs a test with the core's own code, and with the runtime's if it has one. */
function test(title: string, run: () => void): void {
  plainTest(title, (t) => {
    const { crc32c: offered } = nativeHash;
    t.after(() => void (nativeHash.crc32c = offered));
    nativeHash.crc32c = undefined;
    run();
    offerNativeCrc();
    run();
  });
}

// RFC 3720, appendix B.4, and the check value that every catalogue of CRCs gives for "123456789".
const vectors: [string, Uint8Array, number][] = [
  ["nothing", new Uint8Array(0), 0],
  ["123456789", new TextEncoder().encode("123456789"), 0xe3069283],
  ["32 zeros", new Uint8Array(32), 0x8a9136aa],
  ["32 ones", new Uint8Array(32).fill(0xff), 0x62a8ab43],
  ["32 rising", Uint8Array.from({ length: 32 }, (_, i) => i), 0x46dd794e],
  ["32 falling", Uint8Array.from({ length: 32 }, (_, i) => 31 - i), 0x113fdb5c],
];

for (const [name, bytes, expected] of vectors) {
  test(`CRC-32C has the known value for ${name}`, () => assert.equal(crc32c(bytes), expected));
}

test("an incremental CRC-32C matches the one-shot checksum for every split of the input", () => {
  const bytes = Uint8Array.from({ length: 167 }, (_, i) => (i * 37 + 11) & 255);
  const whole = crc32c(bytes);
  for (let at = 0; at <= bytes.length; at++) {
    assert.equal(crc32c(bytes, crc32c(bytes, 0, 0, at), at), whole, `split at ${at}`);
    assert.equal(crc32c(bytes.subarray(at), crc32c(bytes.subarray(0, at))), whole, `views split at ${at}`);
  }
});

test("CRC-32C matches its bitwise definition for every length up to 200", () => {
  for (let length = 0; length <= 200; length++) {
    const bytes = Uint8Array.from({ length }, (_, i) => (i * 151 + length) & 255);
    let crc = 0xffffffff;
    for (const byte of bytes) {
      crc ^= byte;
      for (let bit = 0; bit < 8; bit++) crc = (crc & 1) === 1 ? (crc >>> 1) ^ 0x82f63b78 : crc >>> 1;
    }
    assert.equal(crc32c(bytes), ~crc >>> 0, `length ${length}`);
  }
});

test("a long input, which is folded, has the checksum of its short pieces", () => {
  const bytes = Uint8Array.from({ length: 100_000 }, (_, i) => Math.imul(i * i + 1, 0x9e3779b1) >>> 24);
  for (const around of [3072, 8192, 8192 + 836, 2 * 8192 + 836, 99_000])
    for (let end = around - 8; end < around + 12; end++) {
      const start = end % 3;
      const seed = Math.imul(end, 0x85ebca6b) >>> 0;
      let expected = seed;
      for (let at = start; at < end; at += 200) expected = crc32c(bytes, expected, at, Math.min(end, at + 200));
      assert.equal(crc32c(bytes, seed, start, end), expected, `${start} to ${end}`);
    }
});

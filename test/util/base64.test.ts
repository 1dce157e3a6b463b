import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeBase64, decodeBase64Url, encodeBase64Url } from "../../src/util/base64.ts";
import { utf8 } from "../../src/util/bytes.ts";
import { Random } from "../../src/util/random.ts";

test("base64 matches the test vectors of RFC 4648", () => {
  const vectors: readonly [string, string][] = [
    ["", ""],
    ["f", "Zg=="],
    ["fo", "Zm8="],
    ["foo", "Zm9v"],
    ["foob", "Zm9vYg=="],
    ["fooba", "Zm9vYmE="],
    ["foobar", "Zm9vYmFy"],
  ];
  for (const [plain, encoded] of vectors) {
    assert.equal(utf8(plain).toBase64(), encoded);
    assert.deepEqual(new Uint8Array(decodeBase64(encoded)), new Uint8Array(utf8(plain)));
  }
});

test("base64: every length and byte value round-trips", () => {
  for (let length = 0; length < 20_000; length += length < 300 ? 1 : 997) {
    const bytes = new Uint8Array(length).map((_, i) => (i * 131 + length * 7) & 255);
    const standard = bytes.toBase64();
    assert.equal(standard.length, Math.ceil(length / 3) * 4);
    assert.deepEqual(new Uint8Array(decodeBase64(standard)), bytes);
    const url = encodeBase64Url(bytes);
    assert.match(url, /^[A-Za-z0-9_-]*$/);
    assert.deepEqual(new Uint8Array(decodeBase64Url(url)), bytes);
    assert.deepEqual(new Uint8Array(decodeBase64Url(standard.replaceAll("+", "-").replaceAll("/", "_"))), bytes);
  }
});

test("decoding base64 skips line breaks", () => {
  for (const text of ["YW\nJj", "\r\nYWJj\r\n", "YWJ\nj"]) assert.deepEqual([...decodeBase64(text)], [97, 98, 99]);
  assert.deepEqual([...decodeBase64("YQ=\n=")], [97]);
});

test("the error for invalid base64 gives the byte's position", () => {
  const bad: readonly [string, number][] = [
    ["YQ", 0],
    ["YQ=", 3],
    ["Y", 0],
    ["Y===", 1],
    ["====", 0],
    ["YQ=x", 2],
    ["YQ==x", 4],
    ["YWJj!", 4],
    ["YW!j", 2],
    ["YWI=YWI=", 4],
    ["YWJjé===", 4],
    ["éYWJjYW", 0],
    ["YWJj\u0141WJj", 4],
    ["YW-_", 2],
    ["YW Jj", 2],
    ["YWJj    ", 4],
    ["\tYQ==", 0],
    ["YQ\f==", 2],
    ["YQ= =", 2],
    ["YQ== ", 4],
    ["YWI ", 3],
    ["YWJjYWI", 4],
    ["YW\nI", 1],
    ["YQ=\n", 4],
    ["YQ=\nx", 3],
    ["YQ==\r\nx", 6],
  ];
  for (const [text, byte] of bad) {
    assert.throws(() => decodeBase64(text), { message: `illegal base64 data at input byte ${byte}` }, text);
  }
  for (const [text, byte] of [
    ["YW+/", 2],
    ["YW Jj", 2],
    ["YQ ", 2],
    ["YWJjY", 4],
    ["YQ=", 3],
  ] as const)
    assert.throws(() => decodeBase64Url(text), { message: `illegal base64 data at input byte ${byte}` }, text);
});

test("as in Go, the unused bits of the last character need not be zero", () => {
  assert.deepEqual([...decodeBase64("YR==")], [97]);
  assert.deepEqual([...decodeBase64("YWJ=")], [97, 98]);
  assert.deepEqual([...decodeBase64Url("YR")], [97]);
});

const LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";

/** Go's rules, without the engine's decoder. Null if the text is refused. */
function byGoRules(text: string, alphabet: string, isPadded: boolean): number[] | null {
  const line = text.replaceAll(/[\r\n]/g, "");
  const digits = Array.from(isPadded ? line.replace(/==?$/, "") : line, (letter) => alphabet.indexOf(letter));
  if (digits.includes(-1) || (isPadded ? line.length % 4 !== 0 : line.length % 4 === 1)) return null;
  const bits = digits.map((digit) => digit.toString(2).padStart(6, "0")).join("");
  return (bits.match(/.{8}/g) ?? []).map((byte) => Number.parseInt(byte, 2));
}

for (const [name, decode, alphabet] of [
  ["base64", decodeBase64, `${LETTERS}+/`],
  ["URL-safe base64", decodeBase64Url, `${LETTERS}-_`],
] as const)
  test(`${name}: damaged text is accepted exactly if Go accepts it, and gives the same bytes`, () => {
    const random = new Random(1);
    const pick = (from: string): string => from[random.below(from.length)]!;
    const rounds = 10_000;
    let accepted = 0;
    for (let round = 0; round < rounds; round++) {
      // Engines decode long texts in blocks of 64 characters, and long values do not come from the pool.
      const length = random.below(round % 100 === 0 ? 2000 : round % 5 === 0 ? 200 : 12);
      let text = Array.from({ length }, () => pick(alphabet)).join("");
      if (random.below(4) > 0) text += "=".repeat(-length & 3);
      for (let edits = random.below(4); edits > 0; edits--) {
        const at = random.below(2) === 0 ? random.below(text.length + 1) : text.length - random.below(4);
        text = text.slice(0, at) + pick("\n\n\r\r  \t\f\v==+/-_A\0é\u0141") + text.slice(at + random.below(2));
      }
      const wanted = byGoRules(text, alphabet, decode === decodeBase64 || text.endsWith("="));
      const shown = JSON.stringify(text);
      if (wanted === null) assert.throws(() => decode(text), /illegal base64 data at input byte \d+$/, shown);
      else assert.deepEqual([...decode(text)], wanted, shown);
      if (wanted !== null) accepted++;
    }
    assert.ok(accepted > rounds / 5 && accepted < rounds / 2, `${accepted} texts were accepted`);
  });

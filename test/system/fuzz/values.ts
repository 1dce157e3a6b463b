// Generates unexpected values: odd strings, boundary numbers and mutated JSON. The generator is seeded, so a seed gives
// the same run everywhere.
import type { Random } from "../../../src/util/random.ts";

export const pick = <T>(random: Random, from: readonly T[]): T => from[random.below(from.length)] as T;

/** A small set of names, so that inputs often refer to what earlier ones created. */
export const NAMES: readonly string[] = ["web", "db", "web-1", "n1", "n2", "Web", "a/b", "consul", "q1", "c1"];

/** Texts that programs trip over. */
export const ODD_TEXTS: readonly string[] = [
  "",
  " ",
  ".",
  "..",
  "/",
  "//",
  "a.b.c",
  "日本語",
  "é\u0301",
  "\u0000",
  "a\r\nX-Evil: 1",
  "\ud800",
  "\udc00x",
  "😀",
  "\u2028",
  "\u202e",
  "İı",
  "ß",
  "__proto__",
  "constructor",
  "toString",
  "hasOwnProperty",
  "null",
  "true",
  "-1",
  "0x10",
  "1e3",
  "NaN",
  "%00",
  "%zz",
  "${name}",
  "${match(9)}",
  '"',
  "\\",
  "`",
  "(a+)+$",
  "[",
  "(?P<x>",
  "*",
  "10s",
  "-10s",
  "999999999h",
  "1ns",
  "127.0.0.1",
  "::1",
  "[::1]:80",
  "0.0.0.0",
  "http://127.0.0.1:1/",
  "unix:///x",
  "11111111-1111-1111-1111-111111111111",
  "x".repeat(64),
  "x".repeat(300),
  "é".repeat(5000),
];

/** JSON number literals, including some that JavaScript cannot represent. */
const ODD_NUMBERS: readonly string[] = [
  "0",
  "-0",
  "-1",
  "1.5",
  "1e2",
  "1e-7",
  "65535",
  "65536",
  "2147483648",
  "-2147483649",
  "4294967296",
  "9007199254740991",
  "9007199254740993",
  "9223372036854775807",
  "9223372036854775808",
  "-9223372036854775809",
  "18446744073709551615",
  "18446744073709551616",
  "123456789012345678901234567890",
  "1e308",
  "1e999",
  "-1e999",
];

/** Raw JSON text that is inserted into the output unchanged. */
class Written {
  readonly text: string;
  constructor(text: string) {
    this.text = text;
  }
  toJSON(): string {
    return `\u0001${this.text}\u0001`;
  }
}

const toText = (value: unknown): string =>
  JSON.stringify(value).replaceAll(/"\\u0001(.*?)\\u0001"/g, (_, text: string) => text.replaceAll('\\"', '"'));

/** Returns a shared name or an odd string. */
export function text(random: Random): string {
  return random.below(3) > 0 ? pick(random, NAMES) : pick(random, ODD_TEXTS);
}

function value(random: Random): unknown {
  switch (random.below(9)) {
    case 0:
      return null;
    case 1:
      return random.below(2) === 0;
    case 2:
    case 3:
      return new Written(pick(random, ODD_NUMBERS));
    case 4:
      return [];
    case 5:
      return { [pick(random, ODD_TEXTS)]: value(random) };
    case 6:
      return [value(random), value(random)];
    case 7:
      return random.below(4) > 0 ? text(random) : new Written("[".repeat(60) + "]".repeat(60));
    default:
      return text(random);
  }
}

/** Returns a replacement for `right`. It usually has the same type, because a wrong type is rejected early. */
function instead(random: Random, right: unknown): unknown {
  if (random.below(3) === 0) return value(random);
  if (typeof right === "string") return text(random);
  if (typeof right === "number") return new Written(pick(random, ODD_NUMBERS));
  if (typeof right === "boolean") return !right;
  return changed(random, right, 0.5);
}

/** Returns a copy of `whole` with some parts replaced, removed, duplicated or renamed. */
function changed(random: Random, whole: unknown, share: number): unknown {
  if (random.float() < share) return instead(random, whole);
  if (Array.isArray(whole)) {
    const items = whole.map((item) => changed(random, item, share));
    return random.float() < share ? [...items, ...items] : items;
  }
  if (typeof whole !== "object" || whole === null || whole instanceof Written || whole instanceof Uint8Array)
    return whole;
  const fields = Object.entries(whole).flatMap(([key, item]): [string, unknown][] => {
    if (random.float() < share / 2) return [];
    return [[random.float() < share / 3 ? text(random) : key, changed(random, item, share)]];
  });
  return Object.fromEntries(fields);
}

/** Returns `right` as JSON, usually with a few mutations and occasionally truncated. */
export function jsonLike(random: Random, right: unknown): string {
  const written = toText(changed(random, right, pick(random, [0, 0.03, 0.1, 0.3])));
  return random.below(40) === 0 ? written.slice(0, random.below(written.length)) : written;
}

/** Mutates `right` in the same way, but returns plain data as other agents send it. */
export function dataLike(random: Random, right: unknown): unknown {
  return plain(changed(random, right, pick(random, [0.03, 0.1, 0.3])));
}

function plain(value: unknown): unknown {
  if (value instanceof Written) return value.text.startsWith("[") ? JSON.parse(value.text) : numberOf(value.text);
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, plain(item)]));
}

function numberOf(text: string): number | bigint {
  const number = Number(text);
  if (Number.isSafeInteger(number) || !/^-?\d+$/.test(text)) return number;
  return number < 0 ? BigInt.asIntN(64, BigInt(text)) : BigInt.asUintN(64, BigInt(text));
}

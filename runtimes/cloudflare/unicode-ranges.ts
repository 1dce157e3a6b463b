// Derives RE2's large Unicode tables from the JavaScript engine, which has the same data. The Worker's build calls this
// in place of those tables (scripts/worker-libraries.ts).

/** Only the first two planes are searched. The others have few ranges, which the build keeps. */
export const SEARCHED_END = 0x20000;
/** High and low surrogates fall into separate blocks of this size, so they never form a pair. */
const BLOCK = 1024;

/** Returns the first and last code point of each range in a class such as `\p{L}`. Ranges may touch. */
export function unicodeRanges(set: string): number[] {
  const runs = new RegExp(`${set}+`, "gu");
  const ranges: number[] = [];
  const points = Array.from({ length: BLOCK }, () => 0);
  for (let start = 0; start < SEARCHED_END; start += BLOCK) {
    for (let at = 0; at < BLOCK; at++) points[at] = start + at;
    const width = start > 0xffff ? 2 : 1;
    for (const { index, 0: run } of String.fromCodePoint(...points).matchAll(runs))
      ranges.push(start + index / width, start + (index + run.length) / width - 1);
  }
  return ranges;
}

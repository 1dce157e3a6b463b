// Derives RE2's large Unicode tables from the JavaScript engine, which has the same data. The Worker's build calls this
// in place of those tables (scripts/worker-libraries.ts).

/** High and low surrogates fall into separate blocks of this size, so they never form a pair. */
const BLOCK = 1024;
const PLANE = 0x10000;
const CODE_POINT_MAX = 0x10ffff;

/** Above the first four planes, only these blocks hold more than one kind of code point: tags, and noncharacters. */
const isMixed = (start: number): boolean => start < 4 * PLANE || start === 14 * PLANE || (start + BLOCK) % PLANE === 0;

/** Returns the first and last code point of each range in a class such as `\p{L}`. It takes a few milliseconds. */
export function unicodeRanges(set: string): number[] {
  const runs = new RegExp(`${set}+`, "gu");
  const ranges: number[] = [];
  const add = (first: number, last: number): void => {
    if (ranges.at(-1) === first - 1) ranges[ranges.length - 1] = last;
    else ranges.push(first, last);
  };
  const points = Array.from({ length: BLOCK }, () => 0);
  for (let start = 0; start < CODE_POINT_MAX; start += BLOCK) {
    if (!isMixed(start)) {
      if (String.fromCodePoint(start).search(runs) === 0) add(start, start + BLOCK - 1);
      continue;
    }
    for (let at = 0; at < BLOCK; at++) points[at] = start + at;
    const width = start < PLANE ? 1 : 2;
    for (const { index, 0: run } of String.fromCodePoint(...points).matchAll(runs))
      add(start + index / width, start + (index + run.length) / width - 1);
  }
  return ranges;
}

// "Did you mean" suggestions for a mistyped name.

/** The minimum length at which a word matches as a prefix. */
const PREFIX_MIN = 3;
const SHOWN_MAX = 3;

/** Returns up to three of the closest names that start with `word` or differ from it by a typo. */
export function nearest(word: string, names: Iterable<string>): string[] {
  const slipsMax = word.length < PREFIX_MIN ? 0 : word.length < 6 ? 1 : 2;
  const found: [name: string, slips: number][] = [];
  for (const name of new Set(names)) {
    const slips = word.length >= PREFIX_MIN && name.startsWith(word) ? 1 : slipsBetween(word, name);
    if (slips <= slipsMax) found.push([name, slips]);
  }
  const least = Math.min(...found.map(([, slips]) => slips));
  return found
    .filter(([, slips]) => slips === least)
    .map(([name]) => name)
    .slice(0, SHOWN_MAX);
}

/** "a", "a or b", "a, b or c". */
export function eitherOf(names: readonly string[]): string {
  return names.length < 2 ? names.join("") : `${names.slice(0, -1).join(", ")} or ${names.at(-1)}`;
}

/** The optimal string alignment distance: the number of insertions, deletions, substitutions and adjacent swaps. */
function slipsBetween(a: string, b: string): number {
  let before: number[] = [];
  let above = Array.from({ length: b.length + 1 }, (_, at) => at);
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const isSame = a[i - 1] === b[j - 1];
      let slips = Math.min(row[j - 1]! + 1, above[j]! + 1, above[j - 1]! + (isSame ? 0 : 1));
      if (i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]) slips = Math.min(slips, before[j - 2]! + 1);
      row.push(slips);
    }
    before = above;
    above = row;
  }
  return above[b.length]!;
}

// gzip finds repeats only within 32 KB, so similar files compress better next to each other.

const WINDOW_CHARS = 32_768;
/** Keeps a tiny file from seeming to fit perfectly. */
const WORDS_ADDED = 10;

const wordsOf = (text: string): Set<string> => new Set(text.match(/[A-Za-z]\w{2,}/g));

/** Orders texts so that each starts with many of the words that come just before it. @returns their indexes */
export function inSimilarOrder(texts: readonly string[]): number[] {
  const left = new Map(texts.map((text, at) => [at, [...wordsOf(text.slice(0, WINDOW_CHARS / 2))]]));
  const ordered: number[] = [];
  let window = "";
  while (left.size > 0) {
    const recent = wordsOf(window);
    const fits = Array.from(
      left.values(),
      (words) => words.filter((word) => recent.has(word)).length / (words.length + WORDS_ADDED),
    );
    const best = [...left.keys()][fits.indexOf(Math.max(...fits))]!;
    left.delete(best);
    ordered.push(best);
    window = (window + texts[best]!).slice(-WINDOW_CHARS);
  }
  return ordered;
}

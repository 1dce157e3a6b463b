// RE2's cost is linear in the size of a pattern after its repetitions are expanded. That size can be large even for a
// short pattern like `(.{1000})`, so we check it before compiling.

const CHARS_MAX = 1024;
/** The limit on the total expanded size of one request's patterns. Patterns of this size take roughly 10 ms. */
const SIZE_MAX = 10_000;

/** Matches an escape, quoted text, a class, a repetition or any other character. */
const TOKEN =
  /\\Q[^]*?(?:\\E|$)|\\(?:[pPx]\{[^}]*\}|[^])|\[\^?\]?(?:\\[^]|\[:\w+:\]|[^\]\\])*\]|\{(\d+)(?:,(\d*))?\}|[^]/g;

/** @throws Error if the patterns are too expensive to compile or match. */
export function checkPatterns(patterns: readonly string[]): void {
  if (patterns.some(({ length }) => length > CHARS_MAX))
    throw new Error(`Failed to compile regular expression: it is longer than ${CHARS_MAX} characters`);
  if (patterns.reduce((size, pattern) => size + sizeOf(pattern), 0) > SIZE_MAX)
    throw new Error(`Failed to compile regular expression: its repetitions make it larger than ${SIZE_MAX} characters`);
}

/** Returns a pattern's length with repetitions expanded. It may overestimate slightly. */
export function sizeOf(pattern: string): number {
  /** For each open group, the size of the pattern before it. */
  const before: number[] = [];
  let size = 0;
  /** The size of the last repeatable item. */
  let last = 0;
  for (const [token, least, most] of pattern.matchAll(TOKEN)) {
    if (token === "(") {
      before.push(size);
      size = 0;
    } else if (token === ")") {
      last = size + 1;
      size = last + (before.pop() ?? 0);
    } else if (least !== undefined) {
      const more = last * (Math.max(Number(least), Number(most ?? 0), 1) - 1);
      last += more;
      size += more;
    } else {
      // A class repeats as one character, however long its source is.
      last = token === "*" || token === "+" || token === "?" ? last + 1 : 1;
      size += token.length;
    }
  }
  return before.reduce((sum, part) => sum + part, size);
}

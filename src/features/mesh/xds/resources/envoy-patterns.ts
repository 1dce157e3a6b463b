// The regular expressions that Envoy accepts. They are fewer than those of our own RE2 library.
import { RE2JS } from "../../../../filter/re2.ts";
import type { Work } from "../../../../util/interruptible-work.ts";
import { sizeOf } from "../../../../util/pattern-size.ts";
import { wholeMatcher } from "./envoy-values.ts";

/** The Unicode classes that every version of RE2 knows. Our library knows more. */
const COMMON_CLASS =
  /^\^?(?:L[lmotu]?|M[cen]?|N[dlo]?|P[cdefios]?|S[ckmo]?|Z[lps]?|C[cfos]?|Latin|Greek|Cyrillic|Han)$/;
/** Envoy reads a pattern as Latin-1, so it rejects an escape above 255. */
const ABOVE_A_BYTE = /\\x\{0*[1-9a-f][\da-f]{2}|\\[4-7][0-7]{2}/i;
/** Well below what RE2 compiles in its default memory, and below the limit in our bootstrap. */
const PROGRAM_SIZE_MAX = 250_000;

/** Checking a pattern compiles it, and so does every client. So their sizes share a limit. */
const ALL_SIZES_MAX = 100_000;
/**
 * What a pattern counts towards `ALL_SIZES_MAX`: `least` plus its size, up to `most`. A larger one is never compiled.
 */
const COST = { least: 100, most: 10_000 };

/** Compiling this much of a pattern takes about as long as handling a row. */
const ROW_SIZE = 4;

/** Says whether a pattern can be sent. */
export interface PatternCheck {
  (pattern: string): boolean;
  /** Compiles the patterns that will be checked next, one in each step. */
  prepare(patterns: readonly (string | undefined)[]): Work<void>;
}

/** A check for the patterns of one chain, or of one service's intentions. It refuses those past their common limit. */
export function patternCheck(): PatternCheck {
  let left = ALL_SIZES_MAX;
  let toPrepare = ALL_SIZES_MAX;
  const known = new Map<string, boolean>();
  const costOf = (pattern: string): number => Math.min(COST.least + sizeOf(pattern), COST.most);
  const isValid = (pattern: string): boolean => known.getOrInsertComputed(pattern, isEnvoyPattern);
  function* prepare(patterns: readonly (string | undefined)[]): Work<void> {
    for (const pattern of patterns) {
      if (!pattern || toPrepare < 0 || (toPrepare -= costOf(pattern)) < 0) continue;
      isValid(pattern);
      yield Math.ceil(costOf(pattern) / ROW_SIZE);
    }
  }
  return Object.assign((pattern: string) => left >= 0 && (left -= costOf(pattern)) >= 0 && isValid(pattern), {
    prepare,
  });
}

/** True if Envoy is sure to accept a pattern. If it rejected one, it would go on with the earlier rules. */
function isEnvoyPattern(pattern: string): boolean {
  if (wholeMatcher(pattern) === null || /\p{Cs}/u.test(pattern) || ABOVE_A_BYTE.test(pattern)) return false;
  const classes = [...pattern.matchAll(/\\[pP](?:\{([^}]*)\}|(.))|\\[^]/g)].flatMap(
    ([, long, short]) => long ?? short ?? [],
  );
  if (!classes.every((name) => COMMON_CLASS.test(name))) return false;
  // Envoy's program reads bytes, so a class of characters takes many instructions where ours takes one.
  const widest = 16 + 2000 * classes.length + 16 * (pattern.match(/[^\0-\x7f]|\\x/g)?.length ?? 0);
  return RE2JS.compile(pattern).programSize() * widest <= PROGRAM_SIZE_MAX;
}

// User-supplied regular expressions, in the RE2 syntax that Go users know.
import type { Matcher, RE2JS } from "re2js";
import { assert } from "../util/assert.ts";
import { lazy } from "../util/lazy.ts";
import { checkPatterns } from "../util/pattern-size.ts";
import { MatchBudget } from "./match-budget.ts";

export { checkPatterns };

/** The part of a compiled pattern that we use. A match throws the OperationalError `refused` if it takes too long. */
export interface Pattern {
  test(text: string): boolean;
  matcher(text: string): Pick<Matcher, "find" | "group" | "groupCount">;
}

interface Compiler {
  compile(pattern: string): RE2JS;
}

let loaded: Compiler | null = null;
const load = lazy(async () => void (loaded = (await import("./re2.ts")).RE2JS));

/** RE2 is large and rarely needed. Wait for this before a pattern is compiled. Null if it is loaded already. */
export const loadPatterns = (): Promise<void> | null => (loaded === null ? load() : null);

/** Like `loadPatterns`, but null too if this filter cannot have a pattern. */
export const loadPatternsFor = (filter: unknown): Promise<void> | null =>
  loaded === null && typeof filter === "string" && filter.includes("matches") ? load() : null;

/** Call it outside any `try` that blames the pattern. @throws AssertionError if nobody waited for `loadPatterns`. */
export function re2(): Compiler {
  assert(loaded !== null, "RE2 is not loaded");
  return loaded;
}

/** Compiles a user's regular expression, with a budget of its own. @throws Error if it is invalid or too large. */
export function compilePattern(pattern: string): Pattern {
  checkPatterns([pattern]);
  return new MatchBudget().charge(re2().compile(pattern), true);
}

/** Tests whether any part of a text matches. An invalid or too costly pattern matches nothing, an empty one all. */
export function patternTest(pattern: string): (text: string) => boolean {
  if (pattern === "") return () => true;
  try {
    const compiled = compilePattern(pattern);
    return (text) => {
      try {
        return compiled.test(text);
      } catch {
        return false;
      }
    };
  } catch (error) {
    if (loaded === null) throw error;
    return () => false;
  }
}

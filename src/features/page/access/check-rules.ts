// Checks the rules of a policy with the parser that a write uses, and finds the line of an error.
import { hasNames, parsePolicy, RESOURCES } from "../../../acl/policy.ts";
import { foldKey, PolicyText } from "../../../acl/policy-text.ts";
import type { AclPreview } from "../../../types/acl-preview.ts";
import { OperationalError } from "../../../types/error.ts";
import type { Work } from "../../../util/interruptible-work.ts";

const IGNORED_MAX = 10;
/**
 * `lineOf` parses the first lines of the rules, and a cut may leave invalid syntax. It then tries this many lines back
 * for one after which the text can be cut.
 */
const UNCUT_LINES_MAX = 8;
const CHARACTERS_PER_ROW = 16;
const SYNTAX = /^Failed to parse ACL rules: At (\d+):\d+: /;
/** The words that begin a rule. Intentions have no rules of their own. */
export const RULE_KINDS: ReadonlySet<string> = new Set(
  RESOURCES.flatMap((each) => (each === "intention" ? [] : hasNames(each) ? [each, `${each}_prefix`] : [each])),
);

/** Why the rules would be refused, or else the words in them that have no effect. */
export function* checkRules(rules: string): Work<Pick<AclPreview, "Problem" | "Ignored">> {
  const error = errorOf(rules);
  yield rules.length / CHARACTERS_PER_ROW;
  if (error === null) {
    const words = Object.keys(new PolicyText(rules, true).root);
    return { Problem: null, Ignored: words.filter((word) => !RULE_KINDS.has(foldKey(word))).slice(0, IGNORED_MAX) };
  }
  const Line = Number(SYNTAX.exec(error)?.[1] ?? (yield* lineOf(rules, error)));
  return {
    Problem: { Message: error.replace(/^Failed to parse ACL rules: (?:At \d+:\d+: )?/, ""), Line },
    Ignored: [],
  };
}

function errorOf(rules: string): string | null {
  try {
    parsePolicy(rules, { isNew: true });
    return null;
  } catch (error) {
    if (error instanceof OperationalError) return error.message;
    throw error;
  }
}

/** Parsed rules have no positions. So this searches for the fewest lines that have the same error. */
function* lineOf(rules: string, error: string): Work<number> {
  const lines = rules.split("\n");
  function* hasError(count: number): Work<boolean> {
    for (let end = count; end > Math.max(0, count - UNCUT_LINES_MAX); end -= 1)
      for (const closers of ["", "\n}", "\n}}"]) {
        const text = lines.slice(0, end).join("\n") + closers;
        const found = errorOf(text);
        yield text.length / CHARACTERS_PER_ROW;
        if (!SYNTAX.test(found ?? "")) return found === error;
      }
    return false;
  }
  let low = 1;
  let high = lines.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (yield* hasError(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}

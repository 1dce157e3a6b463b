// A client could get past an intention that denies a header's value by sending that value in a list, such as `x,
// denied`. These patterns find a value among the items of a header's list, however the list is spaced:
//
// https://www.rfc-editor.org/rfc/rfc9110#section-5.6.1
import type { HeaderMatch } from "../../../../../types/discovery-chain.ts";
import { grouped, literal } from "../envoy-values.ts";

const BEFORE = "(?:.*,)?[ \\t]*";
const AFTER = "[ \\t]*(?:,.*)?";
/** An escape, a class, flags, the start of a group, or one character. */
const TOKEN = /\\[^]|\[\^?\]?(?:\\[^]|\[:\^?\w+:\]|[^\]\\])*\]|\(\?[a-zA-Z-]*[:)]|[^]/g;

const spaced = (text: string): string =>
  text
    .split(",")
    .map((item, at, { length }) => {
      const start = at === 0 ? item : item.replace(/^[ \t]+/, "");
      return literal(at === length - 1 ? start : start.trimEnd());
    })
    .join("[ \\t]*,[ \\t,]*");

/** Matches a whole header if one of its items meets the condition. */
export function itemPattern({ Exact, Prefix, Suffix, Contains, Regex }: HeaderMatch & { Contains?: string }): string {
  if (Regex) return BEFORE + withoutOuterAnchors(grouped(Regex)) + AFTER;
  return (
    (Exact || Prefix ? BEFORE : ".*") +
    spaced(Exact || Prefix || Suffix || Contains!) +
    (Exact || Suffix ? AFTER : ".*")
  );
}

/** `^` and `$` add nothing to a match of a whole value, but would tie it to the first or the last item. */
function withoutOuterAnchors(pattern: string): string {
  const opens = (token: string): boolean => token.startsWith("(") && !token.endsWith(")");
  const closes = (token: string): boolean => token === ")";
  const started = withoutLeading(pattern.match(TOKEN)!, ["^", "\\A"], opens, closes);
  return withoutLeading(started.reverse(), ["$", "\\z"], closes, opens).reverse().join("");
}

/** Empties each of the anchors that nothing can come before. */
function withoutLeading(
  tokens: readonly string[],
  anchors: readonly string[],
  opens: (token: string) => boolean,
  closes: (token: string) => boolean,
): string[] {
  const groups: boolean[] = [];
  let isFirst = true;
  return tokens.map((token) => {
    if (isFirst && anchors.includes(token)) return "(?:)";
    if (opens(token)) groups.push(isFirst);
    else if (token === "|") isFirst = groups.at(-1) ?? true;
    else if (!token.startsWith("(?")) isFirst = false;
    if (closes(token)) groups.pop();
    return token;
  });
}

// Patterns for the spellings of a path that Envoy keeps apart, but that many servers take for the same. Matching them
// leaves the request as it is, where merging or unescaping slashes would change what every service gets.
import { literal } from "../envoy-values.ts";

const ESCAPED = "%2[fF]|%5[cC]";
const SLASHES = `(?:/|${ESCAPED})+`;
const DOTS = "(?:\\.|%2[eE]){1,2}";

/** Matches a path with a repeated or an escaped slash. */
export const ODD_SLASH: string = `.*(?://|${ESCAPED}).*`;

/** Matches a path with a dot segment that Envoy does not resolve, such as "/x%2F..%2Fadmin" or "/x/..;/admin". */
export const HIDDEN_DOTS: string = `.*(?:(?:${ESCAPED})${DOTS}(?:(?:[/;]|${ESCAPED}).*)?|/${DOTS}(?:;|${ESCAPED}).*)`;

/** Matches this path, however its slashes are repeated or escaped. */
export const anySpelling = (path: string): string => path.split(new RegExp(SLASHES)).map(literal).join(SLASHES);

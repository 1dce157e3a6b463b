// To Envoy, "//admin" and "/%2Fadmin" differ from "/admin", but many servers take them for the same. An intention that
// denies "/admin" must match them all, and these patterns do. Envoy could merge or unescape slashes instead, but that
// would change the requests that every service gets.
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

// Keeps users' text from acting on a terminal, and from hiding or reordering what is around it.
import { escapeOf } from "../../../util/json.ts";

/** Control characters except the tab, invisible ones such as the bidi marks, and separators of lines. */
const UNSAFE = /[^\P{Cc}\t]|[\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu;

/** One line that shows every character. The escapes are also valid in a JSON string. */
export const visible = (text: string): string => text.replace(UNSAFE, (char) => char.split("").map(escapeOf).join(""));

/** Cuts a text, but not within a surrogate pair. */
export const cut = (text: string, charsMax: number): string =>
  text.length <= charsMax ? text : `${text.slice(0, charsMax - 1).replace(/[\ud800-\udbff]$/, "")}…`;

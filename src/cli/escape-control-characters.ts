// Escapes control characters, so that stored text cannot send commands to a terminal, or reorder a line.
// The escapes are also valid in a JSON string, so JSON output keeps its meaning.
import { escapeOf } from "../util/json.ts";
import { LINE_BREAKERS } from "../util/line-breakers.ts";

/** Keeps tabs and line breaks. */
export const printable = (text: string): string =>
  text.replaceAll(/[^\P{Cc}\t\r\n]|\r(?!\n)|[\u202a-\u202e\u2066-\u2069]/gu, escapeOf);

/** Keeps only tabs, so that the text cannot forge further lines. */
export const printableLine = (line: string): string => line.replaceAll(LINE_BREAKERS, escapeOf);

/** Escapes tabs too, so that the text cannot forge further columns. */
export const printableCell = (cell: string): string => printableLine(cell).replaceAll("\t", escapeOf);

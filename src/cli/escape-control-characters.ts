// Escapes control characters, so that stored text cannot send commands to a terminal, or reorder a line.
import { LINE_BREAKERS } from "../util/line-breakers.ts";

/** This form is also valid in a JSON string, so JSON output keeps its meaning. */
const escape = (char: string): string => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`;

/** Keeps tabs and line breaks. */
export const printable = (text: string): string =>
  text.replaceAll(/[^\P{Cc}\t\r\n]|\r(?!\n)|[\u202a-\u202e\u2066-\u2069]/gu, escape);

/** Keeps only tabs, so that the text cannot forge further lines. */
export const printableLine = (line: string): string => line.replaceAll(LINE_BREAKERS, escape);

/** Escapes tabs too, so that the text cannot forge further columns. */
export const printableCell = (cell: string): string => printableLine(cell).replaceAll("\t", escape);

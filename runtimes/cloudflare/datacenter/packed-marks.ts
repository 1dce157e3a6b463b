// A compact stream must remember the position (mark) of each of its watches while the object sleeps. It keeps them in
// its socket's attachment, which is small, so this file packs them into a text of bounded size.
//
// A mark's ID is an index followed by an ending, from the first dot on, which most watches share. The text lists the
// endings once. Then each watch has its index in base 36, and one letter that encodes its ending and its `told`.
import type { Mark } from "../../../src/http/watch/multiplexer.ts";

const TOLD: readonly Mark["told"][] = ["new", "whole", "filtered", "failed"];
const LETTERS = "ABCDEFGHIJKLMNOP";
/**
 * IDs end alike, except just after a restore or a change of rights. A watch with yet another ending loses its position,
 * and sends its state again.
 */
const ENDINGS_MAX = 3;
const ENDING_CHARS_MAX = 80;
const MARK_CHARS_MAX = 12;

/** The longest text for this many watches. */
export const packedCharsMax = (watches: number): number => ENDINGS_MAX * ENDING_CHARS_MAX + watches * MARK_CHARS_MAX;

/** The text for these marks. */
export function packMarks(marks: readonly Mark[]): string {
  const endings: string[] = [];
  const packed = marks.map(({ id, told }) => {
    const ending = id.slice(id.indexOf("."));
    if (id !== "" && endings.length < ENDINGS_MAX && !endings.includes(ending)) endings.push(ending);
    const which = endings.indexOf(ending) + 1;
    return (which === 0 ? "" : parseInt(id, 10).toString(36)) + LETTERS[which * TOLD.length + TOLD.indexOf(told)];
  });
  return [...endings, packed.join("")].join(",");
}

/** The marks in a text from `packMarks`. */
export function unpackMarks(text: string): Mark[] {
  const endings = text.split(",");
  return [...endings.pop()!.matchAll(/([0-9a-z]*)([A-P])/g)].map(([, index = "", letter = ""]) => {
    const code = LETTERS.indexOf(letter);
    const ending = endings[Math.floor(code / TOLD.length) - 1];
    return { id: ending === undefined ? "" : parseInt(index, 36) + ending, told: TOLD[code % TOLD.length]! };
  });
}

// Converts between a key's value and its file in a stack's folder. A text gives the same value whichever line ends or
// Unicode encoding git or an editor has saved it with.
import { fileText } from "../../../config/file-text.ts";
import { concat, isUtf8, text, utf8 } from "../../../util/bytes.ts";

/** Git looks this far for a zero byte. If it finds one, it leaves the file's line ends alone. */
const GIT_LOOKS_AT_BYTES = 8000;

/** A file's text, with line feeds and no byte-order mark. @throws Error if it is neither UTF-8 nor UTF-16. */
export const textOfFile = (bytes: Uint8Array): string => fileText(bytes).replace(/\r\n?/g, "\n");

function isUtf16(bytes: Uint8Array): boolean {
  if (bytes.length % 2 !== 0) return false;
  const [first, second] = bytes;
  if ((first === 0xff && second === 0xfe) || (first === 0xfe && second === 0xff))
    return !/[^\P{Cc}\t\r\n]|\p{Cs}/u.test(fileText(bytes));
  // Without a mark, only ASCII can be told from binary data.
  const zeroAt = first === 0 ? 0 : 1;
  const isAscii = (byte: number): boolean => (byte >= 0x20 && byte < 0x7f) || byte === 9 || byte === 10 || byte === 13;
  return bytes.length >= 4 && bytes.every((byte, at) => (at % 2 === zeroAt ? byte === 0 : isAscii(byte)));
}

/** The value of the key that a file stands for. @throws Error for text in an unknown encoding. */
export function valueOfFile(bytes: Uint8Array): Uint8Array {
  if (bytes.includes(0) && !isUtf16(bytes)) return bytes;
  return utf8(textOfFile(bytes).replace(/\n$/, ""));
}

/** The file for a key's value. Null if the value would not come back from it. */
export function fileOfValue(value: Uint8Array): Uint8Array | null {
  if (value.includes(0)) return value.indexOf(0) < GIT_LOOKS_AT_BYTES && !isUtf16(value) ? value : null;
  if (!isUtf8(value) || !survivesInFile(text(value))) return null;
  return value.length === 0 ? value : concat([value, utf8("\n")]);
}

/** True if `textOfFile` returns this text as it was written. */
export const survivesInFile = (content: string): boolean =>
  !content.startsWith("\ufeff") && !content.includes("\r") && !content.includes("\0");

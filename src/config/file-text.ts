// Decodes text files as editors save them: UTF-8 with or without a byte order mark, or Windows UTF-16.
import { isUtf8, text } from "../util/bytes.ts";

const NEWLINE = 0x0a;

/** @throws Error naming the line that cannot be decoded, and how to fix it. */
export function fileText(bytes: Uint8Array): string {
  const [first, second] = bytes;
  // Files begin with an ASCII character. In UTF-16, the position of its zero byte reveals the byte order even without a
  // byte order mark.
  if ((first === 0xff && second === 0xfe) || (first && second === 0)) return cleaned(utf16(bytes, 0));
  if ((first === 0xfe && second === 0xff) || (first === 0 && second)) return cleaned(utf16(bytes, 1));
  if (isUtf8(bytes)) return cleaned(text(bytes));
  throw new Error(`line ${faultyLine(bytes)} is not UTF-8 but perhaps Windows-1252 or Latin-1: save the file as UTF-8`);
}

/**
 * Like `fileText`, but never throws. It is for certificates and credentials: what counts in them is ASCII, so a comment
 * in another encoding does no harm.
 */
export function asciiFileText(bytes: Uint8Array): string {
  try {
    return fileText(bytes);
  } catch {
    return text(bytes);
  }
}

/** @param low the offset of the low byte in each pair. */
function utf16(bytes: Uint8Array, low: 0 | 1): string {
  if (bytes.length % 2 !== 0)
    throw new Error("the file looks like UTF-16 but ends in half a character: save it as UTF-8");
  const units: string[] = [];
  for (let at = 0; at < bytes.length; at += 2)
    units.push(String.fromCharCode((bytes[at + low] ?? 0) | ((bytes[at + 1 - low] ?? 0) << 8)));
  return units.join("");
}

/** Strips the byte order mark and converts CR-only line endings, which would not end a comment. */
function cleaned(content: string): string {
  const unmarked = content.startsWith("\ufeff") ? content.slice(1) : content;
  return unmarked.includes("\n") ? unmarked : unmarked.replaceAll("\r", "\n");
}

function faultyLine(bytes: Uint8Array): number {
  for (let line = 1, start = 0; ; line += 1) {
    const end = bytes.indexOf(NEWLINE, start);
    if (end < 0 || !isUtf8(bytes.subarray(start, end))) return line;
    start = end + 1;
  }
}

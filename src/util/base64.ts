// Decodes base64 (RFC 4648) by the rules of Go's encoding/base64: line breaks are skipped, other white space is
// refused, and errors give the byte offset. The engine's loose mode skips all white space and needs no padding, while
// its strict mode refuses unused bits that Go accepts. So this uses the loose mode, and counts the bytes.

import { allocate } from "./byte-pool.ts";

const STANDARD = { alphabet: "base64" } as const;
const URL_SAFE = { alphabet: "base64url", omitPadding: true } as const;
type Form = typeof STANDARD | typeof URL_SAFE;

/**
 * Decodes standard base64. Padding is required.
 * @throws Error `illegal base64 data at input byte N`.
 */
export function decodeBase64(text: string): Uint8Array<ArrayBuffer> {
  return decode(text, STANDARD, true);
}

/** Base64 with `-` and `_`, without padding. */
export function encodeBase64Url(bytes: Uint8Array): string {
  return bytes.toBase64(URL_SAFE);
}

/** Decodes URL-safe base64, padded or not. @throws Error `illegal base64 data at input byte N`. */
export function decodeBase64Url(text: string): Uint8Array<ArrayBuffer> {
  return decode(text, URL_SAFE, text.endsWith("="));
}

function decode(text: string, form: Form, isPadded: boolean): Uint8Array<ArrayBuffer> {
  const bytes = decodeLine(text, form, isPadded) ?? decodeLine(text.replaceAll(/[\r\n]/g, ""), form, isPadded);
  if (bytes === null) throw new Error(`illegal base64 data at input byte ${faultIn(text, form, isPadded)}`);
  return bytes;
}

/** Returns null if the text is invalid or has white space. */
function decodeLine(text: string, form: Form, isPadded: boolean): Uint8Array<ArrayBuffer> | null {
  if (isPadded ? text.length % 4 !== 0 : text.length % 4 === 1) return null;
  const padding = isPadded && text.endsWith("=") ? (text.endsWith("==") ? 2 : 1) : 0;
  const bytes = allocate(Math.floor(((text.length - padding) * 3) / 4));
  try {
    // Each character that the engine skips leaves the array short.
    return bytes.setFromBase64(text, form).written === bytes.length ? bytes : null;
  } catch {
    return null;
  }
}

/** The offset that Go reports for invalid text. All before it is ASCII, so it counts bytes. */
function faultIn(text: string, form: Form, isPadded: boolean): number {
  const end = text.search(form === STANDARD ? /[^A-Za-z\d+/\r\n]|$/ : /[^\w\r\n-]|$/);
  const unfinished = text.slice(0, end).replaceAll(/[\r\n]/g, "").length % 4;
  if (end === text.length) return end - unfinished;
  if (text[end] !== "=" || unfinished < 2 || !isPadded) return end;
  const after = (at: number): number => at + 1 + text.slice(at + 1).search(/[^\r\n]|$/);
  const next = after(end);
  if (unfinished === 3 || next === text.length) return next;
  return text[next] === "=" ? after(next) : next - 1;
}

// Reads the percent-encoded parts of a URL. A "%" that begins no escape stays as it is.
import { utf8 } from "./bytes.ts";

/** Returns one character for each byte. */
export const unescaped = (text: string): string =>
  Array.from(utf8(text), (byte) => String.fromCodePoint(byte))
    .join("")
    .replaceAll(/%([\da-f]{2})/gi, (_all, hex: string) => String.fromCodePoint(Number.parseInt(hex, 16)));

/** The header for a login as it stands in a URL, or "" for none. */
export function basicAuthorization(login: string): string {
  if (login === "") return "";
  const plain = unescaped(login.includes(":") ? login : `${login}:`);
  return `Basic ${Uint8Array.from(plain, (byte) => byte.charCodeAt(0)).toBase64()}`;
}

// Maps unstorage's names to paths below the driver's folder, and back: "a:b" is "a/b". Any string has a path of its
// own, which every server accepts. Stored keys depend on this mapping, so it must never change.
import { checkedPrefix } from "../../src/client/kv/prefix.ts";

/**
 * Servers refuse what is unprintable in their version of Unicode, and runtimes differ in theirs. So only ASCII stays.
 * The escape is not "%", because Consul refuses a key that ends in "%20".
 */
const ESCAPED = /[^!-}]|[%/]/gu;
/** The three bytes of half a surrogate pair, as in WTF-8. */
const LONE_SURROGATE = /%ED%([AB][\dA-F])%([89AB][\dA-F])/g;

const hex = (byte: number): string => `~${byte.toString(16).toUpperCase().padStart(2, "0")}`;

function escape(character: string): string {
  const code = character.codePointAt(0)!;
  // UTF-8 would give all lone surrogates the same bytes.
  const isLone = code >= 0xd800 && code <= 0xdfff;
  const bytes = isLone ? [0xed, 0x80 | ((code >> 6) & 63), 0x80 | (code & 63)] : new TextEncoder().encode(character);
  return Array.from(bytes, hex).join("");
}

/** Escapes one segment of a path. "." and ".." are escaped too, and an empty segment becomes "~". */
const encodePart = (part: string): string =>
  /^\.\.?$/.test(part) ? part.replaceAll(".", escape) : part.replace(ESCAPED, escape) || "~";

function decodePart(part: string): string {
  if (part === "~") return "";
  const surrogate = (_: string, high: string, low: string): string =>
    String.fromCharCode(0xd000 | ((parseInt(high, 16) & 63) << 6) | (parseInt(low, 16) & 63));
  return decodeURIComponent(part.replaceAll("~", "%").replace(LONE_SURROGATE, surrogate));
}

/** Returns the path of a name. */
export const pathOf = (name: string): string => name.split(":").map(encodePart).join("/");

/** Returns null for a path that no name has, such as another writer's "a b" or "folder/". */
export function nameOf(path: string): string | null {
  try {
    const name = path.split("/").map(decodePart).join(":");
    return pathOf(name) === path ? name : null;
  } catch {
    return null;
  }
}

/** Returns the driver's folder, with a final slash. @throws TypeError if `base` names none, or ClientError */
export function folderOf(base: unknown): string {
  const parts = typeof base === "string" ? checkedPrefix(base).split("/").filter(Boolean) : [];
  if (parts.length === 0 || parts.some((part) => /^\.\.?$/.test(part)))
    throw new TypeError('the option base must name a folder of keys, such as "shop"');
  return `${parts.join("/")}/`;
}

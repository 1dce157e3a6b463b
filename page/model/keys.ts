// Keys as folders, and their values as text.
import type { Uint64 } from "../../src/types/records.ts";
import { isSecret } from "../../src/util/secrets.ts";

/** An entry as the API sends it. `Value` is base64. */
export interface KeyEntry {
  Key: string;
  Value: string | null;
  Flags: Uint64;
  ModifyIndex: number;
  Session?: string;
  ExpiresAt?: string;
}

export const isFolder = (name: string): boolean => name === "" || name.endsWith("/");
export const parentOf = (name: string): string => name.replace(/[^/]*\/?$/, "");

/** The deepest folder that has all these keys. For a single key, that key. */
export function commonPrefix(keys: readonly string[]): string {
  let prefix = keys[0] ?? "";
  for (const key of keys)
    while (key !== prefix && !(isFolder(prefix) && key.startsWith(prefix))) prefix = parentOf(prefix);
  return prefix;
}

/** The folders that lead to a name, and the name itself: "a/", "a/b/", "a/b/c". */
export const trailOf = (name: string): string[] =>
  [...name.matchAll(/[^/]*\/|[^/]+/g)].map((part) => name.slice(0, part.index + part[0].length));

/** A folder's direct children, each with its number of keys. Folders come first. */
export function childrenOf(names: Iterable<string>, folder: string): { name: string; keys: number }[] {
  const children = new Map<string, number>();
  for (const name of names) {
    if (!name.startsWith(folder) || name === folder) continue;
    const child = name.slice(0, name.indexOf("/", folder.length) + 1 || undefined);
    children.set(child, (children.get(child) ?? 0) + 1);
  }
  return [...children]
    .map(([name, keys]) => ({ name, keys }))
    .sort((a, b) => +isFolder(b.name) - +isFolder(a.name) || (a.name < b.name ? -1 : 1));
}

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Null if the bytes are not UTF-8. */
export function textOf(value: string | null): string | null {
  try {
    return decoder.decode(Uint8Array.fromBase64(value ?? ""));
  } catch {
    return null;
  }
}

/** The opposite of `true` or `false`, with the same white space around it. Null for any other text. */
export const flipped = (text: string): string | null =>
  /^\s*(?:true|false)\s*$/.test(text) ? text.replace(/\w+/, (word) => String(word === "false")) : null;

/** A lock's value, if it is one short line that may name the holder. Otherwise "". */
export function holderText({ Key, Value }: KeyEntry): string {
  const text = textOf(Value)?.trim() ?? "";
  return /^\P{C}{1,80}$/u.test(text) && !isSecret(Key, text) ? text : "";
}

export const valueOf = (text: string): string => new TextEncoder().encode(text).toBase64();
export const bytesIn = (value: string | null): number => Math.floor((value ?? "").replace(/=+$/, "").length * 0.75);

export const hexOf = (value: string | null): string =>
  Array.from(
    Uint8Array.fromBase64(value ?? ""),
    (byte, at) => byte.toString(16).padStart(2, "0") + (at % 16 === 15 ? "\n" : " "),
  )
    .join("")
    .trim();

/** Returns the name of a new key. @throws Error if the API's paths could not reach such a key. */
export function checkedName(name: string): string {
  if (name === "" || /^\/|\/\/|(?:^|\/)\.\.?(?:\/|$)/.test(name))
    throw new Error("Enter a name without a leading slash, “//”, or a part that is “.” or “..”.");
  const unseen = /(?! )[\p{C}\p{Z}]/u.exec(name);
  if (unseen === null) return name;
  const code = unseen[0].codePointAt(0)!.toString(16).toUpperCase().padStart(4, "0");
  throw new Error(
    `The name has an invisible character or a special space, U+${code}, after “${name.slice(0, unseen.index)}”. Remove it, or use a plain space.`,
  );
}

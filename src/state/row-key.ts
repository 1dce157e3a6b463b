// Builds the keys of rows. Names of nodes, services, checks, sessions and config entries are case-insensitive, as in
// Consul. Only A-Z are folded, so the result does not depend on the engine's Unicode version (Consul folds all
// letters).
// Parts are joined by NUL, which sorts first, so keys sort part by part. Stored names never contain NUL. If a name in a
// lookup does, it gets a prefix that makes it match no key.

/** Separates the parts of a key. */
const SEPARATOR = "\u0000";

const UPPERS = /[A-Z]+/g;

/** Lowercases A-Z. Names that fold to the same string are the same name. */
export function fold(name: string): string {
  for (let i = 0; i < name.length; i++) {
    const unit = name.charCodeAt(i);
    // Most names are already folded, and are returned without a copy.
    if (unit === 0 || (unit >= 65 && unit <= 90)) {
      return exact(name.replace(UPPERS, (letters) => letters.toLowerCase()));
    }
  }
  return name;
}

/** A case-sensitive key part. */
export function exact(name: string): string {
  return name.includes(SEPARATOR) ? SEPARATOR + name : name;
}

/** Folds and joins two parts. `join` returns a flat string, which compares faster than a concatenation. */
export function keyOf(first: string, second: string): string {
  return [fold(first), fold(second)].join(SEPARATOR);
}

/** The key of a config entry. The kind is case-sensitive and the name is not. */
export function configKey(kind: string, name: string): string {
  return join(exact(kind), fold(name));
}

/** Joins parts that are already folded. */
export function join(...parts: string[]): string {
  return parts.join(SEPARATOR);
}

/** The prefix of all keys that start with these folded parts. */
export function under(...parts: string[]): string {
  return parts.join(SEPARATOR) + SEPARATOR;
}

/** True when the name can be stored as part of a key. */
export function isKeyPart(name: string): boolean {
  return !name.includes(SEPARATOR);
}

/**
 * The least string above every string that begins with `prefix`, in the order of code units; null when there is none
 * (the prefix is empty or all U+FFFF).
 */
export function prefixEnd(prefix: string): string | null {
  let length = prefix.length;
  while (length > 0 && prefix.charCodeAt(length - 1) === 0xffff) length--;
  if (length === 0) return null;
  return prefix.slice(0, length - 1) + String.fromCharCode(prefix.charCodeAt(length - 1) + 1);
}

// Escapes names so that unstorage does not rewrite them.
import type { ClientStorage } from "../../src/client/index.ts";

/** Hex-escapes everything except letters, digits, dots and hyphens. */
export function escapeName(name: string): string {
  if (name === "" || /^\.+$/.test(name)) throw new Error(`"${name}" is not a valid name`);
  return name.replaceAll(/[^A-Za-z\d.-]/gu, (character) => {
    const bytes = new TextEncoder().encode(character);
    return [...bytes].map((byte) => `_${byte.toString(16).padStart(2, "0")}`).join("");
  });
}

/** Falls back to the escaped names that 0.1.0 wrote. `before` is the folder it used, if that differs. */
export function withEscaped(store: ClientStorage, before: ClientStorage = store): ClientStorage {
  const older: ClientStorage["get"] = async (name) => {
    const escaped = escapeName(name.replace(/^\/+/, ""));
    return before === store && escaped === name ? null : before.get(escaped);
  };
  return {
    async get(name) {
      try {
        return (await store.get(name)) ?? (await older(name));
      } catch (error) {
        // S3 returns 403 for a missing key if the caller may not list the bucket.
        const found = await older(name).catch(() => null);
        if (found) return found;
        throw error;
      }
    },
    set: (name, value) => store.set(name, value),
  };
}

// Warns about keys that this build validates but otherwise ignores.
import { configKeys } from "./schema.ts";
import type { Settings, SettingValue } from "./parse-settings.ts";

/** Returns the ignored keys that the user set, sorted by name. */
function acceptedKeys(settings: Settings, userKeys: ReadonlySet<string>): string[] {
  const found: string[] = [];
  for (const path of userKeys) {
    const spec = configKeys.get(path);
    const value = settings.get(path);
    if (spec?.support !== "accepted" || value === undefined) continue;
    // Disabling a missing feature or restating a default needs no warning. A key with `disable_` in its name turns its
    // feature off with true, and any other key with false.
    const off =
      value === /\bdisable_/.test(path) ||
      value === "" ||
      (path.startsWith("ports.") && Number(value) <= 0) ||
      isEmpty(value);
    if (!off && value !== spec.default) found.push(path);
  }
  return found.sort();
}

function isEmpty(value: SettingValue): boolean {
  return typeof value === "object" && Object.keys(value).length === 0;
}

/** Returns one warning that lists all ignored keys, or null if there are none. */
export function acceptedKeysWarning(settings: Settings, userKeys: ReadonlySet<string>): string | null {
  const keys = acceptedKeys(settings, userKeys);
  return keys.length === 0 ? null : `these configuration keys have no effect in this build: ${keys.join(", ")}`;
}

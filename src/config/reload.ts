// Finds the keys that a reload changes. Consul applies some and silently ignores the rest until a restart. We list the
// rest, so that the agent can warn about them.
// https://developer.hashicorp.com/consul/docs/fundamentals/config-file#reloadable-configuration
import type { AgentConfig } from "./config-types.ts";
import { configKeys } from "./schema.ts";

export interface ReloadDiff {
  /** Changed keys that a reload applies, sorted. */
  reloadable: string[];
  /** Changed keys that need a restart, sorted. */
  restart: string[];
}

/** Compares two configurations key by key, defaults included. */
export function diffReloadable(before: AgentConfig, after: AgentConfig): ReloadDiff {
  const diff: ReloadDiff = { reloadable: [], restart: [] };
  const paths = new Set([...before.settings.keys(), ...after.settings.keys()]);
  for (const path of [...paths].sort()) {
    if (isSame(before.settings.get(path), after.settings.get(path))) continue;
    diff[configKeys.get(path)?.reloadable === true ? "reloadable" : "restart"].push(path);
  }
  return diff;
}

function isSame(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  if (Array.isArray(a) !== Array.isArray(b)) return false;
  const keysA = Object.keys(a);
  const keysB = Object.keys(b);
  if (keysA.length !== keysB.length) return false;
  return keysA.every(
    (key) => Object.hasOwn(b, key) && isSame((a as Record<string, unknown>)[key], (b as Record<string, unknown>)[key]),
  );
}

/** Returns the warning for keys that need a restart, or null if there are none. */
export function restartWarning(diff: ReloadDiff): string | null {
  if (diff.restart.length === 0) return null;
  return `these configuration keys changed, which takes effect only after a restart: ${diff.restart.join(", ")}`;
}

/** Whoever changes one of these and is told of success would believe in a protection that is not there. */
const PROTECTIONS =
  /^(?:acl\.(?:enabled|default_policy)|backup\.(?:to|key_file)|http_config\.(?:block_endpoints|allow_write_http_from)|encrypt)$/;

/**
 * Returns the error of a reload that has left a protection as it was, or null.
 * @param hasKey `encrypt` then only follows a rotation, which `keyring` has already applied
 */
export function protectionFault({ restart }: ReloadDiff, hasKey: boolean): string | null {
  const keys = restart.filter((key) => PROTECTIONS.test(key) && !(key === "encrypt" && hasKey));
  return keys.length === 0
    ? null
    : `a reload cannot change ${keys.join(", ")}: restart the agent. The rest was reloaded`;
}

// Finds the keys that a reload changes. Consul applies some and silently ignores the rest until a restart. We list the
// rest, so that the agent can warn about them, or fail if one is a protection.
// https://developer.hashicorp.com/consul/docs/fundamentals/config-file#reloadable-configuration
import type { AgentConfig } from "./config-types.ts";
import { configKeys } from "./schema.ts";
import { SettingReader } from "./setting-reader.ts";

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

/**
 * Returns the protections whose new values wait for a restart, sorted. A protection is a key that keeps somebody out or
 * keeps data safe. A key that was left out and is then set to its default does not count as changed.
 * @param hasKey whether the agent has a gossip key. A changed `encrypt` then only follows a rotation, which `keyring`
 * has already applied.
 */
export function pendingProtections(started: AgentConfig, reloaded: AgentConfig, hasKey: boolean): string[] {
  const before = new SettingReader(configKeys, new Map(started.settings), []);
  const after = new SettingReader(configKeys, new Map(reloaded.settings), []);
  return diffReloadable(started, reloaded).restart.filter((path) => {
    const key = configKeys.get(path);
    if (key?.protects !== true || (path === "encrypt" && hasKey)) return false;
    return !isSame(key.valueIn(before), key.valueIn(after));
  });
}

/**
 * Returns the error of a reload that could not apply these protections, or null. It must fail, because an operator who
 * is told of success would rely on them.
 */
export function protectionFault(pending: readonly string[]): string | null {
  if (pending.length === 0) return null;
  return `a reload cannot change ${pending.join(", ")}: restart the agent. The rest was reloaded`;
}

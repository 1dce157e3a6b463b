// The `Config` of a proxy, an upstream or `proxy-defaults`. It is stored as written, and its keys are read in any case.
import type { UserMap } from "../../../types/records.ts";
import { toUserMap } from "../../../util/user-map.ts";

/** Equal for all spellings of a key, such as `ConnectTimeoutMs` and `connect_timeout_ms`. */
export const foldedKey = (key: string): string => key.toLowerCase().replaceAll("_", "");

const entriesOf = (config: unknown): [string, unknown][] =>
  typeof config === "object" ? Object.entries(config ?? {}) : [];

/**
 * The value of `key`, which is given in lower case. If `config` has several spellings, that exact one wins, or else the
 * last.
 */
export function configValue(config: unknown, key: string): unknown {
  const wanted = foldedKey(key);
  const exact = (config as UserMap<unknown> | null | undefined)?.[key];
  return exact ?? entriesOf(config).findLast(([each]) => foldedKey(each) === wanted)?.[1];
}

/** A key of a later layer replaces all its spellings in earlier ones. */
export function layeredConfig(...layers: unknown[]): UserMap<unknown> {
  return toUserMap(
    layers.map(entriesOf).reduce((below, layer) => {
      if (layer.length === 0 || below.length === 0) return [...below, ...layer];
      const given = new Map(layer);
      const taken = new Set(layer.map(([key]) => foldedKey(key)));
      return [...below.filter(([key]) => given.has(key) || !taken.has(foldedKey(key))), ...layer];
    }),
  );
}

/** Records never change, and the protocol is asked for once for each target and upstream. */
const protocols = new WeakMap<object, string>();

/** The protocol that a `proxy-defaults` entry sets, as written, or "". */
export function defaultProtocol(entry: UserMap<unknown> | null | undefined): string {
  const config = entry?.["Config"];
  if (typeof config !== "object" || config === null) return "";
  if (!protocols.has(config)) {
    const value = configValue(config, "protocol");
    protocols.set(config, typeof value === "string" ? value : "");
  }
  return protocols.get(config)!;
}

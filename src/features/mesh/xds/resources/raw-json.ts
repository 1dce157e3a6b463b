// The keys of a proxy's `Config` whose values are Envoy's own JSON. Such JSON can read files, run Lua and reach any
// host from the proxy's machine. ../../actions/raw-json.ts decides whose is obeyed.
import { invalid, OperationalError } from "../../../../types/error.ts";
import { configValue } from "../../config-entry/opaque-config.ts";
import type { EnvoyJson } from "./source.ts";

/** The keys for the bootstrap, and whether each holds one object or several. */
export const RAW_IN_BOOTSTRAP = {
  envoy_tracing_json: "one",
  envoy_stats_config_json: "one",
  envoy_extra_static_clusters_json: "several",
  envoy_extra_static_listeners_json: "several",
  envoy_extra_stats_sinks_json: "several",
} as const;

/** The key that goes into the HTTP listeners. */
export const LISTENER_TRACING = "envoy_listener_tracing_json";

/** A key of a proxy's `Config` that holds raw JSON. */
export type RawKey = keyof typeof RAW_IN_BOOTSTRAP | typeof LISTENER_TRACING;

/** All keys that hold raw JSON. */
export const RAW_KEYS = [...Object.keys(RAW_IN_BOOTSTRAP), LISTENER_TRACING] as readonly RawKey[];

const REASON_CHARS_MAX = 200;

/** The key whose clusters the others may name. */
export const EXTRA_CLUSTERS = "envoy_extra_static_clusters_json";

/** Why a key of a registration is left out, and what to do. */
export const notTrusted = (key: string): string =>
  `${key} is ignored, because the token that registered the proxy lacks mesh:write, or cannot be checked. Raw JSON controls the proxy's machine: put it in proxy-defaults, or in the agent's configuration`;

/** The objects of a key, or none if it is not set. @throws OperationalError that starts with the key */
export function rawObjects(config: unknown, key: RawKey): EnvoyJson[] {
  const text = configValue(config, key) ?? "";
  const isList = key !== LISTENER_TRACING && RAW_IN_BOOTSTRAP[key] === "several";
  const expected = `${key} must be a string with ${isList ? "JSON objects between commas" : "one JSON object"}`;
  if (typeof text !== "string") throw invalid(expected);
  if (text.trim() === "") return [];
  let objects: unknown[];
  try {
    // As in Consul, a list has no brackets. They do no harm, though.
    objects = isList ? JSON.parse(text.trimStart().startsWith("[") ? text : `[${text}]`) : [JSON.parse(text)];
  } catch (error) {
    throw invalid(`${expected}: ${(error as Error).message.replace(/\s+/g, " ").slice(0, REASON_CHARS_MAX)}`);
  }
  if (objects.some((each) => typeof each !== "object" || each === null || Array.isArray(each))) throw invalid(expected);
  return objects as EnvoyJson[];
}

/**
 * A proxy's own clusters replace those of `proxy-defaults`, but it may still inherit tracing or a sink that names one.
 * Returns its clusters with those added, or undefined if none is missing.
 */
export function withNamedClusters(config: unknown, defaults: unknown): string | undefined {
  try {
    const own = rawObjects(config, EXTRA_CLUSTERS);
    const users = RAW_KEYS.filter((key) => key !== EXTRA_CLUSTERS).map((key) => configValue(config, key));
    const isNamed = (name: unknown): boolean =>
      users.some((json) => typeof json === "string" && json.includes(JSON.stringify(name)));
    const missing = rawObjects(defaults, EXTRA_CLUSTERS).filter(
      ({ name }) => isNamed(name) && !own.some((each) => each["name"] === name),
    );
    return missing.length === 0 ? undefined : JSON.stringify([...own, ...missing]);
  } catch (error) {
    // `connect envoy` and `config write` report JSON that does not parse.
    if (error instanceof OperationalError) return undefined;
    throw error;
  }
}

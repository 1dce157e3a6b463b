// The raw JSON of a sidecar: its listeners' tracing, and a first look at the keys that `connect envoy` reads.
// https://developer.hashicorp.com/consul/docs/observe/distributed-tracing
import { LISTENER_TRACING, RAW_KEYS, type RawKey, rawObjects } from "../raw-json.ts";
import type { EnvoyJson, Mesh } from "../source.ts";
import type { SidecarWarnings } from "./settings.ts";

const TRACING = "envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager.Tracing";
/** Each HTTP listener gets a copy. */
const TRACING_KIB_MAX = 16;
const REASON_CHARS_MAX = 300;

/**
 * The `tracing` of the HTTP listeners, if there is a valid one. Tracing guards nothing, so a fault is only a warning.
 */
export function listenerTracing(mesh: Mesh, config: unknown, report: SidecarWarnings): EnvoyJson | undefined {
  const read = (key: RawKey): EnvoyJson[] => {
    try {
      return rawObjects(config, key);
    } catch (error) {
      const effect = key === LISTENER_TRACING ? "is ignored" : "keeps Envoy from starting";
      report.warn(key, `${effect}: it${(error as Error).message.slice(key.length)}`);
      return [];
    }
  };
  const [given] = new Map(RAW_KEYS.map((key) => [key, read(key)])).get(LISTENER_TRACING)!;
  if (given === undefined) return undefined;
  try {
    const { "@type": type = TRACING, ...fields } = given;
    if (String(type).split("/").at(-1) !== TRACING) throw new Error(`its @type must be type.googleapis.com/${TRACING}`);
    if (JSON.stringify(fields).length > TRACING_KIB_MAX * 1024) throw new Error(`it exceeds ${TRACING_KIB_MAX} KiB`);
    return mesh.canonical?.(TRACING, fields) ?? fields;
  } catch (error) {
    report.warn(LISTENER_TRACING, `is ignored: ${(error as Error).message.slice(0, REASON_CHARS_MAX)}`);
    return undefined;
  }
}

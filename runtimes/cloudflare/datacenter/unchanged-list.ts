// Lets a blocking query on a list of keys go on waiting after a wake-up, without reading the list again.
import type { Rights } from "../../../src/acl/rights.ts";
import { seesTree } from "../../../src/endpoint/acl-filter.ts";
import { reachOf } from "../../../src/endpoint/reach.ts";
import type { Server } from "../../../src/server/server.ts";
import { kvPrefixTopic } from "../../../src/state/topic.ts";
import { CLUSTER_PARAM } from "../../../src/types/cluster-pin.ts";

const KV_PATH = "/v1/kv/";
/** A query with any other parameter may depend on more than its keys. */
const PLAIN = new Set(["recurse", "keys", "separator", "index", "wait", "quiet", "stale", "dc", CLUSTER_PARAM]);

/**
 * Resolves at the next change under the query's prefix, or when `signal` aborts.
 * @returns null if it is no such query, or if its index is not the prefix's.
 */
export function untilListChanges(
  server: Server,
  target: string,
  rights: Rights | null,
  signal: AbortSignal,
): Promise<null> | null {
  const { pathname, searchParams } = new URL(target, "http://object");
  const isList = pathname.startsWith(KV_PATH) && (searchParams.has("recurse") || searchParams.has("keys"));
  // The agent has its own rules for escapes and for dots as segments.
  const isLiteral = target.startsWith(`${pathname}?`) && !pathname.includes("%");
  if (!isList || !isLiteral || [...searchParams.keys()].some((name) => !PLAIN.has(name))) return null;
  const prefix = pathname.slice(KV_PATH.length);
  const topic = kvPrefixTopic(prefix);
  const index = Number(searchParams.get("index"));
  const read = (): number => server.state.topicIndex(topic);
  const own =
    rights === null || seesTree(rights, prefix) ? read() : server.state.kvNarrowed(reachOf(rights).keys, read);
  if (own !== index) return null;
  return new Promise((resolve) => {
    const watch = server.watches.add([topic], index, () => resolve(null));
    signal.addEventListener("abort", () => {
      watch.cancel();
      resolve(null);
    });
  });
}

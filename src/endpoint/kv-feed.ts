// Endpoints for following the key-value store. Replication pages through a prefix, then reads the changes since an
// index. A watch follows one key or a prefix. Only the watch is exposed over HTTP, as the events of /v1/watch/kv.
import { type Need, toList, toRead } from "../acl/rights.ts";
import type { ChangesArgs, Feed, RangeArgs } from "../state/kv-feed.ts";
import type { KVSince, SinceArgs } from "../state/kv-since.ts";
import { everything, type QueryEndpoint } from "./endpoint.ts";
import { keep, seesKey, withFields } from "./visible.ts";

/** The changes under a prefix, including deletions. Can block like any other read. */
export const kvChanges: QueryEndpoint<ChangesArgs, Feed> = {
  kind: "query",
  name: "kv.changes",
  needs: wholePrefix,
  visible: everything,
  run: (state, args) => state.kvChanges(args),
  // Not cached: each reader is at a different position.
  key: () => null,
};

/** One page of the keys under a prefix, starting after a given key. */
export const kvRange: QueryEndpoint<RangeArgs, Feed> = {
  kind: "query",
  name: "kv.range",
  needs: wholePrefix,
  visible: everything,
  run: (state, args) => state.kvRange(args),
  key: () => null,
};

/** The changes to a watched key or prefix. */
export const kvSince: QueryEndpoint<SinceArgs, KVSince> = {
  kind: "query",
  name: "kv.since",
  needs: ({ key, recurse }) => [recurse ? toList(key) : toRead("key", key)],
  visible: (since, rights) => withFields(since, { Changes: keep(since.Changes, ({ Key }) => seesKey(rights, Key)) }),
  run: (state, args) => state.kvSince(args),
  // Not cached: the answer includes the store's overall progress, which would go stale.
  key: () => null,
};

/** Replication needs access to the whole prefix, because it would mistake a hidden key for a deleted one. */
function wholePrefix({ prefix }: { prefix: string }): Need[] {
  return [{ ...toRead("key", prefix), scope: "prefix" }];
}

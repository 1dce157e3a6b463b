// Endpoints for following the key-value store. Replication pages through a prefix, then reads the changes since an
// index. A watch follows one key or a prefix. Only the watch is exposed over HTTP, as the events of /v1/watch/kv.
import { type Need, type Rights, toList, toRead } from "../acl/rights.ts";
import type { ChangesArgs, KvFeedPage, RangeArgs } from "../state/reads/kv-replication-feed.ts";
import { byIndex, type KVChange, type KVSince, type SinceArgs } from "../state/reads/kv-changes-since.ts";
import type { StoreRead } from "../state/reads/results.ts";
import type { StateStore } from "../state/store.ts";
import { kvPrefixTopic, kvTopic } from "../state/topic.ts";
import { OperationalError } from "../types/error.ts";
import { sorted, type Work } from "../util/interruptible-work.ts";
import { everything, type QueryEndpoint } from "./endpoint.ts";
import { lazyEntries, type LazyList, wholeList } from "./lazy-list.ts";
import { keep, seesKey, withFields } from "./acl-filter.ts";
import { type Shown, shownRows } from "./wide-reads.ts";

/** The changes under a prefix, including deletions. Can block like any other read. */
export const kvChanges: QueryEndpoint<ChangesArgs, KvFeedPage> = {
  kind: "query",
  name: "kv.changes",
  gateway: { route: "/v1/kv/*", subject: "prefix" },
  needs: wholePrefix,
  visible: everything,
  run: (state, args) => state.kvChanges(args),
  // Not cached: each reader is at a different position.
  key: () => null,
};

/** One page of the keys under a prefix, starting after a given key. */
export const kvRange: QueryEndpoint<RangeArgs, KvFeedPage> = {
  kind: "query",
  name: "kv.range",
  gateway: { route: "/v1/kv/*", subject: "prefix" },
  needs: wholePrefix,
  visible: everything,
  run: (state, args) => state.kvRange(args),
  key: () => null,
};

/** The changes to a watched key or prefix. */
export const kvSince: QueryEndpoint<SinceArgs, KVSince> = {
  kind: "query",
  name: "kv.since",
  gateway: { route: "/v1/kv/*", subject: "key" },
  list: "Changes",
  needs: ({ key, recurse }) => [recurse ? toList(key) : toRead("key", key)],
  keyPrefixes: ({ key, recurse }) => (recurse ? [key] : []),
  visible: (since, rights) => withFields(since, { Changes: keep(since.Changes, ({ Key }) => seesKey(rights, Key)) }),
  run: (state, args) => state.kvSince(args),
  wide: {
    rows(state, args, max) {
      if (!args.recurse || state.isStored) return 0;
      return args.index === 0 ? state.kvCountInMemory(args.key, max) : (state.kvChangesAfter(args, max)?.length ?? max);
    },
    read(state, args, rights) {
      const all = lazyState(state, args, rights);
      if (all !== null) return wholeList(all, "Changes");
      const read = state.kvSinceWith(args, state.kvChangesAfter(args));
      return { ...read, value: shownChanges(read.value, rights) };
    },
  },
  lazy: lazyState,
  readsOneRow: ({ recurse }) => !recurse,
  // Not cached: the answer includes the store's overall progress, which would go stale.
  key: () => null,
};

/** Which of several keys or prefixes have changed, up to `Index`. */
export interface KVTouched extends Pick<KVSince, "Identity" | "Index"> {
  /** Their positions in the arguments. It includes those whose changes are no longer known. */
  Touched: number[];
}

/** The most watches in one compact stream (many watches over one connection), and so in one `kvTouched`. */
export const COMPACT_WATCHES_MAX = 256;

/** Blocks until one of several keys or prefixes has changed after its own index. Ask with the lowest of those. */
export const kvTouched: QueryEndpoint<readonly SinceArgs[], KVTouched> = {
  kind: "query",
  name: "kv.touched",
  gateway: { route: "/v1/kv/*" },
  needs: (all, state) => checked(all).flatMap((args) => kvSince.needs(args, state)),
  keyPrefixes: (all) => all.flatMap(kvSince.keyPrefixes!),
  visible: everything,
  run(state, all) {
    const { Identity, Index } = state.kvSinceWith({ key: "", recurse: false, index: 0 }, []).value;
    const Touched = checked(all).flatMap((args, at) => (state.kvChangesAfter(args, 0)?.length === 0 ? [] : at));
    const topics = all.map(({ key, recurse }) => (recurse ? kvPrefixTopic(key) : kvTopic(key)));
    return { value: { Identity, Index, Touched }, index: Touched.length > 0 ? Index : 1, topics };
  },
  key: () => null,
};

function checked(all: readonly SinceArgs[]): readonly SinceArgs[] {
  const isList = Array.isArray(all) && all.length > 0 && all.length <= COMPACT_WATCHES_MAX;
  if (isList && all.every((args) => typeof args?.key === "string" && args.index > 0)) return all;
  throw new OperationalError("invalid-request", `kv.touched takes 1 to ${COMPACT_WATCHES_MAX} keys with their indexes`);
}

/** The first answer of a watch on a prefix: all its entries, read row by row. Null for one key or a later answer. */
function lazyState(state: StateStore, args: SinceArgs, rights: Rights): StoreRead<LazyList<KVSince>> | null {
  if (!args.recurse || args.index !== 0) return null;
  const empty = state.kvSinceWith(args, []).value;
  return lazyEntries(state, args.key, rights, empty, (Entry): KVChange => ({
    Key: Entry.Key,
    Index: Entry.ModifyIndex,
    Entry,
  }));
}

function* shownChanges(since: KVSince, rights: Rights): Work<Shown<KVSince>> {
  const { value, isFiltered } = yield* shownRows(since.Changes, ({ Key }) => seesKey(rights, Key));
  return { value: { ...since, Changes: yield* sorted(value, byIndex) }, isFiltered };
}

/** Replication needs access to the whole prefix, because it would mistake a hidden key for a deleted one. */
function wholePrefix({ prefix }: { prefix: string }): Need[] {
  return [{ ...toRead("key", prefix), scope: "prefix" }];
}

// Endpoints for following the key-value store. Replication pages through a prefix, then reads the changes since an
// index. A watch follows one key or a prefix. Only the watch is exposed over HTTP, as the events of /v1/watch/kv.
import { type Need, type Rights, toList, toRead } from "../acl/rights.ts";
import type { ChangesArgs, Feed, RangeArgs } from "../state/kv-replication-feed.ts";
import { byIndex, type KVChange, type KVSince, type SinceArgs } from "../state/kv-changes-since.ts";
import type { Read } from "../state/read-results.ts";
import type { StateStore } from "../state/store.ts";
import { sorted, type Work } from "../util/interruptible-work.ts";
import { everything, type QueryEndpoint } from "./endpoint.ts";
import { lazyEntries, type LazyList, wholeList } from "./lazy-list.ts";
import { keep, seesKey, withFields } from "./acl-filter.ts";
import { type Shown, shownRows } from "./wide-reads.ts";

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
  list: "Changes",
  needs: ({ key, recurse }) => [recurse ? toList(key) : toRead("key", key)],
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
  // Not cached: the answer includes the store's overall progress, which would go stale.
  key: () => null,
};

/** All entries under a prefix. Null if something else is asked for. */
function lazyState(state: StateStore, args: SinceArgs, rights: Rights): Read<LazyList<KVSince>> | null {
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

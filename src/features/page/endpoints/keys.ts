// What the web UI needs to know about all keys, without downloading them.
import { type Rights, toList } from "../../../acl/rights.ts";
import { anyToken, type QueryEndpoint } from "../../../endpoint/endpoint.ts";
import { keep, seesKey, seesTree } from "../../../endpoint/acl-filter.ts";
import type { Shown } from "../../../endpoint/wide-reads.ts";
import { keysOf, type OrderedMapView } from "../../../state/storage/ordered-map.ts";
import type { LockedKey } from "../../../state/reads/kv.ts";
import type { StateStore } from "../../../state/store.ts";
import type { Work } from "../../../util/interruptible-work.ts";

/** A lock reveals the name of its key, so the token must be allowed to list that name. */
const visibleLocks = (locks: readonly LockedKey[], rights: Rights): readonly LockedKey[] =>
  keep(locks, ({ Key }) => seesKey(rights, Key) && rights.meets(toList(Key)));

/** All locked keys. */
export const uiLocks: QueryEndpoint<null, readonly LockedKey[]> = {
  kind: "query",
  name: "ui.locks",
  gateway: { route: "/v1/internal/ui/locks" },
  needs: anyToken,
  visible: visibleLocks,
  run: (state) => state.kvLocks(),
  key: () => "ui.locks",
};

interface KeyCounts {
  Keys: number;
  Locks: number;
  /** Present if any key has a deadline. The journal then does not tell of every key. */
  HasExpiring?: boolean;
}

const totalOf = (state: StateStore): Omit<KeyCounts, "Locks"> => ({
  Keys: state.kvCount(),
  ...(state.kvExpiringCount > 0 && { HasExpiring: true }),
});

/** How many keys and locks the token may see. */
export const uiKeyCounts: QueryEndpoint<null, KeyCounts> = {
  kind: "query",
  name: "ui.key-counts",
  gateway: { route: "/v1/internal/ui/key-counts" },
  needs: () => [toList("")],
  keyPrefixes: () => [""],
  visible(counts, rights, _args, state) {
    const Keys = seesTree(rights, "")
      ? counts.Keys
      : keep(state.kvKeys("", "").value, (key) => seesKey(rights, key)).length;
    const Locks = visibleLocks(state.kvLocks().value, rights).length;
    return Keys === counts.Keys && Locks === counts.Locks ? counts : { ...counts, Keys, Locks };
  },
  run(state) {
    const locks = state.kvLocks();
    return { ...locks, value: { ...totalOf(state), Locks: locks.value.length } };
  },
  wide: {
    rows: (state, _args, max) => state.kvCountInMemory("", max),
    read(state, _args, rights) {
      const locks = state.kvLocks();
      return { ...locks, value: counted(state.kvSnapshot(), totalOf(state), locks.value, rights) };
    },
  },
  key: () => "ui.key-counts",
};

function* counted(
  keys: OrderedMapView<unknown>,
  total: Omit<KeyCounts, "Locks">,
  locks: readonly LockedKey[],
  rights: Rights,
): Work<Shown<KeyCounts>> {
  const seesAll = seesTree(rights, "");
  const value = { ...total, Keys: seesAll ? total.Keys : 0, Locks: visibleLocks(locks, rights).length };
  for (const key of seesAll ? [] : keysOf(keys, "", null)) {
    if (seesKey(rights, key)) value.Keys += 1;
    yield 1;
  }
  return { value, isFiltered: value.Keys < total.Keys || value.Locks < locks.length };
}

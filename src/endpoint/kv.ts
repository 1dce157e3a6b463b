// The key-value store: https://developer.hashicorp.com/consul/api-docs/kv.
import { type Rights, toList, toRead, toWrite } from "../acl/rights.ts";
import type { Command, CommandResult } from "../state/command.ts";
import { fold, prefixEnd } from "../state/row-key.ts";
import type { Expiry } from "../state/kv-deadlines.ts";
import type { LockSeen } from "../state/commands/kv.ts";
import { keysOf, type OrderedMapView, valuesOf } from "../state/storage/ordered-map.ts";
import type { StoreRead } from "../state/reads/results.ts";
import { linkKey } from "../state/commands/federation.ts";
import type { StateStore } from "../state/store.ts";
import { OperationalError } from "../types/error.ts";
import type { KVEntry, Uint64 } from "../types/records.ts";
import { filtered, type Work } from "../util/interruptible-work.ts";
import { listed } from "./empty-prefix.ts";
import { type CommandEndpoint, everything, keyOf, type Prepared, type QueryEndpoint } from "./endpoint.ts";
import { itself, oneValue } from "./gateway-checks.ts";
import { lazyEntries, lazyKeys, type LazyList, wholeList } from "./lazy-list.ts";
import { keep, seesKey, seesTree } from "./acl-filter.ts";
import type { Shown } from "./wide-reads.ts";

export interface KvKeysArgs {
  prefix: string;
  /** Keys are cut after the first separator past the prefix; "" for none. */
  separator: string;
}

/** The entry, or null. */
export const kvGet: QueryEndpoint<string, KVEntry | null> = {
  kind: "query",
  name: "kv.get",
  gateway: { route: "/v1/kv/*", subject: itself },
  needs: (key) => [toRead("key", key)],
  visible: everything,
  run: (state, key) => state.kvGet(key),
  key: (key) => `kv.get:${key}`,
  readsOneRow: () => true,
};

/** All entries under a prefix, sorted by key. */
export const kvList: QueryEndpoint<string, readonly KVEntry[]> = {
  kind: "query",
  name: "kv.list",
  gateway: { route: "/v1/kv/*", subject: itself },
  needs: (prefix) => [toList(prefix)],
  keyPrefixes: (prefix) => [prefix],
  visible: (entries, rights) => keep(entries, ({ Key }) => seesKey(rights, Key)),
  run: (state, prefix) => listed(state, prefix, state.kvList(prefix)),
  wide: {
    rows: (state, prefix, max) => state.kvCountInMemory(prefix, max),
    read(state, prefix, rights) {
      const keys = state.kvPrefixSnapshot(prefix);
      const expiry = state.newExpiry();
      return { ...keys, expiry, value: shownEntries(valuesOf(keys.value, prefix), expiry, rights, prefix) };
    },
  },
  lazy: (state, prefix, rights) => lazyEntries(state, prefix, rights, []),
  key: (prefix) => `kv.list:${prefix}`,
};

/** An entry whose TTL has passed is left out, but does not count as hidden by ACLs. */
function* shownEntries(
  entries: Iterable<KVEntry>,
  expiry: Expiry,
  rights: Rights,
  prefix: string,
): Work<Shown<readonly KVEntry[]>> {
  const seesAll = seesTree(rights, prefix);
  let isFiltered = false;
  const value = yield* filtered(entries, (entry) => {
    if (seesAll || seesKey(rights, entry.Key)) return expiry.shows(entry);
    isFiltered = true;
    return false;
  });
  return { value, isFiltered };
}

/** All keys below a prefix. */
export const kvKeys: QueryEndpoint<KvKeysArgs, readonly string[]> = {
  kind: "query",
  name: "kv.keys",
  gateway: { route: "/v1/kv/*", subject: "prefix" },
  needs: ({ prefix }) => [toList(prefix)],
  keyPrefixes: ({ prefix }) => [prefix],
  visible(keys, rights, { prefix, separator }, state) {
    if (seesTree(rights, prefix)) return keys;
    // A folder is listed if a key in it is readable, whatever the rules say about the folder's own name.
    const all = separator === "" ? keys : state.kvKeys(prefix, "").value;
    const shown = keep(all, (key) => seesKey(rights, key));
    if (shown === all) return keys;
    return separator === "" ? shown : [...new Set(shown.map((key) => folderOf(key, prefix, separator) ?? key))];
  },
  run: (state, { prefix, separator }) => listed(state, prefix, state.kvKeys(prefix, separator)),
  wide: {
    rows: (state, { prefix }, max) => state.kvCountInMemory(prefix, max),
    read: (state, args, rights) => wholeList(lazyNames(state, args, rights)),
  },
  lazy: lazyNames,
  key: ({ prefix, separator }) => keyOf("kv.keys", separator, prefix),
};

/** The folder below `prefix` that a key is in, or null. */
function folderOf(key: string, prefix: string, separator: string): string | null {
  const at = separator === "" ? -1 : key.indexOf(separator, prefix.length);
  return at < 0 ? null : key.slice(0, at + separator.length);
}

function lazyNames(state: StateStore, args: KvKeysArgs, rights: Rights): StoreRead<LazyList<readonly string[]>> {
  return lazyKeys(state, args.prefix, rights, [], (keys) => shownKeys(keys, args, rights));
}

/** The readable keys, and the folders that have one. Null stands for any other key. */
function* shownKeys(
  keys: OrderedMapView<KVEntry>,
  { prefix, separator }: KvKeysArgs,
  rights: Rights,
): Generator<string | null> {
  const seesAll = seesTree(rights, prefix);
  const end = prefixEnd(prefix);
  let scan = keysOf(keys, prefix, end);
  for (let next = scan.next(); next.done !== true; next = scan.next()) {
    const key = next.value;
    if (!seesAll && !seesKey(rights, key)) {
      yield null;
      continue;
    }
    const folder = folderOf(key, prefix, separator);
    yield folder ?? key;
    if (folder === null) continue;
    const after = prefixEnd(folder);
    if (after === null) return;
    scan = keysOf(keys, after, end);
  }
}

export interface KvPutArgs {
  key: string;
  value: Uint8Array;
  flags: Uint64;
  /** Write only if the entry's ModifyIndex matches. With 0, write only if the key does not exist. */
  cas?: Uint64;
  /** Lock the key for a session. */
  acquire?: string;
  /** Release this session's lock on the key. */
  release?: string;
}

/** Writes a key. Returns false if the CAS, lock or unlock failed. */
export const kvPut: CommandEndpoint<KvPutArgs, boolean> = {
  kind: "command",
  name: "kv.put",
  gateway: { route: "/v1/kv/*", subject: "key", isWrite: true, values: oneValue },
  isSheddable: ({ release }) => release === undefined,
  isBatchable: true,
  replay: applied,
  needs: ({ key }) => [toWrite("key", key)],
  prepare(context, { key, value, flags, cas, acquire, release }): Prepared<boolean> {
    refuseCopy(context.state, key, false);
    if (acquire !== undefined) {
      if (context.lockDelayed(key)) return { answer: false };
      const seen = lockSeen(context.state, key, acquire);
      return { command: { type: "kv.lock", key, value, flags, session: acquire, seen }, reply: applied };
    }
    if (release !== undefined)
      return { command: { type: "kv.unlock", key, value, flags, session: release }, reply: applied };
    if (cas !== undefined)
      return { command: { type: "kv.cas", key, value, flags, index: exactIndex(cas) }, reply: applied };
    return { command: { type: "kv.set", key, value, flags }, reply: applied };
  },
};

/** The current state of the lock that `session` wants to acquire. */
export function lockSeen(state: StateStore, key: string, session: string): LockSeen {
  const { LockIndex: lockIndex, Session: holder } = state.kvGet(key).value ?? { LockIndex: 0 };
  if (holder === undefined || fold(holder) === fold(session)) return { lockIndex };
  return (state.session(holder).value?.LockDelay ?? 0) > 0 ? { lockIndex, holder } : { lockIndex };
}

export interface KvDeleteArgs {
  key: string;
  recurse: boolean;
  /** Delete only if the entry's ModifyIndex matches. 0 never deletes. */
  cas?: Uint64;
  /** An earlier batch has deleted a part of the tree. */
  isRest?: boolean;
}

/** A tree of up to this many keys is deleted in one write, so nobody sees half of it, and it can be undone. */
const DELETED_AT_ONCE = 16_384;
/**
 * The keys that each write deletes from a larger tree. It takes several anyway, and small ones block the servers less.
 */
const DELETED_IN_A_BATCH = 2048;

function batchOf(state: StateStore, { key, isRest }: KvDeleteArgs): number {
  const above = isRest === true ? DELETED_IN_A_BATCH : DELETED_AT_ONCE;
  return state.kvCountInMemory(key, above + 1) > above ? DELETED_IN_A_BATCH : DELETED_AT_ONCE;
}

/** Returns false if the CAS failed, or if a recursive delete may have left keys and must be repeated. */
export const kvDelete: CommandEndpoint<KvDeleteArgs, boolean> = {
  kind: "command",
  name: "kv.delete",
  gateway: { route: "/v1/kv/*", subject: "key", isWrite: true, values: null },
  isBatchable: true,
  replay: applied,
  stepOf: (state, args) =>
    args.isRest === true ? "later" : args.recurse && batchOf(state, args) === DELETED_IN_A_BATCH ? "first" : null,
  needs: ({ key, recurse }) => [recurse ? { ...toWrite("key", key), scope: "prefix" } : toWrite("key", key)],
  prepare({ state }, args): Prepared<boolean> {
    const { key, recurse, cas } = args;
    refuseCopy(state, key, recurse);
    const command: Command = recurse
      ? { type: "kv.delete-tree", prefix: key, limit: batchOf(state, args) }
      : cas === undefined
        ? { type: "kv.delete", key }
        : { type: "kv.delete-cas", key, index: exactIndex(cas) };
    return { command, reply: applied };
  },
};

/**
 * Returns an error message if the key is a read-only copy from another datacenter (`kv_replication`), or else null.
 * @param isTree treats the key as a prefix.
 */
export function copyProblem(state: StateStore, key: string, isTree: boolean): string | null {
  const rule = state.copyOf(key, isTree);
  if (rule === null) return null;
  const { ToPrefix, From, Prefix } = rule;
  // Until replication has made its first copy, keys that already exist under the prefix are this datacenter's own.
  if (state.link(linkKey(rule)).value === null && state.hasKeys(ToPrefix)) return null;
  return `${JSON.stringify(ToPrefix)} is a copy of ${JSON.stringify(Prefix)} in datacenter ${From}: write it there (kv_replication)`;
}

/** @throws OperationalError `permission-denied` if the key is a read-only copy. */
export function refuseCopy(state: StateStore, key: string, isTree: boolean): void {
  const problem = copyProblem(state, key, isTree);
  if (problem !== null) throw new OperationalError("permission-denied", problem);
}

/** An index above 2^53 matches no entry, so any unused number can replace it. */
const exactIndex = (index: Uint64): number => (typeof index === "bigint" ? Number.MAX_SAFE_INTEGER : index);

/** @throws OperationalError with Consul's message if the store refused the command. */
function applied(result: CommandResult): boolean {
  if (!result.ok) throw new OperationalError("refused", `raft apply failed: ${result.error.message}`);
  return result.value !== false;
}

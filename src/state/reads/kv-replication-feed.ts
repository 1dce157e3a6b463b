// The feed from which another datacenter replicates a KV prefix. It pages through either all keys in key order, or the
// writes and deletions since an index in index order. It reads the entries' indexes and the tombstones, so it needs no
// log. An answer reports when tombstones that the reader has not seen were reaped.

import type { KeyFields } from "../../types/key-fields.ts";
import { linkKey } from "../commands/federation.ts";
import { prefixEnd } from "../row-key.ts";
import { ifLasting } from "../kv-deadlines.ts";
import type { KVVersion } from "../commands/kv-replication-apply.ts";
import { isStamped, versionOf } from "../kv-version-stamp.ts";
import type { Tables } from "../tables.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "such a key counts as absent" }>;

/** The size limits of one answer. The first version is always included, however large. */
export interface FeedLimits {
  versionsMax: number;
  bytesMax: number;
}

/** Asks for the changes after (`index`, `after`). If `after` is "", the reader has everything up to `index`. */
export interface ChangesArgs extends FeedLimits {
  prefix: string;
  index: number;
  /** The last key that the reader has received among those changed at `index`. */
  after: string;
}

/** Asks for the keys after `after`, "" for the first ones. */
export interface RangeArgs extends FeedLimits {
  prefix: string;
  after: string;
}

/** One page of keys or changes. */
export interface KvFeedPage {
  /** Identifies the store's history. If it changes, the reader must start over. */
  Identity: string;
  /** The datacenters from which this one replicates these keys. */
  Via: string[];
  /** True if a two-way rule covers the keys here too, so that they have stamps. */
  Stamped: boolean;
  Versions: KVVersion[];
  /** `Index` and `After` are the cursor for the next page: see `ChangesArgs` and `RangeArgs`. */
  Index: number;
  After: string;
  /** True if another page is available now. */
  More: boolean;
  /** False if needed tombstones were reaped, or if so much changed that reading all keys is faster. */
  Known: boolean;
}

/** The fields of an answer that do not depend on the cursor. */
function header(tables: Tables, prefix: string): Pick<KvFeedPage, "Identity" | "Via" | "Stamped"> {
  const { record, twoWay } = tables.federation;
  const stampedBy = twoWay.find((rule) => prefix.startsWith(rule.Prefix));
  const via = new Set<string>();
  for (const rule of record?.Rules ?? []) {
    if (!rule.ToPrefix.startsWith(prefix) && !prefix.startsWith(rule.ToPrefix)) continue;
    via.add(rule.From);
    for (const datacenter of tables.links.records.get(linkKey(rule))?.Via ?? []) via.add(datacenter);
  }
  return {
    Identity: [record?.StoreID ?? "", record?.RestoredIndex ?? 0, stampedBy?.Since ?? 0].join("."),
    Via: [...via].sort(),
    Stamped: stampedBy !== undefined,
  };
}

/**
 * A reader whose backlog exceeds this many changes reads all keys instead, because each page of changes scans the whole
 * backlog.
 */
const FAR = 32_768;
/**
 * The backlog must also exceed this share of all keys. A full read of a large, busy store takes so long that a fixed
 * limit alone would be exceeded again every time.
 */
const FAR_SHARE = 0.25;

/** A change that may go into the answer. */
interface Found {
  index: number;
  key: string;
}

const inOrder = (a: Found, b: Found): number => a.index - b.index || (a.key < b.key ? -1 : 1);

/** The next page of changes after the cursor. */
export function changesSince(tables: Tables, args: ChangesArgs, lastIndex: number): KvFeedPage {
  const { prefix, index, after } = args;
  const head = header(tables, prefix);
  const floor = head.Stamped ? (tables.federation.record?.ForgottenIndex ?? 0) : tables.floor.index;
  const found = new Earliest(args.versionsMax + 1);
  const from = prefix === "" ? null : prefix;
  const to = prefixEnd(prefix);
  const above = after === "" ? index : index - 1;
  const note = (at: number, key: string): void => {
    if (at > index || key > after) found.add({ index: at, key });
  };
  tables.kv.visitChanged(tables.kv.entries, prefix, above, ({ ModifyIndex }, key) => note(ModifyIndex, key));
  if (head.Stamped) tables.stamps.records.visitAbove(from, to, above, ({ Index }, key) => note(Index, key));
  else tables.kv.visitChanged(tables.kv.tombstones, prefix, above, note);
  const all = found.sorted();
  const Versions = cut(args, all, ({ key }) => version(tables, key));
  const last = all[Versions.length - 1];
  const More = Versions.length < all.length;
  return {
    ...head,
    Versions,
    Index: More && last !== undefined ? last.index : lastIndex,
    After: More && last !== undefined ? last.key : "",
    More,
    Known: index >= floor && (found.count <= FAR || found.count <= FAR_SHARE * tables.kv.entries.size),
  };
}

/** The next page of keys, in order. For a stamped prefix it includes deleted keys. */
export function rangeAfter(tables: Tables, args: RangeArgs, lastIndex: number): KvFeedPage {
  const { prefix, after } = args;
  const head = header(tables, prefix);
  // Keep the scan inside the prefix. The reader can send any cursor, but is authorized only for the prefix.
  const next = after === "" ? prefix : after + "\u0000";
  const from = next > prefix ? next : prefix;
  const to = prefixEnd(prefix);
  const keys: string[] = [];
  const limit = args.versionsMax + 1;
  const gather = (key: string): boolean => keys.push(key) < limit;
  tables.kv.entries.visitKeys(from, to, gather);
  if (head.Stamped) {
    const present = keys.splice(0);
    tables.stamps.records.visitAbove(from, to, 0, (_, key) => void gather(key));
    keys.push(...present);
    keys.sort((a, b) => (a < b ? -1 : 1));
    keys.splice(limit);
  }
  const Versions = cut(args, keys, (key) => version(tables, key));
  const More = Versions.length < keys.length;
  return { ...head, Versions, Index: lastIndex, After: More ? Versions.at(-1)!.Key : "", More, Known: true };
}

/** Builds versions, in order, until the answer is full. */
function cut<T>(limits: FeedLimits, all: readonly T[], make: (one: T) => KVVersion): KVVersion[] {
  const versions: KVVersion[] = [];
  let bytes = 0;
  for (const one of all) {
    const made = make(one);
    bytes += made.Key.length + (made.Value?.length ?? 0);
    if (versions.length > 0 && (bytes > limits.bytesMax || versions.length === limits.versionsMax)) break;
    versions.push(made);
  }
  return versions;
}

/** The current version of a key. An expiring key stays in its datacenter, so it counts as absent. */
function version(tables: Tables, key: string): KVVersion {
  const entry = ifLasting(tables.kv.entries.get(key));
  const stamp = isStamped(tables, key) ? versionOf(tables, key) : null;
  return {
    Key: key,
    Value: entry?.Value ?? null,
    Flags: entry?.Flags ?? 0,
    Ms: stamp?.Ms ?? 0,
    Origin: stamp?.Origin ?? "",
    Seen: stamp?.Seen ?? null,
  };
}

/** Selects the earliest `limit` changes in bounded memory. */
class Earliest {
  readonly #limit: number;
  #kept: Found[] = [];
  /** A change above this index cannot be among the earliest. */
  #bound = Number.POSITIVE_INFINITY;
  /** The total number of changes added. */
  count = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  add(found: Found): void {
    this.count += 1;
    if (found.index > this.#bound) return;
    this.#kept.push(found);
    if (this.#kept.length < 4 * this.#limit) return;
    this.#kept = this.sorted();
    this.#bound = this.#kept.at(-1)!.index;
  }

  sorted(): Found[] {
    return this.#kept.sort(inOrder).slice(0, this.#limit);
  }
}

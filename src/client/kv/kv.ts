// The KV store for applications: its requests, typed entries, and replicas of keys.
import { treeHiding } from "./hidden-tree.ts";
import type { Codec } from "./codec.ts";
import type { KvEntry } from "./entry.ts";
import { kvEntry } from "./entry.ts";
import { checkedPrefix } from "./prefix.ts";
import { reportingRejections } from "./rejections.ts";
import type { KvRequests } from "./requests.ts";
import { keyPath, kvRequests } from "./requests.ts";
import { treeDecoder } from "./tree-decoder.ts";
import type { Updater } from "./update.ts";
import { type KvVerbs, kvVerbs } from "./verbs.ts";
import { decodeEntry, type WireKeyValue } from "./wire.ts";
import type { Decode } from "../replica/decoder.ts";
import type { Hiding } from "../replica/feed.ts";
import type { Replica, ReplicaOptions } from "../replica/replica.ts";
import type { Feeds } from "../replica/registry.ts";
import type { ReadOptions, Transport } from "../transport.ts";
import { plainKey } from "../transport.ts";

/** KV methods, for raw bytes or for typed values through a codec. */
export interface KvArea extends KvRequests, KvVerbs {
  /** Returns a typed handle for one key. */
  entry<T>(key: string, codec: Codec<T>): KvEntry<T>;
  /**
   * Tracks a key's value in memory (null if absent). If decoding fails, the previous value stays, unless it has a TTL.
   * An expiring key is dropped when it expires, also during an outage. Calls with the same key and options share one
   * replica.
   */
  follow<T>(key: string, codec: Codec<T>, options?: FollowOptions): KvReplica<T | null>;
  /** Tracks all values under `prefix` in memory. The map's keys omit the prefix. `error` says if ACLs hide keys. */
  followTree<T>(prefix: string, codec: Codec<T>, options?: FollowOptions): KvReplica<ReadonlyMap<string, T>>;
}

/** Replica and read options. `consistency` defaults to "stale". */
export type FollowOptions = ReplicaOptions &
  Pick<ReadOptions, "datacenter" | "token" | "consistency"> & {
    /** Hears once of each value that the codec rejects. A shared replica calls the last given. Default: a warning. */
    onError?: ((error: unknown) => void) | undefined;
  };
/** An in-memory replica of keys. See `lookup`, `ready`, `changes` and `close`. */
export type KvReplica<T> = Replica<T>;

/** Creates the KV methods. */
export function kvArea(
  transport: Transport,
  { feedOf, watchKey }: Feeds,
  updater: Updater,
  clientWaitUntil: FollowOptions["waitUntil"],
): KvArea {
  const follow = <T>(
    key: string,
    recurse: boolean,
    codec: object,
    decode: Decode<WireKeyValue[], T>,
    empty: T,
    { waitUntil = clientWaitUntil, onError, ...options }: FollowOptions = {},
    hiding?: Hiding<WireKeyValue[]>,
  ): KvReplica<T> => {
    if (!codec) throw new TypeError("pass a codec, such as json()");
    const feed = feedOf<WireKeyValue[]>(keyPath(key), { recurse }, options, [], hiding);
    return feed.open(codec, reportingRejections(feed, decode, onError), empty, waitUntil)[0];
  };
  const requests = { ...kvRequests(transport), ...kvVerbs(transport) };
  return {
    ...requests,
    entry: (key, codec) =>
      kvEntry(transport, requests, key, codec, updater, (options) => watchKey(keyPath(key), options)),
    follow<T>(key: string, codec: Codec<T>, options?: FollowOptions) {
      // If a new value cannot be decoded, the previous one stays, unless it had a TTL: nothing would then make it
      // expire.
      let wasExpiring: string | undefined;
      const decode: Decode<WireKeyValue[], T | null> = ([entry], before, report) => {
        try {
          const value = entry ? codec.decode(decodeEntry(entry).Value) : null;
          wasExpiring = entry?.ExpiresAt;
          return value;
        } catch (error) {
          report(error, entry);
          return wasExpiring ? null : before;
        }
      };
      return follow(key, false, codec, decode, null, options);
    },
    followTree<T>(prefix: string, codec: Codec<T>, options?: FollowOptions) {
      // The agent sees the prefix without leading and repeated slashes.
      const seen = plainKey(checkedPrefix(prefix));
      return follow<ReadonlyMap<string, T>>(
        prefix,
        true,
        codec,
        treeDecoder(seen, codec),
        new Map(),
        options,
        treeHiding(seen),
      );
    },
  };
}

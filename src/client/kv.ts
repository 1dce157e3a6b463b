// The KV store: https://developer.hashicorp.com/consul/api-docs/kv. Values are bytes, and a missing key is null.
import type { Uint64 } from "../types/records.ts";
import { treeHiding } from "./hidden-tree.ts";
import type { Codec } from "./kv-codec.ts";
import type { KvEntry, WireKeyValue } from "./kv-entry.ts";
import { decodeEntry, kvEntry } from "./kv-entry.ts";
import type { Updater } from "./kv-update.ts";
import type { Decode } from "./replica-decoder.ts";
import type { Hiding } from "./replica-feed.ts";
import type { Replica, ReplicaOptions } from "./replica.ts";
import type { FeedOf } from "./replica-registry.ts";
import { watchTarget } from "./replica-registry.ts";
import type { Body, Read, ReadOptions, RequestOptions, Transport } from "./transport.ts";
import { segments } from "./transport.ts";
import type { KeyValue } from "./types.ts";
import type { WatchSource } from "./blocking-watch.ts";

/** Set at most one of `cas`, `acquire` and `release`. */
export interface PutOptions extends RequestOptions {
  flags?: Uint64;
  /** Write only if the key has this ModifyIndex. With 0, write only if it does not exist. */
  cas?: Uint64;
  /** The session that acquires or releases the key's lock. */
  acquire?: string;
  release?: string;
}
/** Options for a check-and-set delete. */
export interface DeleteOptions extends RequestOptions {
  /** Delete only if the key has this ModifyIndex. */
  cas?: Uint64;
}

/** KV methods, for raw bytes or for typed values through a codec. */
export interface KvArea {
  get(key: string, options?: ReadOptions): Promise<Read<KeyValue | null>>;
  /** Lists the entries under `prefix`, sorted by key. */
  list(prefix: string, options?: ReadOptions): Promise<Read<KeyValue[]>>;
  /** Lists key names. With `separator`, each name is cut after the first separator that follows the prefix. */
  keys(prefix: string, options?: ReadOptions & { separator?: string }): Promise<Read<string[]>>;
  /** Returns false and changes nothing if `cas`, `acquire` or `release` was refused. */
  put(key: string, value: Body, options?: PutOptions): Promise<boolean>;
  /** Returns false if the `cas` check fails. */
  delete(key: string, options?: DeleteOptions): Promise<boolean>;
  /** Deletes every key that begins with `prefix`. */
  deleteTree(prefix: string, options?: RequestOptions): Promise<boolean>;
  /** Returns a typed handle for one key. */
  entry<T>(key: string, codec: Codec<T>): KvEntry<T>;
  /**
   * Tracks a key's value in memory (null if absent). If decoding fails, the previous value stays. Calls with the same
   * key and options share one replica.
   */
  follow<T>(key: string, codec: Codec<T>, options?: FollowOptions): KvReplica<T | null>;
  /** Tracks all values under `prefix` in memory. The map's keys omit the prefix. `error` tells of hidden keys. */
  followTree<T>(prefix: string, codec: Codec<T>, options?: FollowOptions): KvReplica<ReadonlyMap<string, T>>;
}

/** Replica and read options. `consistency` defaults to "stale". */
export type FollowOptions = ReplicaOptions & Pick<ReadOptions, "datacenter" | "token" | "consistency">;
/** An in-memory replica of keys. See `lookup`, `ready`, `changes` and `close`. */
export type KvReplica<T> = Replica<T>;

/** Creates the KV methods. */
export function kvArea(
  transport: Transport,
  feedOf: FeedOf,
  source: WatchSource,
  updater: Updater,
  clientWaitUntil: FollowOptions["waitUntil"],
): KvArea {
  const path = (key: string): string => `kv/${segments(key)}`;
  const list = async (prefix: string, recurse: boolean, options?: ReadOptions): Promise<Read<KeyValue[]>> => {
    const read = await transport.read<WireKeyValue[]>(path(prefix), options, { recurse }, []);
    return { ...read, value: read.value.map(decodeEntry) };
  };
  const follow = <T>(
    key: string,
    recurse: boolean,
    codec: object,
    decode: Decode<WireKeyValue[], T>,
    empty: T,
    { waitUntil = clientWaitUntil, ...options }: FollowOptions = {},
    hiding?: Hiding<WireKeyValue[]>,
  ): KvReplica<T> =>
    feedOf<WireKeyValue[]>(path(key), { recurse }, options, [], hiding).open(codec, decode, empty, waitUntil)[0];
  const area: KvArea = {
    async get(key, options) {
      const read = await list(key, false, options);
      return { ...read, value: read.value[0] ?? null };
    },
    list: (prefix, options) => list(prefix, true, options),
    keys: (prefix, options) => transport.read(path(prefix), options, { keys: true, separator: options?.separator }, []),
    async put(key, value, { flags, cas, acquire, release, ...options } = {}) {
      const query = { flags, cas, acquire, release };
      const response = await transport.send({ method: "PUT", path: path(key), query, options, body: value });
      return (await response.text()).trim() === "true";
    },
    delete: (key, { cas, ...options } = {}) => transport.write("DELETE", path(key), options, { cas }),
    deleteTree: (prefix, options) => transport.write("DELETE", path(prefix), options, { recurse: true }),
    entry: (key, codec) =>
      kvEntry(area, key, codec, updater, (options) => source(watchTarget(transport, path(key), {}, {}, []), options)),
    follow: (key, codec, options) =>
      follow(key, false, codec, ([entry]) => (entry ? codec.decode(decodeEntry(entry).Value) : null), null, options),
    followTree<T>(prefix: string, codec: Codec<T>, options?: FollowOptions) {
      // The agent sees the prefix without leading and repeated slashes.
      const seen = decodeURIComponent(segments(prefix));
      const decode: Decode<WireKeyValue[], ReadonlyMap<string, T>> = (entries, before, report) => {
        const values = new Map<string, T>();
        for (const { Key, Value } of entries.map(decodeEntry)) {
          const name = Key.slice(seen.length);
          try {
            values.set(name, codec.decode(Value));
          } catch (error) {
            // One undecodable value must not block updates to the others.
            report(new Error(`${Key}: ${String(error)}`, { cause: error }));
            if (before.has(name)) values.set(name, before.get(name) as T);
          }
        }
        return values;
      };
      return follow(prefix, true, codec, decode, new Map(), options, treeHiding(transport, seen, options));
    },
  };
  return area;
}

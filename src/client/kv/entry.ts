// Typed access to one key: get, set, check-and-set update, take and watch.
import type { Uint64 } from "../../types/records.ts";
import type { Codec } from "./codec.ts";
import { refuseIgnoredTtl } from "./ignored-ttl.ts";
import { serializable } from "../json.ts";
import type { DeleteOptions, KvRequests, PutOptions } from "./requests.ts";
import { deleteUnchanged } from "./take.ts";
import type { Updater } from "./update.ts";
import { type KvVerbs, type TtlOptions, ttlText } from "./verbs.ts";
import { decodeEntry, expiryOf, type WireKeyValue } from "./wire.ts";
import { writeBack } from "./write-back.ts";
import type { Read, ReadOptions, RequestOptions, Transport } from "../transport.ts";
import type { KeyValue } from "../types.ts";
import type { WatchOptions } from "../watch/blocking-watch.ts";

/** A key's value and metadata. If the key does not exist, `value` is null and `modifyIndex` is 0. */
export interface KvValue<T> {
  value: T | null;
  /** Pass this as `cas` for a conditional write. */
  modifyIndex: Uint64;
  flags: Uint64;
  /** The session that holds the key. */
  session: string | null;
  /** When the key expires, in epoch milliseconds. Absent if the key has no TTL. */
  expiresAt?: number;
}

/** A key with a typed value. */
export interface KvEntry<T> {
  readonly key: string;
  /** @throws the codec's error if the value cannot be decoded */
  get(options?: ReadOptions): Promise<KvValue<T>>;
  /** Returns false if `cas`, `acquire` or `release` was refused. */
  set(value: T, options?: PutOptions): Promise<boolean>;
  /**
   * Returns false if the `cas` check fails. Returns true if the key is already gone. Use `take` if only one caller may
   * succeed.
   */
  delete(options?: DeleteOptions): Promise<boolean>;
  /**
   * Reads the value, applies `change`, and writes the result with check-and-set. Updates of one key run one at a time,
   * and a conflict is retried. If `change` returns null, the key is deleted or stays absent. If it returns undefined,
   * nothing is written. Only the last call of `change` takes effect. Returns the stored value. The key keeps its
   * expiry time, unless `ttlMs` gives a new one. With `json(schema)`, stored fields that the schema strips are kept.
   * @throws Error after 100 conflicts, if the schema would lose or alter data, or if an expiring key that ended
   * meanwhile would become permanent; ClientError, or TimeoutError after `silenceMs`: the write may have happened
   */
  update(
    change: (value: T | null) => T | null | undefined | Promise<T | null | undefined>,
    options?: TtlOptions,
  ): Promise<T | null>;
  /** Yields the current value and then each change. Retries failed reads, and throws if decoding fails. */
  watch(options?: WatchOptions): AsyncGenerator<KvValue<T>, void, undefined>;
  /**
   * Deletes the key and returns its value, or null if it does not exist. Only one of several callers gets it.
   * @throws the codec's error if the value cannot be decoded. The key is gone even then.
   */
  take(options?: RequestOptions): Promise<T | null>;
}

/** Builds a `KvEntry` on top of the KV methods. */
export function kvEntry<T>(
  transport: Transport,
  kv: KvRequests & KvVerbs,
  key: string,
  codec: Codec<T>,
  retry: Updater,
  watched: (options: WatchOptions) => AsyncIterable<Read<WireKeyValue[]>>,
): KvEntry<T> {
  const decode = (entry: KeyValue | null = null): KvValue<T> =>
    serializable({
      value: entry && codec.decode(entry.Value),
      modifyIndex: entry?.ModifyIndex ?? 0,
      flags: entry?.Flags ?? 0,
      session: entry?.Session ?? null,
      ...expiryOf(entry),
    });
  return {
    key,
    get: async (options) => decode((await kv.get(key, options)).value),
    set(value, options) {
      // The types of a plain `json()` allow a promise, which it would store as {}.
      if (value instanceof Promise)
        return Promise.reject(new TypeError(`${key}: the value is a promise: await it first`));
      return kv.put(key, codec.encode(value), options);
    },
    delete: (options) => kv.delete(key, options),
    take: async (options) => decode(await kv.take(key, options)).value,
    async update(change, options = {}) {
      refuseIgnoredTtl(options);
      if (options.ttlMs !== undefined) ttlText(options.ttlMs);
      let next: T | null = null;
      let wasExpiring = false;
      await retry(key, options, async (timed) => {
        const { value: entry } = await timed(kv.get(key, options));
        const { value, modifyIndex, flags } = decode(entry);
        if (entry) wasExpiring = !!entry.ExpiresAt;
        const encode = writeBack(key, codec, value, entry?.Value);
        const changed = await change(value);
        next = changed === undefined ? value : changed;
        // A cas of 0 means "must not exist" only for puts.
        if (changed === undefined || (changed === null && modifyIndex === 0)) return true;
        const cas = { ...options, cas: modifyIndex };
        if (changed === null) return timed(deleteUnchanged(transport, key, modifyIndex, cas));
        if (wasExpiring && !entry && !options.ttlMs)
          throw new Error(`${key} ended during the update, and would come back for ever: pass ttlMs, or return null`);
        const [encoded, stored] = encode(changed);
        next = stored;
        return timed(kv.put(key, encoded, { flags, ...cas }));
      });
      return next;
    },
    async *watch(options = {}) {
      for await (const { value } of watched(options)) yield decode(value.map(decodeEntry)[0]);
    },
  };
}

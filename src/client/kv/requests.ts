// The KV store: https://developer.hashicorp.com/consul/api-docs/kv. Values are bytes, and a missing key is null.
import type { Uint64 } from "../../types/records.ts";
import { refuseIgnoredTtl } from "./ignored-ttl.ts";
import { checkedPrefix, doomedPrefix } from "./prefix.ts";
import { putExpiring, type TtlOptions } from "./verbs.ts";
import { decodeEntry, type WireKeyValue } from "./wire.ts";
import type { Body, Read, ReadOptions, RequestOptions, Transport } from "../transport.ts";
import { isStream } from "../call-fetch.ts";
import { ClientError, segments } from "../transport.ts";
import type { KeyValue } from "../types.ts";

export type { WireKeyValue };

/**
 * Set at most one of `cas`, `acquire` and `release`. Without `ttlMs`, a write with `cas` keeps the key's expiry time,
 * and any other removes it.
 */
export interface PutOptions extends TtlOptions {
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

/** The KV methods that send one request each. They refuse a prefix that ends in "//". */
export interface KvRequests {
  get(key: string, options?: ReadOptions): Promise<Read<KeyValue | null>>;
  /** Lists the entries under `prefix`, sorted by key. */
  list(prefix: string, options?: ReadOptions): Promise<Read<KeyValue[]>>;
  /** Lists key names. With `separator`, each name is cut after the first separator that follows the prefix. */
  keys(prefix: string, options?: ReadOptions & { separator?: string }): Promise<Read<string[]>>;
  /** Returns false and changes nothing if `cas`, `acquire` or `release` was refused. */
  put(key: string, value: Body, options?: PutOptions): Promise<boolean>;
  /** Returns false if the `cas` check fails. */
  delete(key: string, options?: DeleteOptions): Promise<boolean>;
  /** Deletes every key that begins with `prefix`. It refuses "/": pass "" for all keys. */
  deleteTree(prefix: string, options?: RequestOptions): Promise<boolean>;
}

/** A key's path below "/v1/". */
export function keyPath(key: string): string {
  return `kv/${segments(key)}`;
}

/** Whether `fetch` would send a text such as "[object Object]" in place of a value from untyped code. */
function losesContent(value: unknown): boolean {
  if (typeof value !== "object" || ArrayBuffer.isView(value) || isStream(value)) return false;
  // The commas are those between an array's items.
  return /(^|,)\[object (Object|Promise|Map|Set|Response)\]/.test(String(value));
}

/** Creates those methods. */
export function kvRequests(transport: Transport): KvRequests {
  const list = async (prefix: string, recurse: boolean, options?: ReadOptions): Promise<Read<KeyValue[]>> => {
    const read = await transport.read<WireKeyValue[]>(keyPath(prefix), options, { recurse }, []);
    return { ...read, value: read.value.map(decodeEntry) };
  };
  return {
    async get(key, options) {
      const read = await list(key, false, options);
      return { ...read, value: read.value[0] ?? null };
    },
    list: async (prefix, options) => list(checkedPrefix(prefix), true, options),
    keys: async (prefix, options) =>
      transport.read(keyPath(checkedPrefix(prefix)), options, { keys: true, separator: options?.separator }, []),
    async put(key, value, given = {}) {
      const { flags, cas, acquire, release, ...options } = given;
      const query = { flags, cas, acquire, release };
      // A lock works whatever its value is, and ends with its session, so it is not refused.
      const isLock = acquire || release;
      if (!isLock && losesContent(value))
        throw new ClientError(
          0,
          "",
          `${key}: a value must be text or bytes: await a promise, and JSON.stringify an object`,
        );
      if (!isLock) refuseIgnoredTtl(given);
      if (options.ttlMs !== undefined) return putExpiring(transport, key, value, query, options);
      const { text } = await transport.ask({ method: "PUT", path: keyPath(key), query, options, body: value });
      return text.trim() === "true";
    },
    delete: (key, { cas, ...options } = {}) => transport.write("DELETE", keyPath(key), options, { cas }),
    deleteTree: async (prefix, options) =>
      transport.write("DELETE", keyPath(doomedPrefix(prefix)), options, { recurse: true }),
  };
}

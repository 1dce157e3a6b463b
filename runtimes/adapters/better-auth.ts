// `proconsul/better-auth`: Better Auth's secondary storage, for its sessions, one-time links and rate limit
// (https://www.better-auth.com/docs/concepts/database#secondary-storage). It does not import Better Auth.
import type { Client } from "../../src/client/app-client.ts";
import { checkedPrefix } from "../../src/client/kv/prefix.ts";
import { sha256 } from "../../src/client/sha256.ts";
import type { KeyValue } from "../../src/client/types.ts";
import { ttlMsOf } from "./seconds.ts";

/** Options for `secondaryStorage`. */
export interface SecondaryStorageOptions {
  /** The prefix of all keys. Anyone who can read them can take over users' sessions. Default: "auth/". */
  prefix?: string;
}

/** TTLs are seconds, rounded up. Each method is one request, and throws `ClientError` if that fails. */
export interface SecondaryStorage {
  get(name: string): Promise<string | null>;
  /** Without a TTL the value never expires. With zero or less, it is deleted. @throws RangeError above ten years */
  set(name: string, value: string, ttl?: number): Promise<void>;
  delete(name: string): Promise<void>;
  /** Of several callers, only one gets the value. */
  getAndDelete(name: string): Promise<string | null>;
  /** Returns the new count. A counter keeps its first TTL. @throws RangeError if it is invalid */
  increment(name: string, ttl: number): Promise<number>;
}

/** Returns the value for Better Auth's option `secondaryStorage`. @throws if the prefix is empty, or ends in "//" */
export function secondaryStorage(client: Client, { prefix = "auth/" }: SecondaryStorageOptions = {}): SecondaryStorage {
  if (typeof prefix !== "string" || /^\/*$/.test(prefix)) throw new TypeError('give a prefix such as "auth/"');
  checkedPrefix(prefix);
  const { kv } = client;
  // Names are login tokens, or hold a visitor's address. They must not reach URLs and logs.
  const keyOf = async (name: string): Promise<string> => prefix + (await sha256(name));
  const remove = async (name: string): Promise<void> => void (await kv.delete(await keyOf(name)));
  return {
    get: async (name) => textOf((await kv.get(await keyOf(name))).value),
    async set(name, value, ttl) {
      if (typeof value !== "string") throw new TypeError("the value must be a string");
      if (typeof ttl === "number" && ttl <= 0) return remove(name);
      await kv.put(await keyOf(name), value, ttl === undefined || ttl === null ? {} : { ttlMs: roundedUp(ttl) });
    },
    delete: remove,
    getAndDelete: async (name) => textOf(await kv.take(await keyOf(name))),
    increment: async (name, ttl) => (await kv.increment(await keyOf(name), { ttlMs: roundedUp(ttl) })).value,
  };
}

const roundedUp = (ttl: number): number => ttlMsOf(typeof ttl === "number" ? Math.ceil(ttl) : ttl);

const textOf = (entry: KeyValue | null): string | null =>
  entry && new TextDecoder("utf-8", { ignoreBOM: true }).decode(entry.Value);

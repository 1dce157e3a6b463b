// `proconsul/unstorage-driver`: a folder of keys as a driver for unstorage 1 and 2, and so for Nitro and Nuxt
// (https://unstorage.unjs.io/guide/custom-driver). It does not import unstorage.
import type { Client } from "../../src/client/app-client.ts";
import { isEdgeRuntime } from "../../src/client/clock.ts";
import { text } from "../../src/client/kv/codec.ts";
import { refuseIgnoredTtl } from "../../src/client/kv/ignored-ttl.ts";
import { ClientError } from "../../src/client/transport.ts";
import type { KeyValue } from "../../src/client/types.ts";
import type { KeyFields } from "../../src/types/key-fields.ts";
import { checkConnection, connect, type DriverConnection } from "./driver-client.ts";
import { readMany, writeMany } from "./item-batches.ts";
import { folderOf, nameOf, pathOf } from "./item-names.ts";
import { type ItemListener, watchItems } from "./item-watch.ts";
import { ttlMsOf } from "./seconds.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "an item's meta has it as ttl" }>;

/** Options for the driver. */
export interface DriverOptions extends DriverConnection {
  /** The folder of its keys, such as "shop". `clear` deletes all that is in it. */
  base: string;
  /** The default TTL of writes, in seconds. Zero means none. */
  ttl?: number;
}

/** An outage or a missing permission throws `ClientError`, and never looks like a missing item. */
export interface UnstorageDriver {
  readonly name: string;
  readonly options: DriverOptions;
  readonly flags: { ttl: boolean };
  getInstance(): Client;
  hasItem(name: string): Promise<boolean>;
  getItem(name: string): Promise<string | null>;
  getItemRaw(name: string): Promise<Uint8Array | null>;
  /** Sends one request for every 128 names. */
  getItems(items: readonly { key: string }[]): Promise<{ key: string; value: string | null }[]>;
  /** `ttl` is the seconds left, rounded up. It is absent if the item never expires. */
  getMeta(name: string): Promise<{ ttl?: number } | null>;
  /** `ttl` is in seconds, and zero means none. @throws RangeError if it is negative or above ten years */
  setItem(name: string, value: string, options?: { ttl?: number }): Promise<void>;
  /** Like `setItem`. @throws TypeError unless the value is text or bytes */
  setItemRaw(name: string, value: unknown, options?: { ttl?: number }): Promise<void>;
  removeItem(name: string): Promise<void>;
  /** An expired name stays until the leader has deleted its key. */
  getKeys(base?: string): Promise<string[]>;
  clear(base?: string): Promise<void>;
  /** Also reports other writers. In an edge runtime this method is absent, so unstorage reports only its own writes. */
  watch?(listener: ItemListener): Promise<() => void>;
  /** Ends the watches, and closes a client that the driver made. */
  dispose(): Promise<void>;
  /** Like `setItem`, in one request for up to 128 items. After an error, some of them may be written. */
  setItems(
    items: readonly { key: string; value: string; options?: { ttl?: number } }[],
    common?: { ttl?: number },
  ): Promise<void>;
}

/** Makes a driver. It connects at its first use. @throws for an invalid option */
export default function unstorageDriver(options: DriverOptions): UnstorageDriver {
  const folder = folderOf(options?.base);
  checkConnection(options);
  refuseIgnoredTtl(options, "ttl", "seconds");
  const byDefault = expiry(options.ttl ?? 0);
  const watches = new Set<AbortController>();
  /**
   * Ends the last watch whose first read was refused. Such a watch throws, but keeps running until `watch` is called
   * again, because unstorage does not retry.
   */
  let endRefused: (() => void) | undefined;
  let made: Client | undefined;

  const client = (): Client => options.client ?? (made ??= connect(options));
  const keyOf = (name: string): string => folder + pathOf(name);
  // The slash keeps "a" from covering "ab".
  const prefixOf = (base?: string): string => (base ? `${keyOf(base.replace(/:$/, ""))}/` : folder);
  const read = async (name: string): Promise<KeyValue | null> => (await client().kv.get(keyOf(name))).value;
  const expiryFor = (given?: { ttl?: number }): { ttlMs?: number } => {
    refuseIgnoredTtl(given, "ttl", "seconds");
    const ttl = given?.ttl ?? null;
    return ttl === null ? byDefault : expiry(ttl);
  };
  const write: UnstorageDriver["setItemRaw"] = async (name, value, given) =>
    void (await client().kv.put(keyOf(name), bodyOf(value), expiryFor(given)));
  const watch: UnstorageDriver["watch"] = async (listener) => {
    const over = new AbortController();
    const end = (): void => (watches.delete(over), over.abort());
    endRefused?.();
    watches.add(over);
    try {
      await watchItems(client(), folder, listener, over.signal);
    } catch (error) {
      endRefused?.();
      endRefused = end;
      throw error;
    }
    return end;
  };

  return {
    name: "proconsul",
    options,
    flags: { ttl: true },
    getInstance: client,
    hasItem: async (name) => (await read(name)) !== null,
    getItem: async (name) => textOf(await read(name)),
    getItemRaw: async (name) => (await read(name))?.Value ?? null,
    async getItems(items) {
      const keys = items.map(({ key }) => keyOf(key));
      const entries = await readMany(client(), keys);
      return items.map(({ key }, at) => ({ key, value: textOf(entries[at]!) }));
    },
    getMeta: async (name) => metaOf(await read(name)),
    setItem: write,
    setItemRaw: write,
    async setItems(items, common) {
      const writes = items.map(({ key, value, options: own }) => ({
        key: keyOf(key),
        value: bytesOf(bodyOf(value)),
        ...expiryFor({ ...common, ...own, ttl: own?.ttl ?? common?.ttl }),
      }));
      await writeMany(client(), writes);
    },
    removeItem: async (name) => void (await client().kv.delete(keyOf(name))),
    getKeys: async (base) =>
      (await keysBelow(client(), prefixOf(base))).flatMap((key) => nameOf(key.slice(folder.length)) ?? []),
    clear: async (base) => void (await client().kv.deleteTree(prefixOf(base))),
    ...(!isEdgeRuntime() && { watch }),
    async dispose() {
      for (const over of watches) over.abort();
      watches.clear();
      const closing = made;
      made = undefined;
      await closing?.close();
    },
  };
}

const expiry = (ttl: number): { ttlMs?: number } => (ttl === 0 ? {} : { ttlMs: ttlMsOf(ttl) });

const bytesOf = (body: string | Uint8Array): Uint8Array =>
  typeof body === "string" ? new TextEncoder().encode(body) : body;

const textOf = (entry: KeyValue | null): string | null => entry && text.decode(entry.Value);

function metaOf(entry: KeyValue | null): { ttl?: number } | null {
  if (!entry?.ExpiresAt) return entry && {};
  // This clock may be ahead of the server's, and zero would mean that the item lasts.
  return { ttl: Math.max(1, Math.ceil((Date.parse(entry.ExpiresAt) - Date.now()) / 1000)) };
}

/** `fetch` would send any other object as "[object Object]". */
function bodyOf(value: unknown): string | Uint8Array {
  if (typeof value === "string") return value;
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  // `instanceof` would miss one from another realm.
  if (Object.prototype.toString.call(value) === "[object ArrayBuffer]") return new Uint8Array(value as ArrayBuffer);
  throw new TypeError("a raw value must be text or bytes: use setItem for other values");
}

async function keysBelow({ kv }: Client, prefix: string): Promise<string[]> {
  const { value, filteredByAcls } = await kv.keys(prefix);
  if (filteredByAcls)
    throw new ClientError(
      403,
      `ACLs hide keys: the token needs key_prefix ${JSON.stringify(prefix)} { policy = "read" }`,
    );
  // Without a token, a hidden folder looks empty. But a read of one key is refused, whether that exists or not.
  if (value.length === 0) await kv.get(prefix);
  return value;
}

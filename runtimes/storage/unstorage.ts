// Storage for the client's second-level cache and for backups, from a URL or any unstorage driver
// (https://unstorage.unjs.io). The user installs unstorage, and it is imported only when needed. It guarantees no
// ordering, atomicity or sync. It also rewrites keys containing `/`, `:` or `?`, parses text values, and returns bytes
// in several types. So this file escapes names, stores only bytes and normalizes the results. Web servers and object
// stores bypass unstorage and use unescaped names (web-store.ts).
import type { ClientStorage } from "../../src/client/index.ts";
import { following } from "../../src/client/redirects.ts";
import { unproxied } from "../../src/client/unproxied.ts";
import { importUnbundled } from "../import-unbundled.ts";
import { openBucket } from "./bucket.ts";
import { escapeName, withEscaped } from "./escaped-names.ts";
import type { StoreFetch } from "./request-retries.ts";
import { bucketStore, webStore } from "./web-store.ts";

/** The part of an unstorage `Storage` that is used here. */
export interface UnstorageLike {
  // oxlint-disable-next-line typescript/no-explicit-any -- as unstorage declares it
  getItemRaw(key: string): Promise<any>;
  // oxlint-disable-next-line typescript/no-explicit-any -- as unstorage declares it
  setItemRaw(key: string, value: any): Promise<void>;
  hasItem(key: string): Promise<boolean>;
}

/** Adapts an unstorage `Storage` for use as a second-level cache or for backups. */
export function fromUnstorage(storage: UnstorageLike): ClientStorage {
  return under(storage, escapeName);
}

function under(storage: UnstorageLike, keyOf: (name: string) => string): ClientStorage {
  return {
    async get(name) {
      const key = keyOf(name);
      let value: unknown;
      try {
        value = await storage.getItemRaw(key);
      } catch (error) {
        // The HTTP driver throws for a missing key.
        if (await storage.hasItem(key)) throw error;
        return null;
      }
      return value === null || value === undefined ? null : toBytes(value);
    },
    async set(name, value) {
      const key = keyOf(name);
      try {
        // A copy: drivers that keep the object itself would see later changes to it.
        await storage.setItemRaw(key, Uint8Array.from(value));
      } catch (error) {
        // Without Buffer, as on Workers, unstorage cannot encode more than about 120 KB for a text-only driver.
        if (!(error instanceof RangeError)) throw error;
        // This is its own encoding, so it can read the value back.
        await storage.setItemRaw(key, `base64:${value.toBase64()}`);
      }
    },
  };
}

async function toBytes(value: unknown): Promise<Uint8Array> {
  // `instanceof` would miss the bytes of another realm, as under jsdom.
  const kind = Object.prototype.toString.call(value);
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  if (kind === "[object ArrayBuffer]") return new Uint8Array(value as ArrayBuffer);
  if (typeof value === "string") return new TextEncoder().encode(value);
  if (value instanceof Blob || value instanceof ReadableStream)
    return new Uint8Array(await new Response(value).arrayBuffer());
  throw new Error(`the storage gave ${kind} instead of bytes`);
}

type Env = Readonly<Record<string, string | undefined>>;

interface Driver {
  /** The module's name in `unstorage/drivers/`. */
  name: string;
  /** The package it needs besides unstorage. */
  peer?: string;
  options(url: URL, env: Env): Record<string, unknown>;
}

const drivers: Readonly<Record<string, Driver>> = {
  "file:": { name: "fs-lite", options: ({ pathname }) => ({ base: decodeURIComponent(pathname) }) },
  "memory:": { name: "memory", options: () => ({}) },
  "redis:": { name: "redis", peer: "ioredis", options: redis },
  "rediss:": { name: "redis", peer: "ioredis", options: redis },
};

/** How often an HTTP request is sent at most. It is low, because a cache must fail soon. */
const ATTEMPTS = 3;

function redis(url: URL): Record<string, unknown> {
  const [, database = "", ...path] = url.pathname.split("/");
  const { protocol, username, password, host } = url;
  const user = password === "" ? "" : `${username}:${password}@`;
  const base = path.filter(Boolean).join(":") || "proconsul";
  // Fail fast: ten seconds of retries is too long for a cache.
  return { url: `${protocol}//${user}${host}/${database}`, base, maxRetriesPerRequest: 3 };
}

/** The runtime's `fetch`, but no proxy sees the credentials of a storage on this machine. */
const storeFetch: StoreFetch = (url, init) => {
  if (unproxied(url.href, init) === init) return globalThis.fetch(url, init);
  const send = (at: string, own: RequestInit): Promise<Response> => globalThis.fetch(at, unproxied(at, own));
  return init.redirect ? send(url.href, init) : following(send, url.href, { ...init, redirect: "manual" });
};

/** The schemes that `openStorage` knows, without colons. */
export const storageSchemes: readonly string[] = "file memory http https redis rediss s3 r2".split(" ");

/**
 * Opens the storage at a URL: `file:///var/lib/app`, `s3://bucket/path?region=…`, `r2://bucket/path`,
 * `redis://host:6379/0/path`, `https://host/path`. Credentials come from the usual environment variables.
 * @param fetch sends the HTTP requests.
 * @throws Error that says what to install or set
 */
export async function openStorage(
  place: string,
  env: Env = {},
  fetch: StoreFetch = storeFetch,
): Promise<ClientStorage> {
  const url = new URL(place);
  const sender = { fetch, attempts: ATTEMPTS };
  // These get the original text of the URL, because `URL` rewrites paths.
  if (/^https?:/.test(url.protocol)) return webStore(place, sender);
  if (/^(?:s3|r2):/.test(url.protocol)) return bucketStore(place, await openBucket(url, env, sender));
  const driver = drivers[url.protocol];
  if (driver === undefined) throw new Error(`no storage for "${url.protocol}": one of ${storageSchemes.join(", ")}`);
  const options = driver.options(url, env);
  const { createStorage } = (await load("unstorage", driver)) as {
    createStorage(options: object): UnstorageLike;
  };
  const { default: open } = (await load(`unstorage/drivers/${driver.name}`, driver)) as {
    default(options: object): { getInstance?(): unknown };
  };
  const opened = open(options);
  const storage = createStorage({ driver: opened });
  if (driver.options !== redis) return fromUnstorage(storage);
  const store = under(storage, (name) => name);
  return withReasons(withEscaped(store), opened.getInstance?.() as Connection);
}

/** The part of ioredis that is used here. */
interface Connection {
  on(event: string, listener: (error?: unknown) => void): unknown;
}

/**
 * Replaces ioredis's "too many retries" errors with their cause. ioredis only emits the cause as an event, and prints
 * it if there is no listener.
 */
export function withReasons(storage: ClientStorage, connection: Connection): ClientStorage {
  let reason: unknown;
  connection.on("error", (error) => (reason = error));
  connection.on("ready", () => (reason = undefined));
  const explained = <T>(answer: Promise<T>): Promise<T> =>
    answer.catch((error: unknown) => {
      throw reason ?? error;
    });
  return {
    get: (name) => explained(storage.get(name)),
    set: (name, value) => explained(storage.set(name, value)),
  };
}

async function load(module: string, { peer }: Driver): Promise<unknown> {
  try {
    return await importUnbundled(module);
  } catch (error) {
    const packages = ["unstorage", ...(peer === undefined ? [] : [peer])].join(" ");
    throw new Error(`this storage needs packages that are not installed: npm install ${packages}`, { cause: error });
  }
}

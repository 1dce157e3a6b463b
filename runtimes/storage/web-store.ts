// Stores named values on a web server or in an S3-compatible store, with one GET or PUT each. Names are used as given.
import { bytesToHex } from "@noble/hashes/utils.js";
import type { ClientStorage } from "../../src/client/index.ts";
import { reasonOf } from "../../src/util/reason-of.ts";
import { escapePath, signedHeaders, type SigningKeys } from "../cloud/signature-v4.ts";

const NOTHING = new Uint8Array(0);

/** Sends the requests of a store. */
export type StoreFetch = (url: URL, init: RequestInit) => Promise<Response>;

interface Call {
  method: "GET" | "PUT";
  url: URL;
  headers?: Record<string, string>;
  body?: Uint8Array;
}

/** Returns the response body, or null if the name does not exist. @throws Error with the server's message */
async function call(fetch: StoreFetch, { method, url, headers = {}, body }: Call): Promise<Uint8Array | null> {
  const type = { "content-type": "application/octet-stream" };
  const response = await fetch(url, {
    method,
    headers: body === undefined ? headers : { ...headers, ...type },
    ...(body === undefined ? {} : { body: body as Uint8Array<ArrayBuffer> }),
  }).catch((error: unknown) => {
    throw new Error(`${method} ${url.origin}${url.pathname}: ${reasonOf(error)}`);
  });
  if (response.ok) return new Uint8Array(await response.arrayBuffer());
  const said = await response.text();
  if (response.status === 404 && !said.includes("NoSuchBucket")) return null;
  throw new Error(`${method} ${url.origin}${url.pathname}: ${response.status} ${refusalOf(response, said)}`);
}

/** Extracts the code and message from an S3 XML error. */
export function refusalOf({ headers, statusText }: Response, said: string): string {
  const [code, message] = ["Code", "Message"].map((tag) => new RegExp(`<${tag}>([^<]*)`).exec(said)?.[1]);
  const region = headers.get("x-amz-bucket-region") ?? /<Region>([^<]*)/.exec(said)?.[1];
  const hint = region ? ` (the bucket is in ${region}: set AWS_REGION, or ?region= in the URL)` : "";
  return (code === undefined ? said.trim().slice(0, 200) || statusText : `${code}: ${message ?? ""}`) + hint;
}

/** A store on a web server. `query` is added to every request, since it may be a signature. */
export function webStore(base: string, query: string, fetch: StoreFetch): ClientStorage {
  const urlOf = (name: string): URL => new URL(`${base}/${name}${query}`);
  return {
    get: (name) => call(fetch, { method: "GET", url: urlOf(name) }),
    async set(name, body) {
      if ((await call(fetch, { method: "PUT", url: urlOf(name), body })) === null)
        throw new Error(`PUT ${urlOf(name).origin}${urlOf(name).pathname}: 404`);
    },
  };
}

/** A bucket's location and credentials. */
export interface Bucket {
  /** The store's base URL, such as `https://s3.eu-west-1.amazonaws.com`. */
  endpoint: string;
  region: string;
  name: string;
  /** Prefixed to each name, followed by a slash; "" for none. */
  folder: string;
  keys: SigningKeys;
}

/** A store in a bucket on S3, R2 or a compatible service. */
export function bucketStore(
  { endpoint, region, name: bucket, folder, keys }: Bucket,
  fetch: StoreFetch,
): ClientStorage {
  const send = async (method: "GET" | "PUT", name: string, body?: Uint8Array): Promise<Uint8Array | null> => {
    const key = folder === "" ? name : `${folder}/${name}`;
    if (key.split("/").some((part) => /^\.\.?$/.test(part)))
      throw new Error(`"${key}" cannot be requested over HTTP: "." and ".." are not valid path segments`);
    const url = new URL(`${endpoint.replace(/\/+$/, "")}/${escapePath(`${bucket}/${key}`)}`);
    const hash = await crypto.subtle.digest("SHA-256", (body ?? NOTHING) as Uint8Array<ArrayBuffer>);
    const bodyHash = bytesToHex(new Uint8Array(hash));
    const headers = signedHeaders(keys, { method, url, bodyHash, region, atMs: Date.now() });
    return call(fetch, { method, url, headers, ...(body === undefined ? {} : { body }) });
  };
  return {
    get: (name) => send("GET", name),
    async set(name, body) {
      if ((await send("PUT", name, body)) === null) throw new Error(`there is no bucket ${bucket} at ${endpoint}`);
    },
  };
}

/** Makes reads fall back to `older`, which finds data that an earlier version wrote elsewhere. */
export function withOlder(store: ClientStorage, older: ClientStorage["get"]): ClientStorage {
  return {
    async get(name) {
      try {
        return (await store.get(name)) ?? (await older(name));
      } catch (error) {
        // S3 returns 403 for a missing key if the caller may not list the bucket.
        const found = await older(name).catch(() => null);
        if (found) return found;
        throw error;
      }
    },
    set: (name, value) => store.set(name, value),
  };
}

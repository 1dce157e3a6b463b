// An archive on a web server or in an S3 bucket. Both need only GET, HEAD, PUT and DELETE. Only a bucket lists.
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import type { ObjectStorage } from "../../../src/archive/archive.ts";
import { escapePath, signedHeaders, type SigningKeys } from "../../cloud/signature-v4.ts";
import { elementsAt, parseXml, textAt } from "../../cloud/xml.ts";
import { refusalOf } from "../../storage/web-store.ts";
import { verifiedFetch } from "../tls/deno-fetch.ts";

/** Returns the URL and the credentials of a request. */
type Address = (
  method: string,
  name: string,
  body?: Uint8Array,
) => Promise<{ url: URL; headers: Record<string, string> }>;

/** A folder in a bucket. */
export interface BucketFolder {
  readonly endpoint: string;
  readonly region: string;
  /** The bucket's name, and the folder after a slash. */
  readonly path: string;
  keys(): Promise<SigningKeys>;
}

const TIMEOUT_MS = 50_000;

/** The objects under a URL. Its user and password become basic authentication, and its query goes with each request. */
export function webObjects({ origin, pathname, search, username, password }: URL): ObjectStorage {
  const login = Buffer.from(decodeURIComponent(`${username}:${password}`)).toString("base64");
  const headers: Record<string, string> = username + password === "" ? {} : { authorization: `Basic ${login}` };
  const base = origin + pathname.replace(/\/+$/, "");
  return httpObjects(async (_method, name) => ({ url: new URL(`${base}/${escapePath(name)}${search}`), headers }));
}

/** The objects in a bucket of S3, R2 or a compatible service. */
export function bucketObjects({ endpoint, region, path, keys }: BucketFolder): ObjectStorage {
  const base = endpoint.replace(/\/+$/, "");
  const sign = async (method: string, url: URL, body?: Uint8Array): ReturnType<Address> => {
    const bodyHash = createHash("sha256")
      .update(body ?? "")
      .digest("hex");
    return { url, headers: signedHeaders(await keys(), { method, url, bodyHash, region, atMs: Date.now() }) };
  };
  const [bucket = "", ...inside] = path.split("/");
  return {
    ...httpObjects((method, name, body) => sign(method, new URL(`${base}/${escapePath(`${path}/${name}`)}`), body)),
    // https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListObjectsV2.html
    async list(folder) {
      const prefix = [...inside, folder].join("/");
      const names: string[] = [];
      for (let token = ""; ;) {
        const query = Object.entries({ "list-type": "2", delimiter: "/", prefix, "continuation-token": token })
          .filter(([, value]) => value !== "")
          .map(([name, value]) => `${name}=${escapePath(value).replaceAll("/", "%2F")}`);
        const pages = sender((method) => sign(method, new URL(`${base}/${escapePath(bucket)}?${query.join("&")}`)));
        // Credentials that may only read and write objects still work.
        const { status, bytes } = await pages("GET", folder, [403, 501]);
        if (status >= 400) return null;
        const page = parseXml(new TextDecoder().decode(bytes), `the listing of ${folder}`);
        if (page.name !== "ListBucketResult") return null;
        for (const object of elementsAt(page, "Contents")) names.push(textAt(object, "Key"));
        for (const inner of elementsAt(page, "CommonPrefixes")) names.push(textAt(inner, "Prefix"));
        if (textAt(page, "IsTruncated") !== "true") return names.map((name) => name.slice(prefix.length));
        const next = textAt(page, "NextContinuationToken");
        // Half a listing must not pass for a whole one.
        if (next === "" || next === token) return null;
        token = next;
      }
    },
  };
}

/** @param outcomes the statuses besides 2xx that are no error */
type Send = (
  method: string,
  name: string,
  outcomes: number[],
  body?: Uint8Array,
  more?: object,
) => Promise<{ status: number; bytes: Uint8Array }>;

function sender(address: Address): Send {
  return async (method, name, outcomes, body, more = {}) => {
    const { url, headers } = await address(method, name, body);
    const request = new Request(url, {
      method,
      headers: { ...headers, ...more, ...(body && { "content-type": "application/octet-stream" }) },
      body: (body ?? null) as Uint8Array<ArrayBuffer> | null,
      // A redirect could turn a PUT into a GET, or send the data elsewhere.
      redirect: "manual",
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    const response = await verifiedFetch(request);
    const { ok, status } = response;
    const bytes = new Uint8Array(await response.arrayBuffer());
    // Using the request here keeps it from being collected, which would disconnect its signal.
    request.signal.throwIfAborted();
    const said = ok ? "" : new TextDecoder().decode(bytes);
    if (ok || (outcomes.includes(status) && !said.includes("NoSuchBucket"))) return { status, bytes };
    throw new Error(`${method} ${name}: ${status} ${refusalOf(response, said)}`);
  };
}

function httpObjects(address: Address): ObjectStorage {
  const send = sender(address);
  const has = async (name: string): Promise<boolean> => (await send("HEAD", name, [404])).status !== 404;
  const set = async (name: string, bytes: Uint8Array): Promise<void> => void (await send("PUT", name, [], bytes));
  let isConditional = true;
  return {
    async get(name) {
      const { status, bytes } = await send("GET", name, [404]);
      return status === 404 ? null : bytes;
    },
    has,
    set,
    async create(name, bytes) {
      if (isConditional) {
        const { status } = await send("PUT", name, [412, 501], bytes, { "if-none-match": "*" });
        if (status !== 501) return status !== 412;
        isConditional = false;
      }
      if (await has(name)) return false;
      await set(name, bytes);
      return true;
    },
    async delete(names) {
      for (const name of names) await send("DELETE", name, [404]);
    },
  };
}

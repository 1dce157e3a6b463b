// An archive on a web server or in an S3 bucket. Both need only GET, HEAD, PUT and DELETE. Only a bucket lists.
import type { Ahead, ObjectStorage } from "../../../src/types/object-storage.ts";
import { equal } from "../../../src/util/bytes.ts";
import { escapePath } from "../../cloud/signature-v4.ts";
import { elementsAt, parseXml, textAt } from "../../cloud/xml.ts";
import type { Bucket } from "../../storage/bucket.ts";
import { send, type StorageSender, type StoreReply, type StoreRequest } from "../../storage/request-retries.ts";
import { loginHeaders } from "../../storage/web-store.ts";
import { DownloadWindow } from "./download-window.ts";
import { unneededSignal } from "./unneeded-signal.ts";

/** The objects under a URL. Its user and password become basic authentication, and its query goes with each request. */
export function webObjects(url: URL, sender: StorageSender): ObjectStorage {
  const { origin, pathname, search } = url;
  const login = loginHeaders(url);
  const headers = async (): Promise<Record<string, string>> => login;
  const base = origin + pathname.replace(/\/+$/, "");
  return httpObjects((request) =>
    // A redirect could turn a PUT into a GET, or send the data elsewhere.
    send(
      sender,
      { url: new URL(`${base}/${escapePath(request.name)}${search}`), followsRedirects: false, headers },
      request,
    ),
  );
}

/** The objects in a folder of a bucket. */
export function bucketObjects(bucket: Bucket, path: string): ObjectStorage {
  const keyOf = (name: string): string => (path === "" ? name : `${path}/${name}`);
  return {
    ...httpObjects((request) => bucket.send(keyOf(request.name), request)),
    // https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListObjectsV2.html
    async list(folder) {
      const prefix = keyOf(folder);
      const names: string[] = [];
      for (let token = ""; ;) {
        const query = { "list-type": "2", delimiter: "/", prefix, "continuation-token": token };
        // Credentials that may only read and write objects still work.
        const { status, bytes } = await bucket.send("", { method: "GET", name: folder, outcomes: [403, 501] }, query);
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

function httpObjects(call: (request: StoreRequest & { name: string }) => Promise<StoreReply>): ObjectStorage {
  const window = new DownloadWindow();
  const get = async (name: string, ahead?: Ahead): Promise<Uint8Array | null> => {
    const request = { method: "GET", name, outcomes: [404] };
    const { status, bytes } = await (ahead
      ? window.run(unneededSignal(ahead), (paced) => call({ ...request, ...paced }))
      : call(request));
    return status === 404 ? null : bytes;
  };
  const has = async (name: string): Promise<boolean> =>
    (await call({ method: "HEAD", name, outcomes: [404] })).status !== 404;
  const set = async (name: string, body: Uint8Array): Promise<void> => void (await call({ method: "PUT", name, body }));
  let isConditional = true;
  return {
    get,
    has,
    set,
    async create(name, body) {
      if (isConditional) {
        const headers = { "if-none-match": "*" };
        const { status, isRepeated } = await call({ method: "PUT", name, body, headers, outcomes: [412, 501] });
        // The object in the way may be our own, from an attempt whose reply was lost.
        if (status === 412 && isRepeated) return await get(name).then((found) => found !== null && equal(found, body));
        if (status !== 501) return status !== 412;
        isConditional = false;
      }
      if (await has(name)) return false;
      await set(name, body);
      return true;
    },
    async delete(names) {
      for (const name of names) await call({ method: "DELETE", name, outcomes: [404] });
    },
  };
}

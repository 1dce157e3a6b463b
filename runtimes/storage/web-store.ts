// Stores named values on a web server or in an S3-compatible store, with one GET or PUT each. Names are used as given.
import type { ClientStorage } from "../../src/client/index.ts";
import { basicAuthorization } from "../../src/util/url-escapes.ts";
import { type Bucket, checksumOf } from "./bucket.ts";
import { withEscaped } from "./escaped-names.ts";
import { send, type StorageSender, type StoreReply, type StoreRequest } from "./request-retries.ts";

function storeOf(call: (name: string, request: StoreRequest) => Promise<StoreReply>): ClientStorage {
  return {
    async get(name) {
      const { status, bytes } = await call(name, { method: "GET", outcomes: [404] });
      return status === 404 ? null : bytes;
    },
    set: async (name, body) => void (await call(name, { method: "PUT", body })),
  };
}

/** The header of basic authentication, if the URL has a user or a password. */
export function loginHeaders({ username, password }: URL): Record<string, string> {
  return username + password === "" ? {} : { authorization: basicAuthorization(`${username}:${password}`) };
}

/** A store on a web server. The URL's query is added to every request, since it may be a signature. */
export function webStore(place: string, sender: StorageSender): ClientStorage {
  const [, base = "", query = ""] = /^([^?]*?)\/*(\?.*)?$/s.exec(place) ?? [];
  // S3's older signatures cover the checksum, so they forbid adding one.
  const isBucket = /[?&]X-Amz-Signature=/i.test(query);
  const store = storeOf((name, request) => {
    const headers = isBucket && request.body ? checksumOf(request.body) : {};
    const url = new URL(`${base}/${name}${query}`);
    const login = loginHeaders(url);
    // `fetch` refuses a URL with credentials.
    url.username = url.password = "";
    return send(sender, { url, followsRedirects: true }, { ...request, headers: { ...headers, ...login } });
  });
  // Reads fall back to the escaped names that version 0.1.0 used. It wrote nothing to URLs with a query string.
  return query === "" ? withEscaped(store) : store;
}

/** A store in a bucket. S3 has no folders, so the path in `place` is prefixed to each name verbatim. */
export function bucketStore(place: string, bucket: Bucket): ClientStorage {
  const under = (path: string): ClientStorage =>
    storeOf((name, request) => bucket.send(path === "" ? name : `${path}/${name}`, request));
  const folder = (/^[^:]+:\/\/[^/?]*\/?([^?]*?)\/*(?:\?.*)?$/s.exec(place) ?? [])[1] ?? "";
  const before = decodedFolder(new URL(place));
  const store = under(folder);
  return withEscaped(store, before === folder ? store : under(before));
}

/** The folder of a URL with its escapes decoded, unless they are invalid. */
export function decodedFolder({ pathname }: URL): string {
  const trimmed = (path: string): string => path.replaceAll(/^\/|\/+$/g, "");
  try {
    return trimmed(decodeURIComponent(pathname));
  } catch {
    return trimmed(pathname);
  }
}

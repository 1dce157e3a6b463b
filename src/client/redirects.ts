// Follows redirects in the place of `fetch`: https://fetch.spec.whatwg.org/#http-redirect-fetch
import { isStream } from "./call-fetch.ts";

/** The limit of `fetch`. */
const REDIRECTS_MAX = 20;

/** The errors of a GET to which a write was redirected. That write has happened, whatever they say. */
export const afterWrite: WeakSet<object> = /* @__PURE__ */ new WeakSet();

/** Where a redirect leads, as it is written. Null for any other response. */
export const locationOf = ({ status, headers }: Response): string | null =>
  status > 300 && status < 309 && /[12378]$/.test(`${status}`) ? headers.get("location") : null;

/** Frees the connection of a response that nobody reads. */
export const discard = (response: Response): void => void response.body?.cancel?.().catch(() => {});

/** True from HTTP to HTTPS on one host. */
export const isUpgrade = (from: URL, to: URL): boolean =>
  from.hostname === to.hostname && from.protocol === "http:" && to.protocol === "https:";

/**
 * Sends a request, and again for each redirect. One that is not followed is returned.
 * @param init has `redirect: "manual"`
 */
export async function following(
  send: (url: string, init: RequestInit) => Promise<Response>,
  url: string,
  init: RequestInit,
  mayFollow?: typeof isUpgrade,
  left: number = REDIRECTS_MAX,
): Promise<Response> {
  const response = await send(url, init);
  const location = locationOf(response);
  if (!location) return response;
  const { status } = response;
  const from = new URL(url);
  const to = new URL(location, url);
  const becomesGet = status === 303 || (status < 303 && /^POST$/i.test(`${init.method}`));
  // The runtimes' `fetch` also takes files and buckets.
  if (!/^https?:/.test(to.href) || mayFollow?.(from, to) === false || (isStream(init.body) && !becomesGet))
    return response;
  discard(response);
  if (!left) throw new TypeError("too many redirects");
  const dropped = [
    ...(to.origin === from.origin ? [] : ["authorization", "proxy-authorization", "cookie", "host"]),
    ...(becomesGet ? ["type", "length", "encoding", "language", "location"].map((name) => `content-${name}`) : []),
  ];
  const headers = new Headers(init.headers);
  for (const name of dropped) headers.delete(name);
  const next = { ...init, headers, ...(becomesGet && { method: "GET", body: null }) };
  const last = await following(send, to.href, next, mayFollow, left - 1).catch((error: unknown) => {
    if (becomesGet) afterWrite.add(Object(error));
    throw error;
  });
  return Object.defineProperties(last, {
    redirected: { value: true, configurable: true },
    url: { value: last.url || to.href, configurable: true },
  });
}

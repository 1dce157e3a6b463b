// Calls the program's `fetch`, and makes up for what the runtimes do differently.

/** The part of `fetch` the client uses. */
export type ClientFetch = (url: string, init: RequestInit) => Promise<Response>;

/** How the runtimes word a failure before the first byte of a request. Without a free port, Bun suspects a typo. */
const UNSENT: RegExp =
  /REFUSED|\bconnect\b|typo in the url|getaddrinfo|dns error|certificate|TLS handshake failed|blocks port|no fetch here|Invalid URL/i;

/** Whether this error of `fetch` proves that no byte was sent. Its text may quote the URL, which proves nothing. */
export const wasUnsent = (error: unknown, url: string): boolean =>
  UNSENT.test(
    reason(error)
      .replace(url, "")
      .replace(/\bhttps?:\/\/\S+/g, ""),
  );

/** Matches a URL on this machine. */
export const LOOPBACK: RegExp = /^\w+:\/\/(localhost|127\.[\d.]+|\[::1])[:/]/;

const firstFetch = /* @__PURE__ */ (() => globalThis.fetch)();

/** False if the program or a test has replaced `fetch`. */
export const isRuntimeFetch = (fetch: object = globalThis.fetch): boolean =>
  fetch === firstFetch && firstFetch.name === "fetch";

/** True for bodies that can be read only once: streams (including Node's) and generators. */
export function isStream(body: unknown): boolean {
  return "getReader" in Object(body) || Symbol.asyncIterator in Object(body);
}

/** Calls a `fetch` function, or the `fetch` method of an object. */
export async function callFetch(
  fetch: ClientFetch | { fetch: ClientFetch } | undefined = globalThis,
  url: string,
  init: RequestInit & { duplex?: "half" },
): Promise<Response> {
  if (typeof fetch !== "function" && !fetch.fetch)
    throw new TypeError("there is no fetch here: pass one in the options");
  if (isStream(init.body)) init.duplex = "half";
  try {
    // Browsers and Workers throw if the global `fetch` is called as a method of another object.
    return await (typeof fetch === "function" ? fetch(url, init) : fetch.fetch(url, init));
  } catch (error) {
    // Node refuses the signals of jsdom before it sends anything. The callers stop waiting by themselves.
    if (init.signal && /Expected signal.*AbortSignal/.test(reason(error)))
      return callFetch(fetch, url, { ...init, signal: null });
    // Node and Deno obey https://fetch.spec.whatwg.org/#port-blocking.
    if (!/^bad port$|port \d+ are blocked/.test(reason(error))) throw error;
  }
  const { port, host } = new URL(url);
  throw new TypeError(`fetch blocks port ${port}: move ${host} to another port`);
}

/** Finds the most specific message: in the cause, its first error (for multi-address hosts), or the error itself. */
export function reason(error: unknown): string {
  const { cause, message } = Object(error) as Error & { cause?: { message?: string; errors?: { message?: string }[] } };
  return cause?.message || cause?.errors?.[0]?.message || message || String(error);
}

/**
 * A key in the options of a request that must keep no process alive. The `fetch` of `loadClientOptions` passes the
 * socket to its value, and any other ignores it.
 */
export const UNREF: unique symbol = /* @__PURE__ */ Symbol.for("proconsul.unref");

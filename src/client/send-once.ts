// Sends a write at most once. If a connection breaks, the `fetch` of Bun and of Deno silently sends its request again,
// though it may have been applied. Neither has an option against that, but each never repeats one kind of body.
// Where that body is not possible, the write gets a new connection. Only Deno before 2.9.6 repeats it there.
import { callFetch, isRuntimeFetch, isStream, OLD_BUN, reason } from "./call-fetch.ts";
import { isBytes } from "./json.ts";

const runtime = globalThis as {
  Bun?: { version: string; semver: { order(a: string, b: string): number } };
  Deno?: { version: { deno: string }; createHttpClient?(options: object): { close(): void } };
};
// Fake timers replace it.
const firstSetTimeout = /* @__PURE__ */ (() => globalThis.setTimeout)();

/** How Deno says that an HTTP/2 server has not begun a request (RFC 9113, 8.7), as nginx does after every 1,000. */
const NOT_BEGUN = /error received: (not a result of an error|refused stream)/;
const NOT_BEGUN_MAX = 3;
/** A program's own `fetch` has never had these transactions as text, and relies on their arriving once. */
const NEVER_TEXT =
  /"Verb":"(increment|cas-expiring)"|^\[{"KV":{"Verb":"get","Key":(".*")}},{"KV":{"Verb":"delete","Key":\2}}]$/;
/** Servers keep an idle connection for at least this long. */
const IDLE_MS = 1000;

let wroteAt = 0;

/** False for a mock or a wrapper, which may read the body as it was given. */
const mayChangeBody = (fetch: object | undefined = globalThis.fetch, url: string, body: unknown): boolean =>
  (isRuntimeFetch(fetch) && !("mock" in fetch)) ||
  (typeof body === "string" && url.includes("/v1/txn") && NEVER_TEXT.test(body));

/** Like `callFetch`, but a request other than a read fails if its connection breaks. */
export const sendOnce: typeof callFetch = (fetch, url, init) => {
  if (/^(GET|HEAD)$/i.test(init.method ?? "GET")) return callFetch(fetch, url, init);
  if (runtime.Bun) return onBun(fetch, url, init);
  return runtime.Deno ? onDeno(fetch, url, init) : callFetch(fetch, url, init);
};

/** Bun repeats no stream, and nothing on a new connection. */
const onBun: typeof callFetch = async (fetch, url, init) => {
  const { version, semver } = runtime.Bun!;
  // Newer versions repeat only the methods that HTTP calls idempotent.
  if (/^(POST|PATCH)$/i.test(init.method!) && semver.order(version, "1.3.14") >= 0) return callFetch(fetch, url, init);
  const given = init.body ?? "";
  if (
    // These versions repeat the head of a stream, and then hang.
    OLD_BUN.test(version) ||
    init.redirect ||
    !mayChangeBody(fetch, url, given) ||
    !(typeof given === "string" || isBytes(given))
  )
    return onNewBunConnection(fetch, url, init);

  const bytes = typeof given === "string" ? new TextEncoder().encode(given) : given;
  // Bun drops the connection if the reply comes before the stream's end, and its own kind of stream ends soonest.
  const body = new ReadableStream({
    type: "direct",
    pull(sink: { write(bytes: Uint8Array): void; close(): void }) {
      sink.write(bytes);
      sink.close();
    },
  } as never);
  const headers = new Headers(init.headers);
  // Without it, the body would be chunked, and Consul ignores some such bodies.
  headers.set("content-length", `${bytes.length}`);
  const response = await callFetch(fetch, url, { ...init, headers, body, redirect: "manual" });
  const location = /30[12378]/.test(`${response.status}`) && response.headers.get("location");
  if (!location) return response;

  // `fetch` cannot redirect a stream, so this takes the first step: https://fetch.spec.whatwg.org/#http-redirect-fetch
  response.body?.cancel().catch(() => {});
  const { href, origin } = new URL(location, url);
  // Bun's `fetch` also takes files and buckets.
  if (!/^https?:/.test(href)) return response;
  headers.delete("content-length");
  if (origin !== new URL(url).origin)
    for (const name of ["authorization", "proxy-authorization", "cookie", "host"]) headers.delete(name);
  const next = response.status === 303 ? { method: "GET", body: null } : { body: bytes };
  return onNewBunConnection(fetch, href, { ...init, ...next, headers });
};

const onNewBunConnection: typeof callFetch = (fetch, url, init) => callFetch(fetch, url, { ...init, keepalive: false });

/** Deno repeats no Blob, but sends its length and follows redirects with it. */
const onDeno: typeof callFetch = async (fetch, url, init) => {
  const given = init.body;
  const isText = typeof given === "string";
  if (isStream(given)) return callFetch(fetch, url, init);
  if (!mayChangeBody(fetch, url, given)) return onNewDenoConnection(fetch, url, init);
  const isForm = given instanceof FormData || given instanceof URLSearchParams;
  const type = isText ? "text/plain;charset=utf-8" : (given as Blob | undefined)?.type;
  const body = isForm ? await new Response(given).blob() : new Blob([(given ?? "") as BlobPart], { type });
  // An empty Blob is chunked, which some servers and proxies refuse. So it is the last resort.
  if (!body.size && !/^(1\.|2\.([0-8]\.|9\.[0-5]\b))/.test(runtime.Deno!.version.deno))
    return onNewDenoConnection(fetch, url, init);
  // Only the event loop notices that an idle connection was closed, and the program may have blocked it.
  if (performance.now() - wroteAt > IDLE_MS) await new Promise((resolve) => firstSetTimeout(resolve));
  wroteAt = performance.now();
  for (let left = NOT_BEGUN_MAX; ; left--) {
    try {
      const response = await callFetch(fetch, url, { ...init, body });
      const isRefused = response.status === 411 || (response.status === 400 && url.includes("/v1/event/fire/"));
      if (body.size || !isRefused) return response;
      response.body?.cancel().catch(() => {});
      return callFetch(fetch, url, init);
    } catch (error) {
      if (!left || !NOT_BEGUN.test(reason(error))) throw error;
    }
  }
};

const onNewDenoConnection: typeof callFetch = (fetch, url, init) => {
  const value = "client" in init ? undefined : runtime.Deno!.createHttpClient?.({});
  if (!value) return callFetch(fetch, url, init);
  // A program's own `fetch` may have a client with its certificates, which a spread of `init` must not replace.
  const enumerable = !fetch || !/^https/i.test(url);
  const own = Object.defineProperty({ ...init }, "client", { value, enumerable, writable: true });
  return callFetch(fetch, url, own).finally(() => value.close());
};

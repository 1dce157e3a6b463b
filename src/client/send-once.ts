// Sends a write at most once. If a connection breaks, the `fetch` of Bun and of Deno silently sends its request again,
// though it may have been applied. Neither has an option against that, but each never repeats one kind of body.
// Where that body is not possible, the write gets a new connection. Only Deno before 2.9.6 repeats it there.
import { callFetch, isRuntimeFetch, isStream, OLD_BUN, reason } from "./call-fetch.ts";
import { firstSetTimeout } from "./clock.ts";
import { avoidingIdle } from "./idle-connections.ts";
import { isBytes } from "./json.ts";

const runtime = globalThis as {
  Bun?: { version: string; semver: { order(a: string, b: string): number } };
  Deno?: { version: { deno: string }; createHttpClient?(options: object): { close(): void } };
  navigator?: { userAgent?: string };
};

/**
 * How Deno says that an HTTP/2 server has not begun a request (RFC 9113, 8.7): by a GOAWAY that leaves it out, as nginx
 * does after every 1,000, or by REFUSED_STREAM. Any other "stream error" proves nothing, even with the code NO_ERROR.
 */
const NOT_BEGUN = /connection error received: not a result of an error|stream error received: refused stream/;
const NOT_BEGUN_MAX = 3;
/** Matches the versions before 2.9.6. */
const OLD_DENO = /^(1\.|2\.([0-8]\.|9\.[0-5]\b))/;
/** The limit of `fetch`. */
const REDIRECTS_MAX = 20;
/** A transaction that only gets a key and then deletes it. */
const TAKE = /^\[{"KV":{"Verb":"get","Key":(".*")}},{"KV":{"Verb":"delete","Key":\1}}]$/;
const KEY_ROUTE = /\/v1\/(once\/)?kv\//;
/** The other routes that programs write to all the time, and on which every agent ignores the body. */
const BODILESS_ROUTES =
  /\/v1\/(once\/)?(session|agent\/(check|service))\/(renew|destroy|pass|warn|fail|deregister|maintenance)\//;
/** Stands in for an empty body there, which would be chunked. Many proxies fail on that. */
const FILLER = "{}";
/** The flags of locks and semaphores. */
const LOCK_FLAGS = /[?&]flags=(3304740253564472344|16210313421097356768)(&|$)/;
/** Proxies and firewalls refuse chunks, or a DELETE with a body, with 411 or these. None has passed the request on. */
const PROXY_REFUSALS = [400, 403, 406, 501];
/** Servers keep an idle connection for at least this long. */
const IDLE_MS = 1000;

/** The errors of a GET to which a write was redirected. That write has happened, whatever they say. */
export const afterWrite: WeakSet<object> = /* @__PURE__ */ new WeakSet();

let wroteAt = 0;

/** One request, with what decides how it may be sent. */
interface Write {
  fetch: Parameters<typeof callFetch>[0];
  url: string;
  init: RequestInit;
  /** False for an app's own service, of which nothing is known. */
  isToAgent: boolean;
  redirects: number;
}

/** Like `callFetch`, but a request to an agent, other than a read, fails if its connection breaks. */
export const sendOnce: typeof callFetch = (fetch, url, init) =>
  send({ fetch, url, init, isToAgent: true, redirects: 0 });

/** The same for a request to an app's own service. */
export const sendOnceToService: typeof callFetch = (fetch, url, init) =>
  send({ fetch, url, init, isToAgent: false, redirects: 0 });

/** How to send on a connection that may be reused. */
const pooled = ({ isToAgent }: Write): typeof callFetch => (isToAgent ? avoidingIdle : callFetch);

function send(write: Write): Promise<Response> {
  const { fetch, url, init } = write;
  if (/^(GET|HEAD)$/i.test(init.method ?? "GET") || isEmptyLockWrite(write)) return pooled(write)(fetch, url, init);
  if (runtime.Bun) return onBun(write);
  if (runtime.Deno) return onDeno(write);
  return runtime.navigator?.userAgent?.startsWith("Node.js") ? withGivenBody(write) : callFetch(fetch, url, init);
}

/**
 * Sends the body as it was given. Redirects of an app's service are followed here, because the runtime's error would
 * not tell whether the write failed or only the GET after it.
 */
async function withGivenBody(write: Write, call: typeof callFetch = pooled(write)): Promise<Response> {
  const { fetch, url, init, isToAgent } = write;
  if (isToAgent || init.redirect || isStream(init.body) || !mayChangeBody(write)) return call(fetch, url, init);
  return follow(write, await call(fetch, url, { ...init, redirect: "manual" }));
}

/** False for a mock or a wrapper, which may read the body as it was given. */
const mayChangeBody = ({ fetch = globalThis.fetch, url, init: { body } }: Write): boolean =>
  (isRuntimeFetch(fetch) && !("mock" in fetch)) ||
  (typeof body === "string" && /\/v1\/(once\/)?txn/.test(url) && wasNeverText(body));

/** True for an `increment`, a `cas` with a TTL and a `take`, which no release has given to a `fetch` as text. */
function wasNeverText(transaction: string): boolean {
  const has = (verb: string): boolean => transaction.includes(`"Verb":"${verb}"`);
  return has("increment") || has("cas-expiring") || TAKE.test(transaction);
}

const takesFiller = ({ url, init, isToAgent }: Write): boolean =>
  isToAgent && !init.body && (KEY_ROUTE.test(url) ? init.method === "DELETE" : BODILESS_ROUTES.test(url));

/** A closed connection holds its port for this long. */
const PORT_HELD_MS = 60_000;
const UNCHUNKED_PUTS_MAX = 60;
const emptyPuts = { count: 0, sinceMs: -Infinity };

/** An empty value has no filler. Chunks fail at some proxies, but new connections for many would use up the ports. */
function takesChunks({ url, isToAgent }: Write): boolean {
  if (!isToAgent || !KEY_ROUTE.test(url)) return false;
  const nowMs = performance.now();
  if (nowMs - emptyPuts.sinceMs > PORT_HELD_MS) Object.assign(emptyPuts, { count: 0, sinceMs: nowMs });
  emptyPuts.count += 1;
  return emptyPuts.count > UNCHUNKED_PUTS_MAX;
}

/** A lock repeats these by itself after a lost reply, so they are not worth a new connection. */
const isEmptyLockWrite = ({ url, init, isToAgent }: Write): boolean =>
  isToAgent && !init.body && LOCK_FLAGS.test(url) && /[?&](acquire|release)=/.test(url);

/** A proxy's refusal lacks an agent's header. An agent refuses chunks only for an event, which an old Deno sends. */
function refusesBody({ url, isToAgent }: Write, { status, headers }: Response): boolean {
  if (status === 411) return true;
  if (!isToAgent) return false;
  if (status === 400 && url.includes("/v1/event/fire/")) return true;
  return PROXY_REFUSALS.includes(status) && !headers.has("X-Consul-Default-Acl-Policy");
}

const discard = (response: Response): void => void response.body?.cancel().catch(() => {});

/** Bun repeats no stream, and nothing on a new connection. */
async function onBun(write: Write): Promise<Response> {
  const { fetch, url, init } = write;
  const { version, semver } = runtime.Bun!;
  // Newer versions repeat only the methods that HTTP calls idempotent.
  if (/^(POST|PATCH)$/i.test(init.method!) && semver.order(version, "1.3.14") >= 0) return withGivenBody(write);
  const isFilled = takesFiller(write);
  const given = isFilled ? FILLER : (init.body ?? "");
  if (
    // These versions repeat the head of a stream, and then hang.
    OLD_BUN.test(version) ||
    init.redirect ||
    !mayChangeBody(write) ||
    !(typeof given === "string" || isBytes(given))
  )
    return withGivenBody(write, onNewBunConnection);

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
  // With a length of 0, the reply often comes before the stream's end.
  const isChunked = !bytes.length && takesChunks(write);
  if (!isChunked) headers.set("content-length", `${bytes.length}`);
  const response = await pooled(write)(fetch, url, { ...init, headers, body, redirect: "manual" });
  if ((isFilled || isChunked) && refusesBody(write, response)) {
    discard(response);
    return onNewBunConnection(fetch, url, init);
  }
  // `fetch` cannot redirect a stream.
  return follow(isFilled ? write : { ...write, init: { ...init, body: bytes } }, response);
}

const onNewBunConnection: typeof callFetch = (fetch, url, init) => callFetch(fetch, url, { ...init, keepalive: false });

/** Deno repeats no Blob, but sends its length. */
async function onDeno(write: Write): Promise<Response> {
  const { fetch, url, init } = write;
  const isFilled = takesFiller(write);
  const given = isFilled ? FILLER : init.body;
  const isText = typeof given === "string";
  if (isStream(given)) return pooled(write)(fetch, url, init);
  if (!mayChangeBody(write)) return onNewDenoConnection(fetch, url, init);
  const isForm = given instanceof FormData || given instanceof URLSearchParams;
  const type = isText ? "text/plain;charset=utf-8" : (given as Blob | undefined)?.type;
  const body = isForm ? await new Response(given).blob() : new Blob([(given ?? "") as BlobPart], { type });
  // An empty Blob is chunked, which some servers and routes refuse. But a new connection uses up a port.
  if (!body.size && !takesChunks(write) && !OLD_DENO.test(runtime.Deno!.version.deno))
    return withGivenBody(write, onNewDenoConnection);
  // Only the event loop notices that an idle connection was closed, and the program may have blocked it.
  if (performance.now() - wroteAt > IDLE_MS) await new Promise((resolve) => firstSetTimeout(resolve));
  wroteAt = performance.now();
  // If Deno followed a redirect, "not begun" might speak of the GET after a write that has happened.
  const follows = (init.redirect ?? "follow") === "follow";
  const response = await untilBegun(write, { ...init, body, ...(follows && { redirect: "manual" }) });
  if ((isFilled || !body.size) && refusesBody(write, response)) {
    discard(response);
    return withGivenBody(write, onNewDenoConnection);
  }
  return follows ? follow(write, response) : response;
}

const untilBegun = async (write: Write, init: RequestInit): Promise<Response> => {
  for (let left = NOT_BEGUN_MAX; ; left--) {
    try {
      return await pooled(write)(write.fetch, write.url, init);
    } catch (error) {
      if (!left || !NOT_BEGUN.test(reason(error))) throw error;
    }
  }
};

const onNewDenoConnection: typeof callFetch = (fetch, url, init) => {
  // With a pool, a redirect would reuse the connection.
  const value = "client" in init ? undefined : runtime.Deno!.createHttpClient?.({ poolMaxIdlePerHost: 0 });
  if (!value) return callFetch(fetch, url, init);
  // A program's own `fetch` may have a client with its certificates, which a spread of `init` must not replace.
  const enumerable = !fetch || !/^https/i.test(url);
  const own = Object.defineProperty({ ...init }, "client", { value, enumerable, writable: true });
  return callFetch(fetch, url, own).finally(() => value.close());
};

/** Takes the next step if the response is a redirect: https://fetch.spec.whatwg.org/#http-redirect-fetch */
async function follow(write: Write, response: Response): Promise<Response> {
  const { url, init, redirects } = write;
  const { status } = response;
  const location = /30[12378]/.test(`${status}`) && response.headers.get("location");
  if (!location) return response;
  discard(response);
  const { href, origin } = new URL(location, url);
  // The runtimes' `fetch` also takes files and buckets.
  if (!/^https?:/.test(href)) return response;
  if (redirects === REDIRECTS_MAX) throw new TypeError("too many redirects");
  const headers = new Headers(init.headers);
  if (origin !== new URL(url).origin)
    for (const name of ["authorization", "proxy-authorization", "cookie", "host"]) headers.delete(name);
  const becomesGet = status === 303 || (status < 303 && /^POST$/i.test(init.method!));
  if (becomesGet)
    for (const name of ["type", "length", "encoding", "language", "location"]) headers.delete(`content-${name}`);
  const next = { ...init, headers, ...(becomesGet && { method: "GET", body: null }) };
  const last = await send({ ...write, url: href, init: next, redirects: redirects + 1 }).catch((error: unknown) => {
    if (becomesGet) afterWrite.add(Object(error));
    throw error;
  });
  return Object.defineProperty(last, "redirected", { value: true });
}

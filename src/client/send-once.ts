// Sends a write at most once. If a connection breaks, the `fetch` of Bun and of Deno silently sends its request again,
// though it may have been applied. Neither has an option against that, but each never repeats one kind of body.
// Where that body is not possible, the write gets a new connection.
import { callFetch, isRuntimeFetch, isStream, reason } from "./call-fetch.ts";
import { firstSetTimeout } from "./clock.ts";
import { avoidingIdle, isNode } from "./idle-connections.ts";
import { isBytes } from "./json.ts";
import { discard, following } from "./redirects.ts";
import { denoOptions } from "./unproxied.ts";

const runtime = globalThis as {
  Bun?: object;
  Deno?: { createHttpClient?(options: object): { close(): void } };
};

/**
 * How Deno says that an HTTP/2 server has not begun a request (RFC 9113, 8.7): by a GOAWAY that leaves it out, as nginx
 * does after every 1,000, or by REFUSED_STREAM. Any other "stream error" proves nothing, even with the code NO_ERROR.
 */
const NOT_BEGUN = /connection error received: not a result of an error|stream error received: refused stream/;
const NOT_BEGUN_MAX = 3;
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

let wroteAt = 0;

/** One request, with what decides how it may be sent. */
interface Write {
  fetch: Parameters<typeof callFetch>[0];
  url: string;
  init: RequestInit;
  /** False for an app's own service, of which nothing is known. */
  isToAgent: boolean;
  /** False if the caller has said what `fetch` does with redirects. Otherwise `init` says "manual". */
  isFollowed: boolean;
  isRenewal?: boolean;
}

/** Like `callFetch`, but a request to an agent, other than a read, fails if its connection breaks. */
export const sendOnce: typeof callFetch = (fetch, url, init) =>
  send({ fetch, url, init, isToAgent: true, isFollowed: true });

/**
 * Like `sendOnce`, for the requests that keep or end a session or a registration. They use connections that stay open
 * between two of them.
 */
export const sendRenewal: typeof callFetch = (fetch, url, init) =>
  send({ fetch, url, init, isToAgent: true, isFollowed: true, isRenewal: true });

/**
 * The same for a request to an app's own service. Its redirects are followed here, because the runtime's error would
 * not tell whether the write failed or only the GET after it.
 */
export const sendOnceToService: typeof callFetch = (fetch, url, init) => {
  const write = { fetch, url, init, isToAgent: false, isFollowed: false };
  if (
    isRead(init) ||
    !(runtime.Bun || runtime.Deno || isNode()) ||
    (init.redirect ?? "follow") !== "follow" ||
    isStream(init.body) ||
    !mayChangeBody(write)
  )
    return send(write);
  const step = (at: string, own: RequestInit): Promise<Response> =>
    send({ ...write, url: at, init: own, isFollowed: true });
  return following(step, url, { ...init, redirect: "manual" });
};

const isRead = ({ method = "GET" }: RequestInit): boolean => /^(GET|HEAD)$/i.test(method);

/** How to send on a connection that may be reused. */
const pooled = ({ isToAgent, isRenewal }: Write): typeof callFetch =>
  isToAgent ? (fetch, url, init) => avoidingIdle(fetch, url, init, isRenewal) : callFetch;

function send(write: Write): Promise<Response> {
  const { fetch, url, init } = write;
  if (isRead(init) || isEmptyLockWrite(write)) return pooled(write)(fetch, url, init);
  if (runtime.Bun) return onBun(write);
  return runtime.Deno ? onDeno(write) : pooled(write)(fetch, url, init);
}

/** False for a mock or a wrapper, which may read the body as it was given. */
const mayChangeBody = ({ fetch = globalThis.fetch, url, init: { body } }: Write): boolean =>
  (isRuntimeFetch(fetch) && !("mock" in fetch)) ||
  (typeof body === "string" && /\/v1\/(once\/)?txn/.test(url) && wasNeverText(body));

/**
 * True for an `increment`, a `cas` with a TTL and a `take`. No release has given their bodies to a `fetch` as text, so
 * no mock or wrapper can rely on that.
 */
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

/**
 * Whether to send an empty value in chunks. The filler cannot stand in, since it would be stored. Chunks fail at some
 * proxies, so the first such writes of a minute get new connections. For many, that would use up the ports.
 */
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

/** A proxy's refusal lacks an agent's header. */
function refusesBody({ isToAgent }: Write, { status, headers }: Response): boolean {
  if (status === 411) return true;
  if (!isToAgent) return false;
  return PROXY_REFUSALS.includes(status) && !headers.has("X-Consul-Default-Acl-Policy");
}

/** Bun repeats no stream, and nothing on a new connection. */
async function onBun(write: Write): Promise<Response> {
  const { fetch, url, init } = write;
  // It repeats only the methods that HTTP calls idempotent.
  if (/^(POST|PATCH)$/i.test(init.method!)) return pooled(write)(fetch, url, init);
  const isFilled = takesFiller(write);
  const given = isFilled ? FILLER : (init.body ?? "");
  if (
    // `fetch` cannot redirect a stream.
    !write.isFollowed ||
    !mayChangeBody(write) ||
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
  // With a length of 0, the reply often comes before the stream's end.
  const isChunked = !bytes.length && takesChunks(write);
  if (!isChunked) headers.set("content-length", `${bytes.length}`);
  const response = await pooled(write)(fetch, url, { ...init, headers, body });
  if ((isFilled || isChunked) && refusesBody(write, response)) {
    discard(response);
    return onNewBunConnection(fetch, url, init);
  }
  return response;
}

const onNewBunConnection: typeof callFetch = (fetch, url, init) => callFetch(fetch, url, { ...init, keepalive: false });

/** Deno repeats no Blob, but sends its length. */
async function onDeno(write: Write): Promise<Response> {
  const { fetch, url, init } = write;
  const isFilled = takesFiller(write);
  const given = isFilled ? FILLER : init.body;
  const isText = typeof given === "string";
  if (isStream(given)) return pooled(write)(fetch, url, init);
  if (!mayChangeBody(write)) return onNewDenoConnection(write);
  const isForm = given instanceof FormData || given instanceof URLSearchParams;
  const type = isText ? "text/plain;charset=utf-8" : (given as Blob | undefined)?.type;
  const body = isForm ? await new Response(given).blob() : new Blob([(given ?? "") as BlobPart], { type });
  // An empty Blob is chunked, which some servers and routes refuse. But a new connection uses up a port.
  if (!body.size && !takesChunks(write)) return onNewDenoConnection(write);
  // Only the event loop notices that an idle connection was closed, and the program may have blocked it.
  if (performance.now() - wroteAt > IDLE_MS) await new Promise((resolve) => firstSetTimeout(resolve));
  wroteAt = performance.now();
  const response = await untilBegun(write, { ...init, body });
  if ((isFilled || !body.size) && refusesBody(write, response)) {
    discard(response);
    return onNewDenoConnection(write);
  }
  return response;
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

function onNewDenoConnection({ fetch, url, init, isToAgent }: Write): Promise<Response> {
  // With a pool, a redirect would reuse the connection.
  const options = { poolMaxIdlePerHost: 0, ...(isToAgent && denoOptions(url)) };
  const value = !isToAgent && "client" in init ? undefined : runtime.Deno!.createHttpClient?.(options);
  if (!value) return callFetch(fetch, url, init);
  // A program's own `fetch` may have a client with its certificates, which a spread of `init` must not replace.
  const enumerable = !fetch || !/^https/i.test(url);
  const own = Object.defineProperty({ ...init }, "client", { value, enumerable, writable: true });
  return callFetch(fetch, url, own).finally(() => value.close());
}

// The `fetch` for gateways, witnesses and storages. The runtimes' own ones differ in whom they trust, and Node's
// ignores proxies. So HTTPS requests use `node:https`.
import { Agent, type IncomingMessage } from "node:http";
import { isIP } from "node:net";
import { arrivingBody, readBody } from "../peers/call-body.ts";
import { type EnvironmentVariables, isDirect, NO_RUNTIME_PROXY, proxyFor } from "../checks/proxy-environment.ts";
import { httpCall } from "../http/client.ts";
import { proxiedPool } from "./outside-connections.ts";
import { FETCH_LACKS_SOCKS_AND_ALL_PROXY } from "../workarounds.ts";

type Fetch = (request: Request) => Promise<Response>;
type UrlFetch = (url: URL, init: RequestInit) => Promise<Response>;

/** Shorter than the idle timeout of common servers, so that a call does not meet a closing connection. */
const IDLE_MS = 4000;
const REDIRECTS_MAX = 20;

let shared: Fetch | undefined;
/** Keeps a request for as long as its reply, because the garbage collector would disconnect its signal. */
const requests = new WeakMap<object, Request>();

/** True if this URL needs `httpsFetch`. A runtime's `fetch` does its own lookups, and has its own rules for proxies. */
export function needsOwnFetch(url: URL, environment: EnvironmentVariables): boolean {
  if (url.protocol !== "http:") return url.protocol === "https:";
  if (needsRuntimeProxy(environment)) return isDirect(url, environment);
  return httpProxyIn(environment) !== "" || isIP(url.hostname.replace(/[[\]]/g, "")) === 0;
}

/** True if plain HTTP must use a proxy that only the runtime's `fetch` knows how to use. */
export function needsRuntimeProxy(environment: EnvironmentVariables): boolean {
  const proxy = httpProxyIn(environment);
  const isForAll = proxy === "" && Boolean(environment["ALL_PROXY"] || environment["all_proxy"]);
  return !FETCH_LACKS_SOCKS_AND_ALL_PROXY && (isForAll || /^socks/i.test(proxy));
}

const httpProxyIn = (environment: EnvironmentVariables): string =>
  environment["HTTP_PROXY"] || environment["http_proxy"] || "";

/** A `fetch` that trusts the machine's CAs and uses the environment's proxy. */
export async function verifiedFetch(request: Request): Promise<Response> {
  if (!needsOwnFetch(new URL(request.url), process.env)) return fetch(request);
  shared ??= httpsFetch(undefined, process.env, (reply) => arrivingBody(reply, IDLE_MS));
  const response = await shared(request);
  if (response.body !== null) requests.set(response.body, request);
  return response;
}

/** Like `verifiedFetch`, but follows redirects. Headers are not sent to another origin. */
export function verifiedFetchWithRedirects(url: URL, init: RequestInit): Promise<Response> {
  return withRedirects((at, each) => verifiedFetch(new Request(at, each)))(url, init);
}

/** Makes a `fetch` follow redirects that it would not follow by itself. */
export function withRedirects(once: UrlFetch): UrlFetch {
  return async (url, init) => {
    for (let at = url, left = REDIRECTS_MAX; ; left--) {
      const headers = at.origin === url.origin ? init.headers : {};
      const response = await once(at, { ...init, headers, redirect: "manual" });
      const location = response.headers.get("location");
      const isRedirect = [301, 302, 307, 308].includes(response.status) || (response.status === 303 && !init.body);
      if (left === 0 || location === null || !isRedirect) return response;
      await response.body?.cancel();
      at = new URL(location, at);
    }
  };
}

/**
 * A `fetch` on our own connections. It buffers the request's body and follows no redirects.
 * @param authorities the default is the machine's.
 * @param read gives the body of a reply. The default buffers it, and limits its size.
 */
export function httpsFetch(
  authorities: string[] | undefined,
  environment: EnvironmentVariables,
  read: (reply: IncomingMessage) => Promise<Uint8Array | ReadableStream<Uint8Array>> = readBody,
): Fetch {
  const agent = proxiedPool({ ca: authorities }, { keepAlive: true, timeout: IDLE_MS }, environment);
  const plain = new Agent({ ...NO_RUNTIME_PROXY, keepAlive: true, timeout: IDLE_MS });
  return async (request) => {
    const url = new URL(request.url);
    const body = new Uint8Array(await request.arrayBuffer());
    const { method, signal } = request;
    const proxy = url.protocol === "https:" ? null : proxyFor(url, environment);
    const reply = await httpCall({
      url,
      method,
      // Some firewalls refuse a request without a user agent.
      headers: { "user-agent": "Proconsul", ...Object.fromEntries(request.headers) },
      body,
      signal,
      ...(url.protocol === "https:" ? { agent } : { proxy, agent: proxy?.protocol === "https:" ? false : plain }),
    });
    const content = (await read(reply)) as Uint8Array<ArrayBuffer> | ReadableStream;
    // Using `request` here also keeps it from being garbage-collected, which would disconnect its signal.
    request.signal.throwIfAborted();
    const headers = Object.entries(reply.headers).map(([name, value]): [string, string] => [name, String(value)]);
    const isEmpty = content instanceof Uint8Array && content.length === 0;
    return new Response(isEmpty ? null : content, { status: reply.statusCode as number, headers });
  };
}

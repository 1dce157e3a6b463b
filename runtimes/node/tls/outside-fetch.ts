// The `fetch` for gateways, witnesses and storages. The runtimes' own ones differ in whom they trust, Node's ignores
// proxies, and Deno's has the flaw that `deno-chain.ts` describes. So HTTPS requests use `node:https`.
import { readBody } from "../peer-call-body.ts";
import { type Environment, proxyFor } from "../checks/proxy-environment.ts";
import { httpCall } from "../http-client.ts";
import { proxiedPool } from "./outside-connections.ts";
import { IS_NODE } from "./deno-chain.ts";

type Fetch = (request: Request) => Promise<Response>;
type UrlFetch = (url: URL, init: RequestInit) => Promise<Response>;

/** Shorter than the idle timeout of common servers, so that a call does not meet a closing connection. */
const IDLE_MS = 4000;
const REDIRECTS_MAX = 20;

let shared: Fetch | undefined;

/** True if this URL needs `httpsFetch`. Bun's and Deno's own `fetch` use the environment's proxy. */
export const needsOwnFetch = (url: URL, environment: Environment): boolean =>
  url.protocol === "https:" || (IS_NODE && proxyFor(url, environment) !== null);

/** A `fetch` that trusts the machine's authorities and uses the environment's proxy. */
export async function verifiedFetch(request: Request): Promise<Response> {
  if (!needsOwnFetch(new URL(request.url), process.env)) return fetch(request);
  return (shared ??= httpsFetch(undefined, process.env))(request);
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
 * A `fetch` for `https:`, or for a URL that has a proxy. It buffers both bodies and follows no redirects.
 * @param authorities the default is the machine's.
 * @param read the default limits the size of a reply.
 */
export function httpsFetch(
  authorities: string[] | undefined,
  environment: Environment,
  read: typeof readBody = readBody,
): Fetch {
  const agent = proxiedPool({ ca: authorities }, { keepAlive: true, timeout: IDLE_MS }, environment);
  return async (request) => {
    const url = new URL(request.url);
    const body = new Uint8Array(await request.arrayBuffer());
    const { method, signal } = request;
    const reply = await httpCall({
      url,
      method,
      // Some firewalls refuse a request without a user agent.
      headers: { "user-agent": "Proconsul", ...Object.fromEntries(request.headers) },
      body,
      signal,
      ...(url.protocol === "https:" ? { agent } : { proxy: proxyFor(url, environment) }),
    });
    const bytes = (await read(reply)) as Uint8Array<ArrayBuffer>;
    // Using `request` here also keeps it from being garbage-collected, which would disconnect its signal.
    request.signal.throwIfAborted();
    const headers = Object.entries(reply.headers).map(([name, value]): [string, string] => [name, String(value)]);
    return new Response(bytes.length === 0 ? null : bytes, { status: reply.statusCode as number, headers });
  };
}

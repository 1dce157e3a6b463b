// The `fetch` for calls to gateways and witnesses. Deno's own has the flaw that `deno-chain.ts` describes, and does not
// reveal the certificate. HTTPS requests on Deno therefore use `node:https`.
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { Agent, request as httpsRequest } from "node:https";
import nodeTls, { createSecureContext } from "node:tls";
import { checkTlsOptions } from "../checks/check-tls.ts";
import { requestByProxy, requestByTunnel } from "../checks/http-proxy.ts";
import { type Environment, proxyFor } from "../checks/proxy-environment.ts";
import { readBody } from "../call-body.ts";
import { IS_DENO, withChainCheck } from "./deno-chain.ts";

type Fetch = (request: Request) => Promise<Response>;
type UrlFetch = (url: URL, init: RequestInit) => Promise<Response>;

/** Shorter than the idle timeout of common servers, so that a call does not meet a closing connection. */
const IDLE_MS = 4000;
const REDIRECTS_MAX = 20;

let onDeno: Fetch | undefined;

/** Uses the runtime's `fetch`, except for HTTPS on Deno, which uses `httpsFetch` with the default authorities. */
export function verifiedFetch(request: Request): Promise<Response> {
  if (!IS_DENO || !request.url.startsWith("https:")) return fetch(request);
  return (onDeno ??= httpsFetch(denoAuthorities(), process.env))(request);
}

/** Like `verifiedFetch`, but follows redirects on Deno too. Headers are not sent to another origin. */
export async function verifiedFetchWithRedirects(url: URL, init: RequestInit): Promise<Response> {
  if (!IS_DENO) return fetch(url, init);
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

/** Deno's `fetch` also trusts the file in `DENO_CERT`, which `node:tls` ignores. */
export function denoAuthorities(): string[] {
  const file = process.env["DENO_CERT"];
  return [...nodeTls.getCACertificates(), ...(file ? [readFileSync(file, "utf8")] : [])];
}

/**
 * A `fetch` that trusts these authorities, for `https:` or for a URL that has a proxy. It buffers both bodies and
 * follows no redirects.
 * @param read the default limits the size of a reply.
 */
export function httpsFetch(authorities: string[], environment: Environment, read: typeof readBody = readBody): Fetch {
  const { ca, ...check } = withChainCheck({ ca: authorities });
  const trust = { ...check, secureContext: createSecureContext({ ca }) };
  const agent = new Agent({ keepAlive: true, timeout: IDLE_MS });
  return async (request) => {
    const url = new URL(request.url);
    const body = new Uint8Array(await request.arrayBuffer());
    const { method, signal } = request;
    const options = {
      method,
      signal,
      headers: { ...Object.fromEntries(request.headers), "content-length": body.length },
    };
    const tls = { ...trust, ...checkTlsOptions({ tlsServerName: "", tlsSkipVerify: false }, url.hostname) };
    const proxy = proxyFor(url, environment);
    const sent =
      proxy === null
        ? httpsRequest(url, { ...options, ...tls, agent })
        : url.protocol === "http:"
          ? requestByProxy(proxy, url, options)
          : await requestByTunnel(proxy, url, tls, options);
    const reply = await new Promise<IncomingMessage>((resolve, reject) => {
      // On a reused connection, Deno aborts the request without emitting an error.
      signal.addEventListener("abort", () => reject(signal.reason as Error), { once: true });
      sent.once("response", resolve).on("error", reject).end(body);
    });
    const bytes = (await read(reply)) as Uint8Array<ArrayBuffer>;
    // Using `request` here also keeps it from being garbage-collected, which would disconnect its signal.
    request.signal.throwIfAborted();
    const headers = Object.entries(reply.headers).map(([name, value]): [string, string] => [name, String(value)]);
    return new Response(bytes.length === 0 ? null : bytes, { status: reply.statusCode as number, headers });
  };
}

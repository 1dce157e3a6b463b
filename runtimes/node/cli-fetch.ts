// The CLI's `fetch`, built on `node:http` and `node:https`. It supports Unix sockets, custom certificates and any port,
// and has no timeouts.
import { request as httpRequest } from "node:http";
import { request as httpsRequest } from "node:https";
import { Readable } from "node:stream";
import type { Fetch, TransportOptions } from "../../src/cli/io.ts";
import { tlsOptions } from "./cli-tls.ts";

/** The same limit as in the built-in `fetch`. */
const REDIRECTS_MAX = 20;
const REDIRECTS = new Set([301, 302, 307, 308]);

/**
 * Returns a `fetch` that uses these options. Same-origin redirects are followed with the original method and body.
 * Cross-origin redirects are returned to the caller, because the request may contain a token.
 */
export function cliFetch(options: TransportOptions): Fetch {
  const send = sender(options);
  return async (address, init = {}) => {
    let url = address;
    for (let left = REDIRECTS_MAX; ; left--) {
      const response = await send(url, init);
      const location = response.headers.get("location");
      if (location === null || !REDIRECTS.has(response.status) || !URL.canParse(location, url)) return response;
      const next = new URL(location, url);
      // A stream can be sent only once.
      if (left === 0 || next.origin !== new URL(url).origin || init.body instanceof ReadableStream) return response;
      await response.body?.cancel();
      url = next.href;
    }
  };
}

function sender(options: TransportOptions): Fetch {
  const tls = tlsOptions(options);
  return (address, init = {}) =>
    new Promise((resolve, reject) => {
      const url = new URL(address);
      const request = (url.protocol === "https:" ? httpsRequest : httpRequest)(
        url,
        {
          method: init.method ?? "GET",
          headers: Object.fromEntries(new Headers(init.headers).entries()),
          ...(options.unixSocket === undefined ? {} : { socketPath: options.unixSocket }),
          ...(url.protocol === "https:" ? tls : {}),
          ...(init.signal ? { signal: init.signal } : {}),
        },
        (message) => {
          const headers: [string, string][] = [];
          for (let i = 0; i < message.rawHeaders.length; i += 2)
            headers.push([message.rawHeaders[i] as string, message.rawHeaders[i + 1] as string]);
          const status = message.statusCode as number;
          const empty = status === 204 || status === 304;
          resolve(
            new Response(empty ? null : (Readable.toWeb(message) as unknown as ReadableStream), { status, headers }),
          );
        },
      );
      request.once("error", (error) => reject(Object.assign(error, { unixSocket: options.unixSocket })));
      const { body, signal } = init;
      // For a DELETE with a body, node:http sets neither Content-Length nor chunked encoding.
      if (typeof body === "string") request.setHeader("Content-Length", Buffer.byteLength(body));
      else if (body instanceof Uint8Array) request.setHeader("Content-Length", body.length);
      // On a reused connection, Deno aborts the request without emitting an error.
      signal?.addEventListener("abort", () => reject(signal.reason as Error), { once: true });
      if (body instanceof ReadableStream) Readable.fromWeb(body as never).pipe(request);
      else request.end(body ?? undefined);
    });
}

// Sends one HTTP request with `node:http`, on Node, Bun and Deno. Unlike `fetch`, it allows Unix sockets, any port, any
// Host header, TLS options and a path as written. It follows no redirect.
import { Agent, type ClientRequest, type IncomingMessage, request as httpRequest } from "node:http";
import { request as httpsRequest, type RequestOptions } from "node:https";
import type { ConnectionOptions } from "node:tls";
import { concat } from "../../../src/util/bytes.ts";
import { requestByProxy, requestByTunnel } from "../checks/http-proxy.ts";
import { trustedPool } from "../tls/outside-connections.ts";
import { keepAlive } from "../sockets/keep-alive.ts";
import { lookup } from "../lookup/look-up.ts";
import { NO_RUNTIME_PROXY } from "../checks/proxy-environment.ts";
import { writeInSlices } from "./upload.ts";

/** A request. Without `url`, it is plain HTTP to `socketPath`, or to `host` and `port`. */
export interface HttpCall extends RequestOptions {
  url?: URL;
  body?: string | Uint8Array | undefined;
  /** Called with the size of each piece of the body that the system has taken. */
  taken?: ((bytes: number) => void) | undefined;
  /** Opens a connection of its own for an `https:` URL. Otherwise `agent` must verify the server and use any proxy. */
  tls?: ConnectionOptions;
  proxy?: URL | null;
}

/** Resolves when the reply's headers have arrived. */
export async function httpCall({ body, taken, ...call }: HttpCall): Promise<IncomingMessage> {
  const { signal } = call;
  signal?.throwIfAborted();
  // For a DELETE with a body, node:http sets neither Content-Length nor chunked encoding.
  if (body !== undefined) call.headers = { ...call.headers, "Content-Length": String(Buffer.byteLength(body)) };
  let aborted = (): void => {};
  return new Promise<IncomingMessage>((resolve, reject) => {
    const send = (sent: ClientRequest): void => {
      // There may be several errors, some after the headers. The body's reader hears if the reply is cut short.
      sent.on("error", reject).once("response", (reply) => resolve(reply.on("error", () => {})));
      if (call.socketPath === undefined) sent.once("socket", keepAlive);
      if (taken !== undefined && body instanceof Uint8Array) writeInSlices(sent, body, taken);
      else sent.end(body);
    };
    // On a reused connection, Deno aborts the request without emitting an error.
    aborted = () => reject(signal?.reason);
    signal?.addEventListener("abort", aborted);
    const opened = open({ lookup, ...call });
    if (opened instanceof Promise) opened.then(send).catch(reject);
    else send(opened);
  }).finally(() => signal?.removeEventListener("abort", aborted));
}

function open({ url, tls, proxy, ...options }: HttpCall): ClientRequest | Promise<ClientRequest> {
  const direct = (): RequestOptions => ({ ...options, agent: options.agent || new Agent(NO_RUNTIME_PROXY) });
  if (url === undefined) return httpRequest(direct());
  if (url.protocol !== "https:") return proxy ? requestByProxy(proxy, url, options) : httpRequest(url, direct());
  if (tls === undefined) return httpsRequest(url, options);
  if (proxy) return requestByTunnel(proxy, url, tls, options);
  return httpsRequest(url, { ...options, ...tls, agent: trustedPool(tls, {}, options.signal) });
}

/** Reads a whole reply. @throws Error if it is cut short or too large. */
export async function readReply(
  reply: IncomingMessage,
  bytesMax: number = Infinity,
  arrived?: (bytes: number) => void,
): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of reply as AsyncIterable<Uint8Array>) {
    if ((bytes += chunk.length) > bytesMax) throw new Error("the reply is too large");
    chunks.push(chunk);
    arrived?.(chunk.length);
  }
  return concat(chunks);
}

// Proxied requests on Node, Bun and Deno. Plain requests go to the proxy (RFC 9112, 3.2.2), and TLS requests go through
// a CONNECT tunnel (RFC 9110, 9.3.6).
import { Agent, type ClientRequest, request as httpRequest, type RequestOptions } from "node:http";
import { Agent as HttpsAgent, request as httpsRequest } from "node:https";
import type { Socket } from "node:net";
import { connect as connectTls, type ConnectionOptions, type TLSSocket } from "node:tls";
import { basicAuthorization } from "../../../src/util/url-escapes.ts";
import { openTrusted, withTrust } from "../tls/trust.ts";
import { checkTlsOptions } from "./check-tls.ts";
import { keepAlive } from "../sockets/keep-alive.ts";
import { lookup } from "../lookup/look-up.ts";
import { NO_RUNTIME_PROXY } from "./proxy-environment.ts";

/** Creates a request for the proxy to forward. The caller must call `end` on it. */
export function requestByProxy(proxy: URL, url: URL, options: RequestOptions): ClientRequest {
  const { protocol, host, pathname, search } = url;
  return toProxy(proxy, { ...options, path: `${protocol}//${host}${pathname}${search}` }, host);
}

/** Creates a TLS request through a tunnel. @throws Error if the proxy refuses the tunnel or the handshake fails. */
export async function requestByTunnel(
  proxy: URL,
  url: URL,
  tls: ConnectionOptions,
  options: RequestOptions,
): Promise<ClientRequest> {
  const socket = await tunnel(proxy, url, tls, options);
  const agent = Object.assign(new Agent(NO_RUNTIME_PROXY), { createConnection: () => socket });
  const { hostname, pathname, search, host } = url;
  const headers = withHost(options, host);
  return httpRequest({ ...options, host: hostname, path: pathname + search, headers, agent });
}

/** Opens a verified TLS connection through a proxy. @throws as `requestByTunnel`. */
export const tunnel = (proxy: URL, url: URL, tls: ConnectionOptions, options: RequestOptions): Promise<TLSSocket> =>
  openTrusted(tls, withoutBrackets(url.hostname), (trusting) => handshakeByProxy(proxy, url, trusting, options));

/** Like `tunnel`, but with `tls` as it is. */
export function handshakeByProxy(
  proxy: URL,
  url: URL,
  tls: ConnectionOptions,
  options: RequestOptions,
): Promise<TLSSocket> {
  const { signal, agent } = options;
  const place = `${url.hostname}:${url.port || "443"}`;
  const asked = { method: "CONNECT", path: place, signal, lookup: options.lookup ?? lookup, agent } as RequestOptions;
  return new Promise((resolve, reject) => {
    const refused = (status: number | undefined, reason: string | undefined): void =>
      reject(new Error(`the proxy ${proxy.host} refused a tunnel to ${place}: ${status} ${reason}`));
    const call = toProxy(proxy, asked, place);
    call.once("response", ({ statusCode, statusMessage }) => {
      call.destroy();
      refused(statusCode, statusMessage);
    });
    call.once("connect", ({ statusCode, statusMessage }, socket: Socket) => {
      // An abandoned socket would otherwise have no error listener.
      socket.on("error", reject);
      if (statusCode !== 200) {
        socket.destroy();
        return refused(statusCode, statusMessage);
      }
      keepAlive(socket);
      signal?.addEventListener("abort", () => socket.destroy(), { once: true });
      // Without `host`, the certificate of an IP address would be compared with the proxy's name or "localhost".
      const secure = connectTls({ ...tls, host: withoutBrackets(url.hostname), socket });
      secure.once("secureConnect", () => resolve(secure));
      secure.on("error", reject);
      secure.once("close", () => reject(new Error("the connection ended during the TLS handshake")));
    });
    call.on("error", reject);
    call.end();
  });
}

function toProxy(proxy: URL, options: RequestOptions, host: string): ClientRequest {
  const { username, password, hostname, port, protocol } = proxy;
  const authorization = basicAuthorization(`${username}:${password}`);
  const headers = { ...withHost(options, host), ...(username === "" ? {} : { "Proxy-Authorization": authorization }) };
  const isSecure = protocol === "https:";
  // The default pool may apply the environment's proxy a second time.
  const agent = options.agent || new (isSecure ? HttpsAgent : Agent)(NO_RUNTIME_PROXY);
  const to = { agent, host: withoutBrackets(hostname), port: port || (isSecure ? 443 : 80) };
  if (!isSecure) return httpRequest({ ...options, ...to, headers });
  // The default server name comes from the Host header, which names the target instead of the proxy.
  const tls: ConnectionOptions = checkTlsOptions({ tlsServerName: "", tlsSkipVerify: false }, hostname);
  return httpsRequest({ ...options, ...withTrust(tls), ...to, headers });
}

const withoutBrackets = (hostname: string): string => hostname.replace(/^\[(.*)\]$/, "$1");

/** Adds the origin server's Host header, unless one is already set. */
function withHost({ headers = {} }: RequestOptions, host: string): Record<string, string | string[]> {
  const given = headers as Record<string, string | string[]>;
  return Object.keys(given).some((name) => name.toLowerCase() === "host") ? given : { Host: host, ...given };
}

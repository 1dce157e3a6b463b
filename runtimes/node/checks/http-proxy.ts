// Requests through a proxy, on Node, Bun and Deno: plain ones are handed to it (RFC 9112, 3.2.2), those by TLS go through a tunnel
// that it opens (RFC 9110, 9.3.6).
import { type ClientRequest, request as httpRequest, type RequestOptions } from "node:http";
import { request as httpsRequest } from "node:https";
import type { Duplex } from "node:stream";
import { connect as connectTls, type ConnectionOptions, type TLSSocket } from "node:tls";

/** Makes a request, which is still to be ended, that the proxy sends on. */
export function requestByProxy(proxy: URL, url: URL, options: RequestOptions): ClientRequest {
  const { protocol, host, pathname, search } = url;
  return toProxy(proxy, { ...options, path: `${protocol}//${host}${pathname}${search}` }, host);
}

/** Makes a request that goes to the server itself, by TLS. @throws Error when the proxy opens no way, or TLS fails. */
export async function requestByTunnel(
  proxy: URL,
  url: URL,
  tls: ConnectionOptions,
  options: RequestOptions,
): Promise<ClientRequest> {
  const socket = await tunnel(proxy, url, tls, options);
  // A socket that is given is used only where no agent is named.
  const { agent: _agent, ...plain } = options;
  const { hostname, pathname, search, host } = url;
  const headers = withHost(options, host);
  return httpRequest({ ...plain, host: hostname, path: pathname + search, headers, createConnection: () => socket });
}

function tunnel(proxy: URL, url: URL, tls: ConnectionOptions, options: RequestOptions): Promise<TLSSocket> {
  const { signal, lookup, agent } = options;
  const place = `${url.hostname}:${url.port || "443"}`;
  const asked = { method: "CONNECT", path: place, signal, lookup, agent } as RequestOptions;
  return new Promise((resolve, reject) => {
    const refused = (status: number | undefined, reason: string | undefined): void =>
      reject(new Error(`the proxy ${proxy.host} opens no way to ${place}: ${status} ${reason}`));
    const call = toProxy(proxy, asked, place);
    call.once("response", ({ statusCode, statusMessage }) => {
      call.destroy();
      refused(statusCode, statusMessage);
    });
    call.once("connect", ({ statusCode, statusMessage }, socket: Duplex) => {
      // Nobody listens for what happens to it once it is given up.
      socket.on("error", reject);
      if (statusCode !== 200) {
        socket.destroy();
        return refused(statusCode, statusMessage);
      }
      signal?.addEventListener("abort", () => socket.destroy(), { once: true });
      const secure = connectTls({ ...tls, socket });
      secure.once("secureConnect", () => resolve(secure));
      secure.once("error", reject);
      secure.once("close", () => reject(new Error("the connection ended before TLS was agreed")));
    });
    call.on("error", reject);
    call.end();
  });
}

function toProxy(proxy: URL, options: RequestOptions, host: string): ClientRequest {
  const { username, password, hostname, port, protocol } = proxy;
  const credentials = `${decodeURIComponent(username)}:${decodeURIComponent(password)}`;
  const authorization = `Basic ${Buffer.from(credentials).toString("base64")}`;
  const headers = { ...withHost(options, host), ...(username === "" ? {} : { "Proxy-Authorization": authorization }) };
  const isSecure = protocol === "https:";
  const to = { host: hostname.replace(/^\[(.*)\]$/, "$1"), port: port || (isSecure ? 443 : 80) };
  return (isSecure ? httpsRequest : httpRequest)({ ...options, ...to, headers });
}

/** The headers, with the Host of who is asked in the end unless they have one. */
function withHost({ headers = {} }: RequestOptions, host: string): Record<string, string | string[]> {
  const given = headers as Record<string, string | string[]>;
  return Object.keys(given).some((name) => name.toLowerCase() === "host") ? given : { Host: host, ...given };
}

// Checks on Bun before 1.4 use its own HTTP clients. With raw TLS sockets, Bun 1.2 stalls or crashes under many checks.
import type { ClientHttp2Session } from "node:http2";
import type { ConnectionOptions, TLSSocket } from "node:tls";
import { unlessAborted } from "../../../src/host/unless-aborted.ts";
import { builtin } from "../builtin.ts";
import { httpCall } from "../http/client.ts";
import { openTrusted } from "../tls/trust.ts";
import type { Incoming, OutgoingRequest } from "./http1-request.ts";
import { originOf } from "./request-target.ts";

/** The runtime sets these, and unpacks the body. */
const AUTOMATIC = /^(?:content-length|accept-encoding)$/i;

/** Like `sendHttp1`, on a connection that the runtime opens. */
export async function sendOnOldBun(request: OutgoingRequest, tls: ConnectionOptions): Promise<Incoming> {
  const { target, method, body, proxy, signal } = request;
  const byName = new Map<string, string>();
  for (const [name, value] of request.headers)
    if (!AUTOMATIC.test(name)) byName.set(name, byName.has(name) ? `${byName.get(name)}, ${value}` : value);
  const url = new URL(originOf(target).origin + target.path);
  // Bun would use a Host header as the server name for TLS.
  if (byName.get("Host") === target.authority) byName.delete("Host");
  const reply = await httpCall({
    url,
    method,
    headers: Object.fromEntries(byName),
    body: body.length === 0 ? undefined : body,
    proxy,
    tls,
    agent: false,
    insecureHTTPParser: true,
    signal,
  });
  const headers = new Map<string, string[]>();
  for (const name of ["location", "retry-after"])
    if (name in reply.headers) headers.set(name, [String(reply.headers[name])]);
  const { statusCode: status = 0, statusMessage: reason = "" } = reply;
  return { status, reason, headers, body: reply, close: () => void reply.destroy() };
}

/** Opens an HTTP/2 session, and resolves when it is connected. */
export function sessionOnOldBun(
  url: URL,
  host: string,
  tls: ConnectionOptions | undefined,
  signal: AbortSignal,
): Promise<ClientHttp2Session> {
  const open = async (options: ConnectionOptions): Promise<ClientHttp2Session> => {
    const { connect } = await builtin("http2");
    const session = connect(url, options);
    try {
      await unlessAborted(new Promise((done, fail) => session.on("error", fail).once("connect", done)), signal);
      return session;
    } catch (error) {
      session.destroy();
      throw error;
    }
  };
  return tls === undefined ? open({}) : openTrusted(tls, host, open, ({ socket }) => socket as TLSSocket);
}

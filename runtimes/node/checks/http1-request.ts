// Sends one HTTP/1.1 request on a connection of its own, directly or through a proxy. `node:http` would refuse replies
// and requests that Go's client takes, and differently on each runtime.
import type { Socket } from "node:net";
import type { ConnectionOptions } from "node:tls";
import { unlessAborted } from "../../../src/host/unless-aborted.ts";
import type { HttpProbeRequest } from "../../../src/platform.ts";
import { quote } from "../../../src/util/quote.ts";
import { dialCheck } from "./check-dial.ts";
import { checkLookup } from "./check-lookup.ts";
import { checkTlsOptions } from "./check-tls.ts";
import { tunnel } from "./http-proxy.ts";
import { type ReplyHead, ReplyReader } from "./reply-reader.ts";
import { basicAuthorization } from "../../../src/util/url-escapes.ts";
import { originOf, type RequestTarget, tidiedTarget } from "./request-target.ts";

const TOKEN = /^[\w!#$%&'*+.^`|~-]+$/;
/** These describe the body as it is sent, so a check cannot set them. */
const FRAMING = /^(?:content-length|transfer-encoding)$/i;

/** A request that is ready to be sent. */
export interface OutgoingRequest {
  target: RequestTarget;
  method: string;
  /** Host comes first. */
  headers: [string, string][];
  body: Buffer;
  proxy: URL | null;
  signal: AbortSignal;
}

/** A reply whose body is unread. `close` ends its connection. */
export interface Incoming extends Omit<ReplyHead, "version"> {
  body: AsyncIterable<Uint8Array>;
  close(): void;
}

/** Completes a request's headers. @throws Error if the method or a header cannot be sent. */
export function outgoing(asked: HttpProbeRequest, target: RequestTarget, proxy: URL | null): OutgoingRequest {
  if (!TOKEN.test(asked.method)) throw new Error(`invalid method ${quote(asked.method)}`);
  const method = asked.method.toUpperCase();
  const body = Buffer.from(asked.body);
  const given = (wanted: string): string => asked.headers.find(([name]) => name.toLowerCase() === wanted)?.[1] ?? "";
  const isReplaced = (name: string): boolean =>
    FRAMING.test(name) || /^host$/i.test(name) || (/^authorization$/i.test(name) && given("authorization") === "");
  const headers = asked.headers.filter(([name]) => !isReplaced(name));
  headers.unshift(["Host", given("host") || target.authority]);
  const fill = (name: string, value: string): void => {
    if (value !== "" && given(name.toLowerCase()) === "") headers.push([name, value]);
  };
  fill("Authorization", target.authorization);
  fill("Connection", "close");
  if (method !== "HEAD" && given("range") === "") fill("Accept-Encoding", "gzip");
  if (body.length > 0 || !/^(?:GET|HEAD|DELETE|OPTIONS|TRACE|CONNECT)$/.test(method))
    headers.push(["Content-Length", String(body.length)]);
  for (const [name, value] of headers)
    if (!TOKEN.test(name) || /[^\t -~\u0080-\uffff]/.test(value)) throw new Error(`invalid header ${quote(name)}`);
  return { target, method, headers, body, proxy, signal: asked.signal };
}

/** Opens the connection for a request. `tls` is used if its URL asks for it. */
export async function connectFor({ target, proxy, signal }: OutgoingRequest, tls: ConnectionOptions): Promise<Socket> {
  signal.throwIfAborted();
  if (proxy === null) return dialCheck(target, target.isSecure ? tls : undefined, signal);
  if (target.isSecure) return tunnel(proxy, originOf(target), tls, { signal, lookup: checkLookup, agent: false });
  const to = tidiedTarget(proxy.href) as RequestTarget;
  return dialCheck(
    to,
    to.isSecure ? checkTlsOptions({ tlsServerName: "", tlsSkipVerify: false }, to.host) : undefined,
    signal,
  );
}

/** Sends the request, and resolves when the reply's head has arrived. An error or an abort closes the connection. */
export async function sendHttp1(socket: Socket, request: OutgoingRequest): Promise<Incoming> {
  const { signal } = request;
  const close = (): void => {
    signal.removeEventListener("abort", close);
    socket.destroy();
  };
  signal.addEventListener("abort", close);
  try {
    signal.throwIfAborted();
    const reader = new ReplyReader(socket);
    socket.write(Buffer.concat([Buffer.from(headOf(request)), request.body]));
    const head = await unlessAborted(reader.head(), signal);
    return { ...head, body: reader.body(head), close };
  } catch (error) {
    close();
    throw error;
  }
}

function headOf({ target, method, headers, proxy }: OutgoingRequest): string {
  const isForwarded = proxy !== null && !target.isSecure;
  const lines = [`${method} ${isForwarded ? `http://${target.authority}` : ""}${target.path} HTTP/1.1`];
  for (const [name, value] of headers) lines.push(`${name}: ${value}`);
  if (isForwarded && proxy.username !== "")
    lines.push(`Proxy-Authorization: ${basicAuthorization(`${proxy.username}:${proxy.password}`)}`);
  return `${lines.join("\r\n")}\r\n\r\n`;
}

// gRPC and H2PING checks using `node:http2`, on Node, Bun and Deno.
import { type ClientHttp2Session, connect } from "node:http2";
import type { ConnectionOptions, TLSSocket } from "node:tls";
import type { Http2Place, Http2Probe } from "../../../src/platform.ts";
import { concat } from "../../../src/util/bytes.ts";
import { surviveGoaway } from "../deno-goaway.ts";
import { openTrusted } from "../tls/trust.ts";
import { checkLookup } from "./check-lookup.ts";
import { type CheckTlsOptions, checkTlsOptions } from "./check-tls.ts";

/** Longer responses are rejected. */
const BODY_BYTES_MAX = 65_536;

/** Creates the HTTP/2 probe for checks. */
export const http2ProbeBy = (tlsOptions: CheckTlsOptions = checkTlsOptions): Http2Probe => ({
  ping: (to) =>
    withSession<void>(to, tlsOptions, (session, resolve, reject) => {
      session.ping((error) => (error === null ? resolve() : reject(error)));
    }),
  post: (to, path, headers, body) =>
    withSession(to, tlsOptions, (session, resolve, reject) => {
      const stream = session.request({ ":method": "POST", ":path": path, ...headers });
      const said: Record<string, string> = {};
      const hear = (each: object): void => {
        for (const [name, value] of Object.entries(each)) said[name] = String(value);
      };
      const chunks: Uint8Array[] = [];
      let length = 0;
      stream.on("response", hear);
      stream.on("trailers", hear);
      stream.on("data", (chunk: Uint8Array) => {
        length += chunk.length;
        if (length > BODY_BYTES_MAX) reject(new Error("the answer is too long"));
        else chunks.push(chunk);
      });
      stream.on("error", reject);
      // No status means that the stream was cut off. The session reports the reason.
      stream.on("end", () => ":status" in said && resolve({ headers: said, body: concat(chunks) }));
      stream.end(body);
    }),
});

/** Runs `use` on a dedicated connection until it settles or the signal aborts. */
async function withSession<T>(
  { address, tls, signal }: Http2Place,
  tlsOptions: CheckTlsOptions,
  use: (session: ClientHttp2Session, resolve: (value: T) => void, reject: (error: Error) => void) => void,
): Promise<T> {
  const url = new URL(`${tls === null ? "http" : "https"}://${address}`);
  const sessions: ClientHttp2Session[] = [];
  const until = <R>(
    session: ClientHttp2Session,
    start: (resolve: (value: R) => void, reject: (error: Error) => void) => void,
  ): Promise<R> =>
    new Promise((resolve, reject) => {
      signal.addEventListener("abort", () => reject(new Error("aborted")), { once: true });
      if (signal.aborted) reject(new Error("aborted"));
      // There may be several errors.
      session.on("error", reject);
      session.on("close", () => reject(new Error("the connection was closed before the answer")));
      start(resolve, reject);
    });
  const open = (options: ConnectionOptions): Promise<ClientHttp2Session> => {
    const session = connect(url, { lookup: checkLookup, ...options });
    surviveGoaway(session);
    sessions.push(session);
    return until(session, (resolve) => session.once("connect", () => resolve(session)));
  };
  try {
    const host = url.hostname.replace(/[[\]]/g, "");
    const session = await (tls === null
      ? open({})
      : openTrusted(tlsOptions(tls, host), host, open, ({ socket }) => socket as TLSSocket));
    return await until<T>(session, (resolve, reject) => use(session, resolve, reject));
  } finally {
    for (const session of sessions) session.destroy();
  }
}

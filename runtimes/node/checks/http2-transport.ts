// gRPC and H2PING checks using `node:http2`, on Node, Bun and Deno.
import type { ClientHttp2Session, ClientSessionOptions } from "node:http2";
import { splitAddress } from "../../../src/check/probe-outcome.ts";
import type { Http2Place, Http2Probe } from "../../../src/platform.ts";
import { concat } from "../../../src/util/bytes.ts";
import { builtin } from "../builtin.ts";
import { surviveGoaway } from "../grpc/deno-goaway.ts";
import { dialCheck } from "./check-dial.ts";
import { type CheckTlsOptions, checkTlsOptions, withGoCompatibility } from "./check-tls.ts";
import { originOf } from "./request-target.ts";
import { portNamed } from "./service-ports.ts";

/** Longer responses are rejected, as by gRPC's clients. */
const BODY_BYTES_MAX = (4 << 20) + 5;

/** The runtimes' defaults are 128 headers and 64 KiB. */
export const HTTP2_LIMITS: ClientSessionOptions = {
  maxHeaderListPairs: 10_000,
  settings: { maxHeaderListSize: 1 << 20 },
};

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
  const place = splitAddress(address, portNamed);
  if (typeof place === "string") throw new Error(place);
  // gRPC reads its target as a URL, so a zone follows "%25" there.
  const host = place.host.replace(/%25(?=.)/, "%");
  const secured = tls === null ? undefined : withGoCompatibility(tlsOptions(tls, host));
  const url = originOf({ isSecure: tls !== null, host, port: place.port });
  const { connect } = await builtin("http2");
  const socket = await dialCheck({ ...place, host }, secured && { ...secured, ALPNProtocols: ["h2"] }, signal);
  const session = connect(url, { ...HTTP2_LIMITS, createConnection: () => socket });
  surviveGoaway(session);
  try {
    return await new Promise<T>((resolve, reject) => {
      signal.addEventListener("abort", () => reject(new Error("aborted")), { once: true });
      if (signal.aborted) reject(new Error("aborted"));
      // There may be several errors.
      session.on("error", reject);
      session.on("close", () => reject(new Error("the connection was closed before the answer")));
      const connected = new Promise((done) => session.once("connect", done));
      connected.then(() => use(session, resolve, reject)).catch(reject);
    });
  } finally {
    session.destroy();
    socket.destroy();
  }
}

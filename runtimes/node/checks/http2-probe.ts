// gRPC and H2PING checks by `node:http2`, which Node, Bun and Deno have.
import { type ClientHttp2Session, connect } from "node:http2";
import type { CheckTls } from "../../../src/check/spec.ts";
import type { Http2Place, Http2Probe } from "../../../src/platform.ts";
import { concat } from "../../../src/util/bytes.ts";
import { checkLookup } from "./check-lookup.ts";
import { checkTlsOptions } from "./check-tls.ts";

/** No answer that is looked at is longer. */
const BODY_BYTES_MAX = 65_536;

/** HTTP/2 as checks want it. */
export const http2Probe: Http2Probe = {
  ping: (to) =>
    withSession<void>(to, (session, resolve, reject) => {
      session.ping((error) => (error === null ? resolve() : reject(error)));
    }),
  post: (to, path, headers, body) =>
    withSession(to, (session, resolve, reject) => {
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
      // Without a status it was cut off: the connection says why.
      stream.on("end", () => ":status" in said && resolve({ headers: said, body: concat(chunks) }));
      stream.end(body);
    }),
};

/** Has `use` work with a connection of its own, until it is settled or the signal aborts. */
async function withSession<T>(
  { address, tls, signal }: Http2Place,
  use: (session: ClientHttp2Session, resolve: (value: T) => void, reject: (error: Error) => void) => void,
): Promise<T> {
  const url = new URL(`${tls === null ? "http" : "https"}://${address}`);
  const session = connect(url, { lookup: checkLookup, ...(tls === null ? {} : tlsOptions(tls, url.hostname)) });
  try {
    return await new Promise<T>((resolve, reject) => {
      signal.addEventListener("abort", () => reject(new Error("aborted")), { once: true });
      // There may be more than one.
      session.on("error", reject);
      session.on("close", () => reject(new Error("the connection was closed before the answer")));
      session.once("connect", () => use(session, resolve, reject));
    });
  } finally {
    session.destroy();
  }
}

/** Deno takes no empty name, and needs none for an address. */
function tlsOptions(tls: CheckTls, hostname: string): Partial<ReturnType<typeof checkTlsOptions>> {
  const { servername, ...rest } = checkTlsOptions(tls, hostname);
  return servername === "" ? rest : { servername, ...rest };
}

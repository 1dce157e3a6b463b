// Sends the request of an HTTP check over HTTP/2 (RFC 9113), for a server that speaks nothing else.
import type { IncomingHttpHeaders } from "node:http2";
import type { Socket } from "node:net";
import { unlessAborted } from "../../../src/host/unless-aborted.ts";
import { builtin } from "../builtin.ts";
import { surviveGoaway } from "../grpc/deno-goaway.ts";
import type { Incoming, OutgoingRequest } from "./http1-request.ts";
import { HTTP2_LIMITS } from "./http2-transport.ts";
import { originOf } from "./request-target.ts";

/** Headers of the connection, which HTTP/2 forbids. */
const HOP = /^(?:host|connection|keep-alive|proxy-connection|upgrade|http2-settings|te)$/;

/** Like `sendHttp1`, on a connection that has agreed on `h2`. */
export async function sendHttp2(socket: Socket, request: OutgoingRequest): Promise<Incoming> {
  const { target, method, body, signal } = request;
  const { connect } = await builtin("http2");
  const session = connect(originOf(target), { ...HTTP2_LIMITS, createConnection: () => socket });
  surviveGoaway(session);
  const close = (): void => {
    signal.removeEventListener("abort", close);
    session.destroy();
    socket.destroy();
  };
  signal.addEventListener("abort", close);
  const answered = new Promise<Incoming>((resolve, reject) => {
    session.on("error", reject);
    const named = { ":method": method, ":path": target.path, ":authority": request.headers[0]?.[1] };
    const stream = session.request({ ...named, ...headersOf(request) }, { endStream: body.length === 0 });
    stream.on("error", reject).once("close", () => reject(new Error("the stream was closed before the reply")));
    stream.once("response", (said: IncomingHttpHeaders) => {
      const headers = new Map(Object.entries(said).map(([name, value]) => [name, [String(value)]]));
      resolve({ status: Number(said[":status"]), reason: "", headers, body: stream, close });
    });
    if (body.length > 0) stream.end(body);
  });
  try {
    return await unlessAborted(answered, signal);
  } catch (error) {
    close();
    throw error;
  }
}

function headersOf({ headers }: OutgoingRequest): Record<string, string> {
  const joined = new Map<string, string>();
  for (const [written, value] of headers) {
    const name = written.toLowerCase();
    const before = joined.has(name) ? `${joined.get(name)}${name === "cookie" ? ";" : ","} ` : "";
    if (!HOP.test(name)) joined.set(name, before + Buffer.from(value).toString("latin1"));
  }
  return Object.fromEntries(joined);
}

// An HTTP/2 server in front of an agent, which ends the stream of a request in one of the ways of RFC 9113.
import { once } from "node:events";
import { constants, createSecureServer, type IncomingHttpHeaders, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo, Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import type { TestAgent } from "../../runtimes/testing/index.ts";
import { certificate } from "../support/certificate.ts";

/** These prove that the request was not begun. */
export const REFUSALS = ["REFUSED_STREAM", "GOAWAY without it"] as const;
/** These come after the request was passed on. */
export const LOSSES = ["NO_ERROR", "CANCEL", "INTERNAL_ERROR", "GOAWAY with it"] as const;

/** How to end the next requests. `null` answers one. */
export type Endings = ((typeof REFUSALS)[number] | (typeof LOSSES)[number] | null)[];

/**
 * `GET /plan?JSON` sets the endings, and returns the writes that were passed on since the last plan. `/307/PATH`
 * redirects to `/PATH` at once, and `/303/PATH` after the write. Neither counts in the plan.
 */
export async function http2Proxy(agent: TestAgent): Promise<{ address: string; close(): void }> {
  let endings: Endings = [];
  let writes: string[] = [];
  const answer = async (stream: ServerHttp2Stream, headers: IncomingHttpHeaders): Promise<unknown> => {
    const { ":method": method, ":path": url = "" } = headers;
    const reply = (status: number, more: object, text = ""): void => {
      stream.respond({ ...more, ":status": status });
      stream.end(text);
    };
    const body = new Uint8Array(await buffer(stream.iterator({ destroyOnReturn: false })));
    if (url.startsWith("/plan?")) {
      reply(200, {}, JSON.stringify(writes));
      endings = JSON.parse(decodeURIComponent(url.slice(6)));
      return (writes = []);
    }
    const [, status, path = url] = /^\/(30\d)(.*)/.exec(url) ?? [];
    if (status === "303") writes.push(`${method} ${path}`);
    if (status) return reply(+status, { location: path });

    // Watches must not use up the plan.
    const ending = method === "GET" && !path.startsWith("/v1/kv/") ? null : endings.shift();
    if (ending === "REFUSED_STREAM") return stream.close(constants.NGHTTP2_REFUSED_STREAM);
    if (ending === "GOAWAY without it") return stream.session!.goaway(constants.NGHTTP2_NO_ERROR, stream.id! - 2);
    if (method !== "GET") writes.push(`${method} ${path}`);
    const response = await agent.fetch(path, { method, body: method === "GET" ? null : body });
    const text = await response.text();
    if (!ending) return reply(response.status, Object.fromEntries(response.headers), text);
    if (ending !== "GOAWAY with it") return stream.close(constants[`NGHTTP2_${ending}`]);
    stream.session!.goaway(constants.NGHTTP2_NO_ERROR, stream.id);
    return setImmediate(() => sockets.forEach((socket) => socket.end()));
  };
  const sockets = new Set<Socket>();
  const server = createSecureServer(certificate());
  server.on("secureConnection", (socket) => sockets.add(socket));
  server.on("stream", (stream: ServerHttp2Stream, headers) => {
    stream.on("error", () => {});
    answer(stream, headers).catch(() => stream.destroy());
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    address: `https://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

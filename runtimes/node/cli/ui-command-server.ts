// The loopback HTTP server of `proconsul ui`, using the `node:http` of Node, Bun or Deno.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import type { LoopbackServer } from "../../../src/cli/io.ts";

/** Starts the server. A request's signal aborts when its client disconnects. */
export async function serveLocally(
  port: number,
  handle: (request: Request) => Promise<Response>,
): Promise<LoopbackServer> {
  const server = createServer(async (incoming, outgoing) => {
    const gone = new AbortController();
    outgoing.once("close", () => gone.abort());
    try {
      const { method, headers, url } = incoming;
      const body = method === "GET" || method === "HEAD" ? null : Readable.toWeb(incoming);
      const init = { method, headers, body, duplex: "half", signal: gone.signal };
      const response = await handle(new Request(`http://127.0.0.1${url}`, init as RequestInit));
      outgoing.writeHead(response.status, Object.fromEntries(response.headers));
      if (response.body === null) outgoing.end();
      else await pipeline(Readable.fromWeb(response.body as never), outgoing);
    } catch {
      outgoing.destroy();
    }
  });
  await once(server.listen(port, "127.0.0.1"), "listening");
  return {
    port: (server.address() as AddressInfo).port,
    close() {
      server.closeAllConnections();
      server.close();
    },
  };
}

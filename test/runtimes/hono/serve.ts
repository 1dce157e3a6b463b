// Serves a Hono app on loopback with this runtime's own server, and gives it that server's `env`.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import type { Hono } from "hono";

export interface Served extends AsyncDisposable {
  readonly base: string;
}

interface Runtimes {
  Bun?: { serve(options: object): { port: number; stop(isForced: boolean): Promise<void> } };
  Deno?: { serve(options: object, fetch: unknown): { addr: { port: number }; shutdown(): Promise<void> } };
}

const served = (port: number, stop: () => Promise<void>): Served => ({
  base: `http://127.0.0.1:${port}`,
  [Symbol.asyncDispose]: stop,
});

export async function serve({ fetch }: Pick<Hono, "fetch">): Promise<Served> {
  const { Bun, Deno } = globalThis as Runtimes;
  const place = { hostname: "127.0.0.1", port: 0 };
  if (Bun) {
    const server = Bun.serve({ ...place, fetch });
    return served(server.port, () => server.stop(true));
  }
  if (Deno) {
    const server = Deno.serve({ ...place, onListen() {} }, fetch);
    return served(server.addr.port, () => server.shutdown());
  }
  // A model of @hono/node-server. test/system/package/app-entries.ts uses the real one.
  const server = createServer(async (incoming, outgoing) => {
    const { method, url, headers } = incoming;
    const gone = new AbortController();
    outgoing.on("close", () => outgoing.writableFinished || gone.abort());
    const body = method === "GET" || method === "HEAD" ? null : Readable.toWeb(incoming);
    const init = { method, headers, body, signal: gone.signal, duplex: "half" } as RequestInit;
    const response = await fetch(new Request(`http://${headers.host}${url}`, init), { incoming, outgoing });
    outgoing.writeHead(response.status, [...response.headers].flat());
    await pipeline((response.body ?? []) as AsyncIterable<Uint8Array>, outgoing).catch(() => {});
  });
  await once(server.listen(0, place.hostname), "listening");
  return served((server.address() as AddressInfo).port, async () => {
    server.close().closeAllConnections();
    await once(server, "close");
  });
}

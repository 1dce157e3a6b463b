// Verified TLS for Deno's `WebSocket`, which cannot use our sockets, and so would skip the check of `deno-chain.ts`.
// It connects without TLS to a relay on loopback, and the relay forwards the bytes over a connection that we verified.
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import type { EnvironmentVariables } from "../checks/proxy-environment.ts";
import { connectToUrl } from "./outside-connections.ts";

/** The part of https://docs.deno.com/api/deno/~/Deno.createHttpClient that is used here. */
declare const Deno: {
  createHttpClient(options: { proxy: { transport: "tcp"; hostname: string; port: number } }): { close(): void };
};

/** The CAs to trust, and the variables that may name a proxy. */
export interface Trust {
  /** The default is the machine's. */
  readonly authorities?: string[];
  readonly environment: EnvironmentVariables;
}

/**
 * Connects to an `https:` URL, and returns a Deno HTTP client whose one connection leads there.
 * @param signal closes everything
 * @throws Error if the server is unreachable or not trusted.
 */
export async function relayedClient(url: URL, trust: Trust, signal: AbortSignal): Promise<unknown> {
  const remote = await connectToUrl(url, { ca: trust.authorities }, trust.environment, signal);
  const relay = createServer({ noDelay: true }).once("connection", (local) => {
    relay.close().on("connection", (other) => other.destroy());
    local.on("error", () => {}).once("close", () => remote.destroy());
    if (remote.destroyed) return void local.destroy();
    remote.once("close", () => local.destroySoon());
    local.once("data", (head: Buffer) => {
      // Deno writes the whole URL, as for a proxy. The server must not see `http://`, or it might redirect.
      remote.write(head.toString("latin1").replace(/^GET http:\/\/[^/ ]*/, "GET "), "latin1");
      local.pipe(remote).pipe(local);
    });
  });
  whenAborted(signal, () => remote.destroy());
  await once(relay.listen(0, "127.0.0.1"), "listening");
  const { port } = relay.address() as AddressInfo;
  const client = Deno.createHttpClient({ proxy: { transport: "tcp", hostname: "127.0.0.1", port } });
  whenAborted(signal, () => {
    relay.close();
    client.close();
  });
  return client;
}

function whenAborted(signal: AbortSignal, close: () => void): void {
  if (signal.aborted) close();
  else signal.addEventListener("abort", close, { once: true });
}

// Verified TLS for Deno's `WebSocket`, which has the flaw that `deno-chain.ts` describes and cannot use our sockets.
// It connects without TLS to a relay on loopback, and the relay forwards the bytes over a connection that we verified.
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { connect, type TLSSocket } from "node:tls";
import { checkTlsOptions } from "../checks/check-tls.ts";
import { tunnel } from "../checks/http-proxy.ts";
import { type Environment, proxyFor } from "../checks/proxy-environment.ts";
import { withChainCheck } from "./deno-chain.ts";

/** The part of https://docs.deno.com/api/deno/~/Deno.createHttpClient that is used here. */
declare const Deno: {
  createHttpClient(options: { proxy: { transport: "tcp"; hostname: string; port: number } }): { close(): void };
};

/** The authorities to trust, and the variables that may name a proxy. */
export interface Trust {
  readonly authorities: string[];
  readonly environment: Environment;
}

/**
 * Connects to an `https:` URL, and returns a Deno HTTP client whose one connection leads there.
 * @param signal closes everything
 * @throws Error if the server is unreachable or not trusted.
 */
export async function relayedClient(url: URL, trust: Trust, signal: AbortSignal): Promise<unknown> {
  const remote = await connectVerified(url, trust, signal);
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

async function connectVerified(url: URL, { authorities, environment }: Trust, signal: AbortSignal): Promise<TLSSocket> {
  const tls = withChainCheck({
    ca: authorities,
    ...checkTlsOptions({ tlsServerName: "", tlsSkipVerify: false }, url.hostname),
  });
  const proxy = proxyFor(url, environment);
  if (proxy !== null) return (await tunnel(proxy, url, tls, { signal })).on("error", () => {});
  const socket = connect({ ...tls, host: url.hostname.replace(/[[\]]/g, ""), port: Number(url.port || 443) });
  whenAborted(signal, () => socket.destroy());
  await once(
    socket.on("error", () => {}),
    "secureConnect",
    { signal },
  );
  return socket.setNoDelay(true);
}

function whenAborted(signal: AbortSignal, close: () => void): void {
  if (signal.aborted) close();
  else signal.addEventListener("abort", close, { once: true });
}

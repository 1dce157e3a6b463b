// Opens verified TLS connections to anything but another agent, directly or through the environment's proxy.
import { Agent, type AgentOptions } from "node:https";
import { connect, type ConnectionOptions, type TLSSocket } from "node:tls";
import { joinHostPort } from "../../../src/util/ip-address.ts";
import { checkTlsOptions } from "../checks/check-tls.ts";
import { tunnel } from "../checks/http-proxy.ts";
import { type EnvironmentVariables, NO_RUNTIME_PROXY, proxyFor } from "../checks/proxy-environment.ts";
import { openTrusted } from "./trust.ts";
import { keepAlive } from "../sockets/keep-alive.ts";
import { lookup } from "../lookup/look-up.ts";

/**
 * The time in which a connection of a pool, an `https.Agent`, must open. A request's signal cannot abort it before
 * that.
 */
const OPENING_MS = 30_000;

/** Resolves when the server is verified. @param signal ends the attempt, but not the open connection. */
export function connectTrusted(options: ConnectionOptions, signal: AbortSignal): Promise<TLSSocket> {
  const open = (tls: ConnectionOptions): Promise<TLSSocket> =>
    new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const socket = connect({ lookup, ...tls });
      const abort = (): void => fail(signal.reason as Error);
      const closed = (): void => fail(new Error("the connection was closed during the TLS handshake"));
      const fail = (error: Error): void => {
        signal.removeEventListener("abort", abort);
        socket.destroy();
        reject(error);
      };
      signal.addEventListener("abort", abort);
      // The error listener stays, because the caller adds its own only later.
      socket.on("error", fail).once("close", closed);
      socket.once("secureConnect", () => {
        signal.removeEventListener("abort", abort);
        keepAlive(socket);
        resolve(socket.off("close", closed).setNoDelay(true));
      });
    });
  return openTrusted(options, options.host ?? "localhost", open);
}

/** Connects to the server of an `https:` URL, through the proxy that the environment names. */
export function connectToUrl(
  url: URL,
  tls: ConnectionOptions,
  environment: EnvironmentVariables,
  signal: AbortSignal,
): Promise<TLSSocket> {
  const named = { ...tls, ...checkTlsOptions({ tlsServerName: "", tlsSkipVerify: false }, url.hostname) };
  const proxy = proxyFor(url, environment);
  if (proxy !== null) return tunnel(proxy, url, named, { signal });
  return connectTrusted({ ...named, host: url.hostname.replace(/[[\]]/g, ""), port: Number(url.port || 443) }, signal);
}

/**
 * A pool for `https.request` whose connections are made with `tls`. Give the request `tls` too, because older versions
 * of Bun ignore the pool.
 * @param signal ends the connections that are still opening.
 */
export const trustedPool = (tls: ConnectionOptions, options: AgentOptions, signal?: AbortSignal): Agent =>
  poolOf(options, (to) =>
    signal ? connectTrusted({ ...to, ...tls }, signal) : inTime((late) => connectTrusted({ ...to, ...tls }, late)),
  );

/** Like `trustedPool`, but through the proxy that the environment names. */
export const proxiedPool = (tls: ConnectionOptions, options: AgentOptions, environment: EnvironmentVariables): Agent =>
  poolOf(options, ({ host = "", port }) => {
    const url = new URL(`https://${joinHostPort(host, Number(port))}`);
    return inTime((late) => connectToUrl(url, tls, environment, late));
  });

/** Gives `open` a signal that aborts if it takes too long. */
export async function inTime<T>(open: (signal: AbortSignal) => Promise<T>, ms: number = OPENING_MS): Promise<T> {
  const late = new AbortController();
  const error = Object.assign(new Error("the TLS connection timed out"), { code: "CONNECT_TIMEOUT" });
  const timer = setTimeout(() => late.abort(error), ms).unref();
  try {
    return await open(late.signal);
  } finally {
    clearTimeout(timer);
  }
}

function poolOf(options: AgentOptions, open: (to: ConnectionOptions) => Promise<TLSSocket>): Agent {
  const agent = new Agent({ ...NO_RUNTIME_PROXY, ...options });
  agent.createConnection = (to, callback) => {
    const done = callback as (error: Error | null, socket?: TLSSocket) => void;
    open(to as ConnectionOptions).then((socket) => done(null, socket), done);
    return undefined;
  };
  return agent;
}

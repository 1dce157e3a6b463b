// Opens every socket to another agent, with TLS as an option.
import { connect, type Socket } from "node:net";
import { connect as connectTls, type ConnectionOptions } from "node:tls";
import { OperationalError } from "../../../src/types/error.ts";
import { dialError, dialTimeout } from "../sockets/dial-error.ts";
import { keepAlive } from "../sockets/keep-alive.ts";
import { lookup } from "../lookup/look-up.ts";

/** Options for one connection. */
export interface DialOptions {
  /** Covers both connecting and the handshake. */
  timeoutMs: number;
  /** The connection does not keep the process alive. */
  isBackground?: boolean;
  /** Called with the time that TCP has needed to connect. */
  measured?(roundTripMs: number): void;
}

/** Connects to `host:port`. @throws OperationalError if that fails, in which case no data was sent. */
export type Dial = (address: string, options: DialOptions) => Promise<Socket>;

/** The peer accepted the connection, but the TLS handshake failed. */
export class HandshakeError extends OperationalError {}

/** A `Dial` that also performs a handshake if `tls` is given. */
export function dial(address: string, options: DialOptions, tls?: ConnectionOptions): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const to = { ...splitAddress(address), autoSelectFamily: true, lookup };
    const socket = tls === undefined ? connect(to) : connectTls({ ...to, ...tls });
    const startedMs = performance.now();
    let isConnected = false;
    const fail = (error: OperationalError): void => {
      clearTimeout(timer);
      socket.destroy();
      reject(error);
    };
    const failed = (error: Error): void => fail((isConnected ? handshakeError : dialError)(address, error));
    const closed = (): void => failed(new Error("the connection was closed"));
    const timer = setTimeout(() => fail(dialTimeout(address)), options.timeoutMs);
    // The error handler stays, because the caller adds its own only after this promise resolves.
    socket.on("error", failed).on("close", closed);
    socket.once("connect", () => {
      isConnected = true;
      options.measured?.(performance.now() - startedMs);
      socket.setNoDelay(true);
    });
    socket.once(tls === undefined ? "connect" : "secureConnect", () => {
      clearTimeout(timer);
      keepAlive(socket);
      resolve(socket.off("close", closed));
    });
    if (options.isBackground !== true) return;
    socket.unref();
    timer.unref();
  });
}

/** The readable part of a TLS library's error. */
export const tlsReason = (error: Error): string => (error as { reason?: string }).reason ?? error.message;

function handshakeError(address: string, cause: Error): HandshakeError {
  const advice = "check that the agent there has a certificate (tls.defaults.cert_file)";
  const message = `${address}: TLS handshake failed: ${tlsReason(cause)}; ${advice}`;
  return new HandshakeError("unreachable", message, { cause, subcode: "foreign-peer" });
}

/** Splits `host:port` or `[host]:port`. */
export function splitAddress(address: string): { host: string; port: number } {
  const colon = address.lastIndexOf(":");
  return { host: address.slice(0, colon).replace(/^\[(.*)\]$/, "$1"), port: Number(address.slice(colon + 1)) };
}

// The listening side of the handshake. The first byte of a connection tells TLS from plain text, so one port can take
// both while a datacenter migrates.
import type { Socket } from "node:net";
import { createServer, type Server, type TlsOptions, type TLSSocket } from "node:tls";
import { TIMER_MS_MAX } from "../../../src/util/duration.ts";
import { tlsReason } from "../peers/dialler.ts";
import { connectionOf } from "../sockets/connection.ts";
import type { TlsAcceptor } from "../sockets/open-port.ts";
import type { Certificates, TlsBlock, TlsState } from "./certificate-holder.ts";

/** The first byte of a TLS connection. */
const HANDSHAKE = 0x16;

/** How a port treats its connections. */
export interface AcceptorOptions {
  readonly block: TlsBlock;
  /** The time from accepting a connection to the end of its handshake. 0 means no limit. */
  readonly handshakeMs: number;
  /** The reply sent before closing a connection without TLS. Null if such connections are served. */
  readonly plainReply: string | null;
  serverOptions(state: TlsState): TlsOptions;
  /** Inspects a finished handshake. Returns a reason to close the connection, or null. */
  secured(socket: TLSSocket, state: TlsState): string | null;
  failed(from: string, why: string): void;
}

/** Creates the acceptor for one port. */
export function tlsAcceptor(certificates: Certificates, options: AcceptorOptions): TlsAcceptor {
  const { block, handshakeMs, plainReply, failed } = options;
  /** Handshakes in progress. No portable API leads from a TLS socket to the socket that it wraps. */
  const pending = new Map<string, (socket: Socket) => void>();
  const serverFor = (state: TlsState, only?: (socket: Socket) => void): Server | null => {
    if (state[block].pair === null) return null;
    const tls = { ...state[block].options, ...options.serverOptions(state) };
    const server = createServer(tls, (socket) => {
      socket.on("error", () => socket.destroy());
      // Renegotiation could replace the certificate that is inspected here.
      socket.disableRenegotiation();
      const ready = only ?? pending.get(endpoints(socket));
      const why = options.secured(socket, state);
      if (why !== null) failed(socket.remoteAddress ?? "", why);
      if (why === null && ready !== undefined) ready(socket);
      else socket.destroy();
    });
    // Leaves the verdict on a certificate to `secured`. This is Node's only event with a socket during its handshake.
    if (tls.rejectUnauthorized)
      server.on("keylog", (_line, socket) => Object.assign(socket, { _rejectUnauthorized: false }));
    return trustingIntermediates(server).on("tlsClientError", (error, socket) => {
      const why = String(socket.authorizationError ?? tlsReason(error));
      // A caller that gives up, such as a probe that is late, was not refused.
      if (why !== "socket hang up") failed(socket.remoteAddress ?? "", why);
      socket.destroy();
    });
  };
  // Each state gets its own server and new ticket keys, so no session can be resumed after its root CA is removed.
  const currentServer = certificates.derive(serverFor);
  return (raw, ready) => {
    const key = endpoints(raw);
    const close = (): void => void raw.destroy();
    const timer = handshakeMs > 0 ? setTimeout(close, Math.min(handshakeMs, TIMER_MS_MAX)) : undefined;
    const settle = (): void => {
      clearTimeout(timer);
      if (pending.get(key) === serve) pending.delete(key);
    };
    const serve = (socket: Socket): void => {
      settle();
      connectionOf(raw).continueAs(socket);
      ready(socket);
    };
    raw.once("close", settle).once("end", close);
    raw.once("data", (first: Buffer) => {
      const isTls = first[0] === HANDSHAKE;
      if (!isTls && plainReply !== null) return void raw.end(plainReply);
      raw.off("end", close).pause().unshift(first);
      if (!isTls) return serve(raw);
      // Connections to a Unix socket have no ports to tell them apart, so each gets its own server.
      const server = raw.remotePort ? currentServer() : serverFor(certificates.state, serve);
      if (server === null) {
        if (plainReply !== null) failed(raw.remoteAddress ?? "", "this agent has no certificate (cert_file)");
        return close();
      }
      pending.set(key, serve);
      server.emit("connection", raw);
    });
  };
}

/** Node's server ignores the option `allowPartialTrustChain`, so it is set on the server's context. */
export function trustingIntermediates(server: Server): Server {
  const inner = server as { _sharedCreds?: { context?: { setAllowPartialTrustChain?(): void } } };
  inner["_sharedCreds"]?.context?.setAllowPartialTrustChain?.();
  return server;
}

const endpoints = (socket: Socket): string => `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress}`;

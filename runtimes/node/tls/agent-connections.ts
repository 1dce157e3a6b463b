// Calls to other agents and to gateways over TLS. A peer's certificate is checked before any data is sent to it.
import { type IncomingMessage, request as httpRequest } from "node:http";
import { isIP, type Socket } from "node:net";
import type { ConnectionOptions, TLSSocket } from "node:tls";
import type { Peers } from "../../../src/platform.ts";
import {
  ENROLL_PATH,
  gossipRefusal,
  type PeerCredential,
  serverName,
  serverRefusal,
} from "../../../src/rpc/seal/tls-policy.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { PEER_BODY_BYTES_MAX } from "../../peer-call-limits.ts";
import { handshakeByProxy } from "../checks/http-proxy.ts";
import { proxyFor } from "../checks/proxy-environment.ts";
import { type Dial, dial, type DialOptions, HandshakeError, splitAddress } from "../peers/dialler.ts";
import { CallClient } from "../peers/call-client.ts";
import { eachChunk } from "../peers/call-body.ts";
import { connectionPool, dialledPeers } from "../peers.ts";
import type { TlsState } from "./certificate-holder.ts";
import { connectToUrl, inTime } from "./outside-connections.ts";
import { credentialOf } from "./peer-identity.ts";

/** A `Response` with one of these statuses must have no body. */
const WITHOUT_BODY: ReadonlySet<number> = new Set([204, 205, 304]);

/**
 * The outgoing connections of one `TlsState`. When the state is replaced, calls in flight finish on these connections,
 * which then close when idle. Connections are pooled by the identity that was verified, so a server never gets a call
 * meant for another datacenter.
 */
export class OutgoingConnections {
  readonly #state: TlsState;
  readonly #failed: (address: string, why: string) => void;

  readonly #servers = memoize((datacenter) =>
    dialledPeers(this.#orPlain(this.#state.internalRpc.settings.verifyOutgoing, this.#dialServer(datacenter))),
  );
  readonly #enrolment = memoize((datacenter) => dialledPeers(this.#orPlain(true, this.#dialServer(datacenter))));
  readonly #pools = memoize(
    (path) => new CallClient(this.#orPlain(this.#state.config.tls.verifyGossip, this.#dialMember(path))),
  );
  readonly #gateways = memoize((datacenter) => connectionPool(this.#dialGateway(datacenter)));

  constructor(state: TlsState, failed: (address: string, why: string) => void) {
    this.#state = state;
    this.#failed = failed;
  }

  /** The transport for a call. */
  peers(path: string, datacenter: string = this.#state.config.datacenter): Peers {
    if (path.startsWith("/gossip/")) return this.#pools(path);
    return path === ENROLL_PATH ? this.#enrolment(datacenter) : this.#servers(datacenter);
  }

  /** Sends a request to a datacenter's `https:` gateway. */
  async fetchGateway(request: Request, datacenter: string): Promise<Response> {
    const { hostname, host, port, pathname, search } = new URL(request.url);
    const body = new Uint8Array(await request.arrayBuffer());
    const reply = await new Promise<IncomingMessage>((resolve, reject) => {
      const options = {
        ...splitAddress(`${hostname}:${port || 443}`),
        method: request.method,
        path: pathname + search,
        headers: { ...Object.fromEntries(request.headers), host, "content-length": body.length },
        agent: this.#gateways(datacenter),
        signal: request.signal,
      };
      httpRequest(options, resolve).on("error", reject).end(body);
    });
    const status = reply.statusCode as number;
    // The body is passed on as it arrives, which shows the caller that it moves.
    const start = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
      await eachChunk(reply, PEER_BODY_BYTES_MAX, (chunk) => controller.enqueue(chunk));
      // Using `request` here also keeps it from being garbage-collected, which would disconnect its signal.
      request.signal.throwIfAborted();
      controller.close();
    };
    const chunks = new ReadableStream({ start });
    return new Response(WITHOUT_BODY.has(status) ? null : chunks, { status });
  }

  /** Unless TLS is required, falls back to plain text for a peer that does not speak it. */
  #orPlain(isRequired: boolean, secure: Dial): Dial {
    if (!isRequired && this.#state.files.internalRpc.roots.length === 0) return dial;
    return (address, options) =>
      secure(address, options).catch((error: unknown) => {
        if (!(error instanceof HandshakeError)) throw error;
        if (!isRequired) return dial(address, options);
        this.#failed(address, error.message);
        throw error;
      });
  }

  #dialServer(datacenter: string): Dial {
    const { config } = this.#state;
    return async (address, options) => {
      const { socket, peer } = await this.#handshake(address, options, serverName(config, datacenter));
      return this.#accept(socket, address, serverRefusal(config, peer, datacenter));
    };
  }

  #dialMember(path: string): Dial {
    return async (address, options) => {
      const { socket, peer } = await this.#handshake(address, options, splitAddress(address).host);
      return this.#accept(socket, address, gossipRefusal(this.#state.config, peer, path));
    };
  }

  /** A gateway is either a server with a certificate of our CA, or a proxy or Worker with a public one. */
  #dialGateway(datacenter: string): Dial {
    return async (address, options) => {
      const { host } = splitAddress(address);
      const { socket, peer } = await this.#handshake(address, options, host, dialGateway);
      if (peer.kind === "verified")
        return this.#accept(socket, address, serverRefusal(this.#state.config, peer, datacenter));
      socket.destroy();
      const { ca: _ours, ...tls } = this.#state.internalRpc.options;
      const url = new URL(`https://${address}`);
      return inTime((late) => connectToUrl(url, tls, process.env, late), options.timeoutMs).catch(
        ({ code, message }: NodeJS.ErrnoException) =>
          this.#accept(socket, address, `${peer.why}, and not publicly trusted (${code ?? message})`),
      );
    };
  }

  /** Completes the handshake even if the certificate is invalid. The caller must check `peer`. */
  async #handshake(
    address: string,
    options: DialOptions,
    name: string,
    open: typeof dialGateway = dial,
  ): Promise<{ socket: Socket; peer: PeerCredential }> {
    const socket = await open(address, options, {
      secureContext: this.#state.internalRpc.context,
      rejectUnauthorized: false,
      checkServerIdentity: () => undefined,
      ...indication(name),
    });
    return { socket, peer: credentialOf(socket as TLSSocket, this.#state, "server") };
  }

  #accept(socket: Socket, address: string, refusal: string | null): Socket {
    if (refusal === null) return socket;
    socket.destroy();
    this.#failed(address, refusal);
    throw new OperationalError("unreachable", `${address}: ${refusal}`, { subcode: "peer-certificate" });
  }
}

/** Like `dial`, but through the proxy that the environment names. */
function dialGateway(address: string, options: DialOptions, tls: ConnectionOptions): Promise<Socket> {
  const url = new URL(`https://${address}`);
  const proxy = proxyFor(url, process.env);
  if (proxy === null) return dial(address, options, tls);
  return inTime((signal) => handshakeByProxy(proxy, url, tls, { signal }), options.timeoutMs);
}

/** Server name indication, which cannot carry an IP address (RFC 6066, section 3). */
const indication = (name: string): { servername?: string } => (isIP(name) === 0 ? { servername: name } : {});

function memoize<T>(create: (key: string) => T): (key: string) => T {
  const values = new Map<string, T>();
  return (key) => values.getOrInsertComputed(key, create);
}

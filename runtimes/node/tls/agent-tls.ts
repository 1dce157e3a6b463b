// An agent's TLS on Node, Bun and Deno: connects the certificate holder to listeners, outgoing calls and checks. This
// folder is loaded only if the configuration uses TLS.
import { atGateway } from "./revocations.ts";
import type { Socket } from "node:net";
import { checkServerIdentity, type ConnectionOptions, type TLSSocket } from "node:tls";
import type { CheckTls } from "../../../src/check/spec.ts";
import type { AgentConfig } from "../../../src/config/config-types.ts";
import { usesTlsBetweenAgents } from "../../../src/config/tls-config.ts";
import type { AgentTls, Peers, ReportEvent } from "../../../src/platform.ts";
import { RefusalLog } from "../../../src/rpc/seal/refusal-log.ts";
import { callerRefusal, type PeerCredential, PLAIN } from "../../../src/rpc/seal/tls-policy.ts";
import type { CallSecurity } from "../peers/listener.ts";
import { checkTlsOptions } from "../checks/check-tls.ts";
import { type Handle, type HttpListener, type HttpListenerOptions, listenHttpWithTls } from "../http.ts";
import type { TlsAcceptor } from "../sockets/open-port.ts";
import { tlsAcceptor } from "./acceptor.ts";
import { Certificates, type TlsState } from "./certificate-holder.ts";
import { verifiedFetch } from "./outside-fetch.ts";
import { http2Server } from "./http2.ts";
import { credentialFrom, verifiedCertificate } from "./peer-identity.ts";
import { OutgoingConnections } from "./agent-connections.ts";
import { allowsHttp2 } from "./versions-and-ciphers.ts";
import { CANNOT_REQUIRE_CERTIFICATE_IN_HANDSHAKE } from "../workarounds.ts";

const NOT_HTTPS = "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n";
/** A gateway's callers are far away. On a full, thin link, their handshakes wait behind replies for several seconds. */
const GATEWAY_HANDSHAKE_FACTOR = 3;

/** Implements `Platform.tls`, and gives the agent's process what its ports need. */
export class NodeTls extends Certificates implements AgentTls {
  /** The transport for all calls to other agents. Null if only clients use TLS. */
  readonly peers: Peers | null = null;
  readonly #failed: (address: string, why: string) => void;
  readonly #outgoing = this.derive((state) => new OutgoingConnections(state, this.#failed));

  /** @throws OperationalError if a file is invalid or this runtime cannot honour a setting. */
  constructor(config: AgentConfig, report: (event: ReportEvent) => void) {
    super(config);
    const log = new RefusalLog(
      () => performance.now(),
      (_message, fields) =>
        report({ type: "log", level: "warn", module: "agent.tls", message: "refused a peer", fields }),
    );
    this.#failed = (address, why) => log.note(address, why);
    if (!usesTlsBetweenAgents(config)) return;
    this.peers = {
      call: (address, path, body, timeoutMs, sending, datacenter, tracker) =>
        this.#outgoing().peers(path, datacenter).call(address, path, body, timeoutMs, sending, datacenter, tracker),
      connectionFor: (call) => this.#outgoing().peers(call.path, call.datacenter).connectionFor?.(call) ?? null,
    };
  }

  fetchGateway(request: Request, datacenter: string): Promise<Response> {
    const isOurs = this.peers !== null && request.url.startsWith("https:");
    return isOurs ? this.#outgoing().fetchGateway(request, datacenter) : verifiedFetch(request);
  }

  /** Secures one server, gossip or gateway port. Undefined if only clients use TLS. */
  callSecurity(isGateway: boolean = false): CallSecurity | undefined {
    if (this.peers === null) return undefined;
    const credentials = new WeakMap<Socket, () => PeerCredential>();
    return {
      accept: tlsAcceptor(this, {
        block: "internalRpc",
        handshakeMs: this.state.config.limits.rpcHandshakeTimeoutMs * (isGateway ? GATEWAY_HANDSHAKE_FACTOR : 1),
        plainReply: null,
        // Complete the handshake and refuse the call instead. The caller then learns why, and knows that nothing was
        // applied.
        serverOptions: ({ internalRpc }) => ({ requestCert: internalRpc.roots.length > 0, rejectUnauthorized: false }),
        secured: (socket, state) => {
          const certificate = verifiedCertificate(socket, state.internalRpc, "client");
          // The credential is judged again whenever the trusted CAs change, so a revocation also applies to open
          // connections.
          credentials.set(
            socket,
            this.derive(({ trust }) =>
              credentialFrom(certificate, { ...state, trust: isGateway ? atGateway(certificate, trust) : trust }),
            ),
          );
          return null;
        },
        failed: this.#failed,
      }),
      refusal: (socket, path) => callerRefusal(this.state.config, credentials.get(socket)?.() ?? PLAIN, path),
      refused: (socket, why) => this.#failed(socket.remoteAddress ?? "", why),
    };
  }

  /** Starts an HTTPS listener. @throws OperationalError with the address if it cannot be bound. */
  listenHttps(handle: Handle, options: HttpListenerOptions): Promise<HttpListener> {
    const http2 = http2Server(handle, options);
    const accept = this.#clientAcceptor(NOT_HTTPS, ({ https }) =>
      allowsHttp2(https.settings) ? ["h2", "http/1.1"] : ["http/1.1"],
    );
    return listenHttpWithTls(handle, options, (raw, http1) =>
      accept(raw, (socket) => ((socket as TLSSocket).alpnProtocol === "h2" ? http2(socket) : http1(socket))),
    );
  }

  /** The acceptor for one port of DNS over TLS (RFC 7858). */
  dnsAcceptor(): TlsAcceptor {
    return this.#clientAcceptor("", () => ["dot"]);
  }

  /** The acceptor for one gRPC port. Its holder has `tls.grpc` in the place of `tls.https`. */
  grpcAcceptor(): TlsAcceptor {
    return this.#clientAcceptor("", () => ["h2"]);
  }

  /** A check's options, with the agent's certificate and roots if `enable_agent_tls_for_checks` is on. */
  readonly checkOptions = (check: CheckTls, hostname: string): ConnectionOptions => {
    const { config, internalRpc } = this.state;
    if (!config.tls.forChecks) return checkTlsOptions(check, hostname);
    const tlsServerName = check.tlsServerName || config.serverName;
    const options = { ...internalRpc.options, ...checkTlsOptions({ ...check, tlsServerName }, hostname) };
    if (tlsServerName !== "") return options;
    // Also accept the node name. Consul expects that name, so certificates made for Consul may not contain the host.
    return {
      ...options,
      checkServerIdentity: (host, cert) =>
        checkServerIdentity(config.nodeName, cert) && checkServerIdentity(host, cert),
    };
  };

  #clientAcceptor(plainReply: string, protocols: (state: TlsState) => string[]): TlsAcceptor {
    return tlsAcceptor(this, {
      block: "https",
      handshakeMs: this.state.config.limits.httpsHandshakeTimeoutMs,
      plainReply,
      serverOptions: (state) => {
        const { verifyIncoming } = state.https.settings;
        // `secured` has the last word. Node can also tell a caller in the handshake that a certificate is required.
        return {
          requestCert: verifyIncoming,
          rejectUnauthorized: verifyIncoming && !CANNOT_REQUIRE_CERTIFICATE_IN_HANDSHAKE,
          ALPNProtocols: protocols(state),
        };
      },
      secured: (socket, state) => {
        if (!state.https.settings.verifyIncoming) return null;
        const caller = credentialFrom(verifiedCertificate(socket, state.https, "client"), state);
        return caller.kind === "verified" ? null : caller.why;
      },
      failed: this.#failed,
    });
  }
}

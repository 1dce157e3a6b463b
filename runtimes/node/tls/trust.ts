// Whom an outgoing TLS connection trusts. Every client gets its options here, so that all runtimes decide as Go does.
import type { X509Certificate } from "node:crypto";
import {
  checkServerIdentity,
  type ConnectionOptions,
  createSecureContext,
  type DetailedPeerCertificate,
  type PeerCertificate,
  type SecureContext,
  type TLSSocket,
} from "node:tls";
import { chainFault, mayBeUnusual } from "./deno-chain.ts";
import { certificatesIn, machineRoots } from "./machine-authorities.ts";
import { ACCEPTS_WEAK_CHAINS } from "../workarounds.ts";

const CONTEXTS_MAX = 32;

/** A context with the machine's store takes 10 ms or more to build, which is too much for each run of a check. */
const contexts = new Map<string, SecureContext>();

/**
 * Completes a client's options. Every certificate in `ca` is trusted, whether or not it is a root, and without `ca` the
 * machine's store is. A connection to any other server ends before data is sent.
 */
export function withTrust(options: ConnectionOptions): ConnectionOptions {
  // The runtime would build a context for each connection. A given CA may complete the chain of our own certificate.
  if (options.rejectUnauthorized === false)
    return { ...options, secureContext: trustingContext({ ...options, ca: options.ca ?? [] }) };
  const { ca: _inContext, ...rest } = options;
  const trusting = { ...rest, secureContext: trustingContext(options) };
  if (!ACCEPTS_WEAK_CHAINS) return trusting;
  const checkName = options.checkServerIdentity ?? checkServerIdentity;
  let roots: X509Certificate[] | undefined;
  return {
    ...trusting,
    checkServerIdentity: (host, peer) => {
      const fault = chainFault(peer as DetailedPeerCertificate, (roots ??= rootsOf(options)), "server");
      return fault === null ? checkName(host, peer) : new Error(`${host}: ${fault}`);
    },
  };
}

/** The context of `withTrust`. */
function trustingContext(options: ConnectionOptions): SecureContext {
  const { ca, cert, key, ciphers, minVersion, ecdhCurve, secureOptions, rejectUnauthorized } = options;
  const name = JSON.stringify([ca, cert, key, ciphers, minVersion, ecdhCurve, secureOptions, rejectUnauthorized]);
  let context = contexts.get(name);
  if (context !== undefined) return context;
  // Bun would send the name of the first connection on later ones that have none.
  const { servername: _ofConnection, ...shared } = options;
  context = createSecureContext({ ...shared, ca: ca ?? machineRoots().map(String), allowPartialTrustChain: true });
  if (contexts.size >= CONTEXTS_MAX) contexts.delete(contexts.keys().next().value as string);
  contexts.set(name, context);
  return context;
}

const rootsOf = ({ ca }: ConnectionOptions): X509Certificate[] =>
  ca === undefined ? machineRoots() : certificatesIn([ca].flat().join("\n"));

/**
 * Opens a connection under `withTrust`. If the runtime refuses a chain that may only be unusual, it connects again and
 * checks the chain itself. `open` must send no data.
 * @param open resolves when the handshake is complete
 * @throws the first attempt's error.
 */
export async function openTrusted(
  options: ConnectionOptions,
  host: string,
  open: (options: ConnectionOptions) => Promise<TLSSocket>,
): Promise<TLSSocket> {
  // Deno rejects an empty server name.
  const { servername, ...unnamed } = options;
  // In a tunnel, Bun would compare the certificate of an IP address with another name.
  const checkName = (_host: string, peer: PeerCertificate): Error | undefined =>
    (options.checkServerIdentity ?? checkServerIdentity)(servername || host, peer);
  const trusting = withTrust({ ...(servername ? options : unnamed), checkServerIdentity: checkName });
  try {
    return await open(trusting);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    // An unknown self-signed certificate is too common to be worth a second connection.
    if (!mayBeUnusual(code) || (code === "DEPTH_ZERO_SELF_SIGNED_CERT" && options.ca === undefined)) throw error;
    const { isUnusualButValid } = await import("./unusual-chain.ts");
    const socket = await open({ ...trusting, rejectUnauthorized: false }).catch(() => null);
    if (socket === null) throw error;
    const refusal = isUnusualButValid(socket, rootsOf(options), "server")
      ? checkName(host, socket.getPeerCertificate())
      : error;
    if (refusal === undefined) return socket;
    socket.destroy();
    throw refusal;
  }
}

// Tries each of the agent's certificates in a handshake with itself, on loopback. TLS libraries differ in what they
// take, and a peer would otherwise see only a reset connection.
import type { X509Certificate } from "node:crypto";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { createSecureContext, createServer, type TLSSocket } from "node:tls";
import { dial, HandshakeError, tlsReason } from "../peers/dialler.ts";
import { trustingIntermediates } from "./acceptor.ts";
import type { Profile, TlsState } from "./certificate-holder.ts";
import { isCurrent, LACKS_SIGNATURE, maySignHandshakes } from "./chain-rules.ts";
import { parseCertificates } from "./pem-files.ts";
import { verifiedCertificate } from "./peer-identity.ts";
import { pathToRoot } from "./unusual-chain.ts";
import { RUNTIME_NAME } from "../workarounds.ts";

const TRIAL_MS = 10_000;

/** Returns a warning for each certificate that this runtime refuses in a role that it has. */
export async function certificateWarnings({ internalRpc, https }: TlsState): Promise<string[]> {
  const warnings = [await trial(internalRpc, internalRpc.settings.verifyIncoming)];
  if (https.settings.certFile !== internalRpc.settings.certFile) warnings.push(await trial(https, false));
  return warnings.filter((warning) => warning !== null);
}

/** The warning for one profile's certificate, or null. With `isClient`, it is also tried as a client certificate. */
async function trial(profile: Profile, isClient: boolean): Promise<string | null> {
  const { pair, settings } = profile;
  if (pair === null) return null;
  // Even if this runtime takes it, a peer on another one may not.
  if (!maySignHandshakes(pair.leaf))
    return `tls: handshakes can fail with cert_file ${settings.certFile}: ${LACKS_SIGNATURE}`;
  const chain = parseCertificates(pair.cert, "");
  const path = pathToRoot(chain, profile.roots);
  // Expiry has its own warning.
  if (!(path ?? chain).every(isCurrent)) return null;
  // Peers may trust a CA that this agent does not have.
  const roots = path === null ? [chain.at(-1) as X509Certificate] : profile.roots;
  const fault = await handshakeFault({ ...profile, roots }, isClient);
  if (fault === null) return null;
  return (
    `tls: ${RUNTIME_NAME} refuses cert_file ${settings.certFile} ${fault}. Use a certificate whose chain allows ` +
    "serverAuth and clientAuth by name, and has no unusual critical extension"
  );
}

async function handshakeFault(profile: Profile, isClient: boolean): Promise<string | null> {
  const options = { ...profile.options, ca: profile.roots.map(String), allowPartialTrustChain: true };
  const server = trustingIntermediates(createServer({ ...options, requestCert: isClient, rejectUnauthorized: false }));
  const accepted = new Promise<X509Certificate | string>((resolve) => {
    server.on("tlsClientError", (error) => resolve(tlsReason(error)));
    server.on("secureConnection", (socket) => {
      resolve(verifiedCertificate(socket, profile, "client"));
      socket.on("error", () => {}).resume();
    });
  });
  let socket: TLSSocket | undefined;
  try {
    await once(server.listen(0, "127.0.0.1"), "listening");
    const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    const tls = { secureContext: createSecureContext(options), rejectUnauthorized: false };
    socket = (await dial(
      address,
      { timeoutMs: TRIAL_MS },
      { ...tls, checkServerIdentity: () => undefined },
    )) as TLSSocket;
    const asServer = verifiedCertificate(socket, profile, "server");
    if (typeof asServer === "string") return `for a server (${String(socket.authorizationError ?? asServer)})`;
    const asClient = isClient ? await accepted : null;
    return typeof asClient === "string" ? `for a client (${/\((.*)\)/.exec(asClient)?.[1] ?? asClient})` : null;
  } catch (error) {
    // Without loopback, nothing is known.
    return error instanceof HandshakeError ? `in a handshake (${tlsReason(error.cause as Error)})` : null;
  } finally {
    socket?.destroy();
    server.close();
  }
}

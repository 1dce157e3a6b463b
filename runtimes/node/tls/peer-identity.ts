// Works out who is at the other end of a connection, from the certificate that it presented.
import { X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import type { PeerCredential } from "../../../src/rpc/seal/tls-policy.ts";
import type { Profile, TlsState } from "./certificate-holder.ts";
import type { TlsRole } from "./chain-rules.ts";
import { chainFault, hasSigned, mayBeUnusual } from "./deno-chain.ts";
import { whyRevoked } from "./revocations.ts";
import { isUnusualButValid } from "./unusual-chain.ts";
import { ACCEPTS_WEAK_CHAINS } from "../workarounds.ts";

/** One alternative name. A value with a comma in it is quoted, so that it cannot pass for several names. */
const ALT_NAME = /([^:,]+):("(?:[^"\\]|\\.)*"|[^,]*)(?:, |$)/gy;

/** Returns the peer's certificate if it chains to the profile's roots, or else the reason why not. */
export function verifiedCertificate(
  socket: TLSSocket,
  { roots }: Pick<Profile, "roots">,
  role: TlsRole,
): X509Certificate | string {
  // A resumed session can count as authorized although no certificate was ever presented.
  const raw = socket.getPeerCertificate()?.raw as Buffer | undefined;
  if (raw === undefined) return "it presented no certificate";
  if (roots.length === 0) return "there is no ca_file to verify its certificate with";
  if (!socket.authorized && mayBeUnusual(socket.authorizationError) && isUnusualButValid(socket, roots, role))
    return new X509Certificate(raw);
  if (!socket.authorized) return `its certificate is not valid under ca_file (${String(socket.authorizationError)})`;
  return (
    (ACCEPTS_WEAK_CHAINS ? chainFault(socket.getPeerCertificate(true), roots, role) : null) ?? new X509Certificate(raw)
  );
}

/** The credential of another agent. @param state the state that the handshake used */
export function credentialOf(socket: TLSSocket, state: TlsState, role: TlsRole): PeerCredential {
  return credentialFrom(verifiedCertificate(socket, state.internalRpc, role), state);
}

/** The same, from the result of `verifiedCertificate`. `state` may be newer than the handshake. */
export function credentialFrom(certificate: X509Certificate | string, state: TlsState): PeerCredential {
  if (typeof certificate === "string") return { kind: "anonymous", why: certificate };
  const names = [...(certificate.subjectAltName ?? "").matchAll(ALT_NAME)];
  const valuesOf = (type: string): string[] => names.flatMap(([, each, value = ""]) => (each === type ? [value] : []));
  const dnsNames = valuesOf("DNS").map((name) => name.toLowerCase());
  const uris = valuesOf("URI");
  const why = whyRevoked(certificate, { dnsNames, uris }, state.trust);
  if (why !== null) return { kind: "anonymous", why };
  const signed = (root: X509Certificate): boolean => hasSigned(root, certificate);
  return {
    kind: "verified",
    dnsNames,
    uris,
    isIssued: state.issuedRoots.some(signed) && !state.files.internalRpc.roots.some(signed),
  };
}

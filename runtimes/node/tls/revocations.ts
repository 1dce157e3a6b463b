// Decides which certificates are revoked. A lock-out shuts a compromised node out of the cluster. It raises the
// generation that client agents' certificates must name, or replaces the agent CA. So a certificate is revoked if a
// replaced CA signed it, or if it is a client agent's from an earlier generation.
import type { X509Certificate } from "node:crypto";
import { GENERATION_URI } from "../../../src/rpc/seal/tls-policy.ts";
import { hasSigned } from "./deno-chain.ts";

/** `AgentTrust`, parsed: the current agent CAs, the replaced ones, and the lowest generation that is still valid. */
export interface Revocations {
  readonly authorities: readonly X509Certificate[];
  readonly retired: readonly X509Certificate[];
  readonly generation: number;
}

/** Before the first lock-out. */
export const AS_CONFIGURED: Revocations = { authorities: [], retired: [], generation: 0 };

/** True for a CA that was replaced. */
export const isRetired = (root: X509Certificate, { retired }: Revocations): boolean =>
  retired.some(({ raw }) => raw.equals(root.raw));

/**
 * The roots of a `ca_file`, without the replaced CAs and with the current ones. A block without a `ca_file` gets none.
 */
export function trustedRoots(configured: readonly X509Certificate[], trust: Revocations): X509Certificate[] {
  const isKnown = (root: X509Certificate): boolean => configured.some(({ raw }) => raw.equals(root.raw));
  const added = configured.length === 0 ? [] : trust.authorities.filter((root) => !isKnown(root));
  return [...configured.filter((root) => !isRetired(root, trust)), ...added];
}

/** Servers issue no certificate that is valid for longer, so a longer one was signed by hand. */
const ISSUED_MS_MAX = 31 * 24 * 3_600_000;

/**
 * What applies at the gateway. A proxy there has a certificate that was signed by hand, and the gateway's token.
 * A compromised client agent has neither, so only a new CA revokes such a certificate.
 */
export function atGateway(certificate: X509Certificate | string, trust: Revocations): Revocations {
  if (typeof certificate === "string") return trust;
  return Date.parse(certificate.validTo) - Date.parse(certificate.validFrom) > ISSUED_MS_MAX
    ? { ...trust, generation: 0 }
    : trust;
}

/** Why a certificate that was verified counts no longer, or null. */
export function whyRevoked(
  certificate: X509Certificate,
  { dnsNames, uris }: { dnsNames: readonly string[]; uris: readonly string[] },
  { authorities, retired, generation }: Revocations,
): string | null {
  const signed = (root: X509Certificate): boolean => hasSigned(root, certificate);
  if (retired.some(signed)) return "the CA that signed its certificate has been replaced";
  const named = uris.find((uri) => uri.startsWith(GENERATION_URI))?.slice(GENERATION_URI.length);
  // A server signs for itself, so only a new CA revokes its certificates.
  if (Number(named ?? 0) >= generation || dnsNames.some((name) => name.startsWith("server."))) return null;
  return authorities.some(signed)
    ? "its certificate is from before a lock-out, or was signed manually. If you signed it for a proxy in front of a datacenter gateway, make it valid for over 31 days"
    : null;
}

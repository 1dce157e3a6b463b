// Verifies the chains that Go accepts and a runtime's TLS library does not: those with anyExtendedKeyUsage, and on Deno
// a certificate that is itself a CA or is itself trusted. A library reports only one fault, which may hide others, so
// the whole path is checked here (RFC 5280, section 6). What is not understood is refused, such as name constraints.
import type { X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import {
  type AlgorithmIdentifier,
  anyExtendedKeyUsage,
  BasicConstraints,
  ExtendedKeyUsage,
  id_ce_basicConstraints,
  id_ce_certificatePolicies,
  id_ce_extKeyUsage,
  id_ce_keyUsage,
  id_ce_nameConstraints,
  id_ce_subjectAltName,
  id_kp_clientAuth,
  id_kp_serverAuth,
  KeyUsage,
  KeyUsageFlags,
} from "@peculiar/asn1-x509";
import { parseCertificate } from "../../../src/features/ca/pki/certificate.ts";
import { findExtension } from "../../../src/features/ca/pki/subject.ts";
import { isCurrent, type TlsRole, violation } from "./chain-rules.ts";
import { hasSigned, sentChain } from "./deno-chain.ts";
import { REFUSES_CA_AS_LEAF } from "../workarounds.ts";

const UNDERSTOOD: ReadonlySet<string> = new Set([
  id_ce_basicConstraints,
  id_ce_certificatePolicies,
  id_ce_extKeyUsage,
  id_ce_keyUsage,
  id_ce_subjectAltName,
]);
/** RSA with SHA-2, ECDSA with SHA-2, and Ed25519. */
const STRONG_SIGNATURE = /^(?:1\.2\.840\.113549\.1\.1\.1[1-3]|1\.2\.840\.10045\.4\.3\.[2-4]|1\.3\.101\.112)$/;
const RSA_PSS = "1.2.840.113549.1.1.10";
/** The parameters of RSA-PSS, in hex, if they start with a SHA-2 hash. The default is SHA-1. */
const STRONG_PSS = /^30..a0..30..06096086480165030402(?:01|02|03)/;
const STRONG_CURVE = /^(?:prime256v1|secp384r1|secp521r1)$/;
const RSA_BITS_MIN = 2048;
const KNOWN_MAX = 256;

/** The chains that were accepted, by their first certificate. A resumed session shows only that one. */
const known = new Map<string, X509Certificate[]>();

/** True if the peer's chain is of an unusual kind, and valid under these roots. It does not check names. */
export function isUnusualButValid(socket: TLSSocket, roots: readonly X509Certificate[], role: TlsRole): boolean {
  try {
    const sent = sentChain(socket.getPeerCertificate(true));
    const leaf = sent[0] as X509Certificate;
    const path = pathToRoot(sent, roots) ?? pathToRoot(known.get(leaf.fingerprint256) ?? [], roots);
    if (path === null) return false;
    const isUnusual =
      path.some((each) => usagesOf(each)?.includes(anyExtendedKeyUsage)) ||
      (REFUSES_CA_AS_LEAF && (leaf.ca || path.length === 1) && violation(path, role) === null);
    if (!isUnusual || !path.every((each, depth) => isFit(each, depth, depth === path.length - 1, role))) return false;
    if (known.size >= KNOWN_MAX) known.delete(known.keys().next().value as string);
    known.set(leaf.fingerprint256, path);
    return true;
  } catch {
    // A certificate that cannot be parsed proves nothing.
    return false;
  }
}

/** Follows signatures from the first certificate to a trusted one, which ends the path. Null if they lead elsewhere. */
export function pathToRoot(
  chain: readonly X509Certificate[],
  roots: readonly X509Certificate[],
): X509Certificate[] | null {
  const path: X509Certificate[] = [];
  for (let next = chain[0]; next !== undefined;) {
    const child = next;
    path.push(child);
    if (roots.some((root) => root.raw.equals(child.raw))) return path;
    const root = roots.find((each) => hasSigned(each, child) && isCurrent(each));
    if (root !== undefined) return [...path, root];
    next = chain.find((each) => !path.includes(each) && hasSigned(each, child));
  }
  return null;
}

const usagesOf = (certificate: X509Certificate): string[] | undefined =>
  findExtension(
    parseCertificate(String(certificate)).tbsCertificate.extensions ?? [],
    id_ce_extKeyUsage,
    ExtendedKeyUsage,
  );

const isStrongSignature = ({ algorithm, parameters }: AlgorithmIdentifier): boolean =>
  algorithm === RSA_PSS
    ? STRONG_PSS.test(new Uint8Array(parameters ?? new ArrayBuffer(0)).toHex())
    : STRONG_SIGNATURE.test(algorithm);

function hasStrongKey({ publicKey }: X509Certificate): boolean {
  const { modulusLength = RSA_BITS_MIN, namedCurve = "" } = publicKey.asymmetricKeyDetails ?? {};
  return publicKey.asymmetricKeyType === "ec" ? STRONG_CURVE.test(namedCurve) : modulusLength >= RSA_BITS_MIN;
}

/** @param depth 0 for the peer's own certificate. As in Go, its key usage is not checked, only the extended one. */
function isFit(certificate: X509Certificate, depth: number, isTrusted: boolean, role: TlsRole): boolean {
  const { tbsCertificate, signatureAlgorithm } = parseCertificate(String(certificate));
  const { extensions = [] } = tbsCertificate;
  const usages = usagesOf(certificate) ?? [anyExtendedKeyUsage];
  const needed = role === "server" ? id_kp_serverAuth : id_kp_clientAuth;
  const isSound =
    // A version 1 certificate has no extensions, and Deno skips checks for it.
    extensions.length > 0 &&
    isCurrent(certificate) &&
    (usages.includes(anyExtendedKeyUsage) || usages.includes(needed)) &&
    (isTrusted || isStrongSignature(signatureAlgorithm)) &&
    hasStrongKey(certificate) &&
    extensions.every(
      ({ extnID, critical }) => UNDERSTOOD.has(extnID) || (!critical && extnID !== id_ce_nameConstraints),
    );
  if (!isSound || depth === 0) return isSound;
  const limits = findExtension(extensions, id_ce_basicConstraints, BasicConstraints);
  const keyUsage = findExtension(extensions, id_ce_keyUsage, KeyUsage)?.toNumber() ?? KeyUsageFlags.keyCertSign;
  const maySign = limits?.cA === true && (keyUsage & KeyUsageFlags.keyCertSign) !== 0;
  return maySign && depth - 1 <= (limits.pathLenConstraint ?? Infinity);
}

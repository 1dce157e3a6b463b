// A second check of a server's certificate chain on Deno. If a chain contains an X.509 version 1 certificate, Deno's
// `node:tls` client (2.9) accepts it without checking signatures, so anybody could forge one. Nor does it check
// that a server has the key of such a certificate, so anybody could present a copy of a genuine one.
import { X509Certificate } from "node:crypto";
import type { DetailedPeerCertificate, TLSSocket } from "node:tls";

/** Only Deno needs the second check. */
export const IS_DENO: boolean = "Deno" in globalThis;
/** Neither Bun nor Deno. */
export const IS_NODE: boolean = process.versions["bun"] === undefined && !IS_DENO;
const CHAIN_MAX = 10;

/** Why a peer fails `isChainSigned`. */
export const NOT_SIGNED =
  "its certificate is not signed by a trusted authority, or has version 1, which is unsafe on Deno";

/** True if valid signatures lead from an authorized peer's certificate to a root. Node and Bun have checked that. */
export function isChainSigned(socket: TLSSocket, roots: () => readonly X509Certificate[]): boolean {
  return !IS_DENO || leadsToRoot(socket.getPeerCertificate(true), roots);
}

/** True for the codes with which this runtime refuses the chains of `unusual-chain.ts`, among others. */
export const mayBeUnusual = (code: unknown): boolean =>
  IS_DENO
    ? /^(?:UNABLE_TO_VERIFY_LEAF_SIGNATURE|DEPTH_ZERO_SELF_SIGNED_CERT|UNABLE_TO_GET_ISSUER_CERT_LOCALLY)$/.test(
        String(code),
      )
    : code === "INVALID_PURPOSE";

/** The peer's certificate, then its issuers. @throws if one cannot be parsed. */
export function sentChain(peer: DetailedPeerCertificate): X509Certificate[] {
  const chain: X509Certificate[] = [];
  for (let each = peer; each?.raw && chain.length < CHAIN_MAX; each = each.issuerCertificate) {
    chain.push(new X509Certificate(each.raw));
    if (each.issuerCertificate === each) break;
  }
  return chain;
}

/** The second check itself. */
export function leadsToRoot(peer: DetailedPeerCertificate, roots: () => readonly X509Certificate[]): boolean {
  try {
    const unused = sentChain(peer);
    let current = unused.shift();
    if (current === undefined || isVersion1(current)) return false;
    while (current !== undefined && isCurrent(current)) {
      const child = current;
      if (roots().some((root) => hasSigned(root, child) || root.raw.equals(child.raw))) return true;
      const at = unused.findIndex((issuer) => issuer.ca && hasSigned(issuer, child));
      current = at < 0 ? undefined : unused.splice(at, 1)[0];
    }
  } catch {
    // A certificate that cannot be parsed proves nothing.
  }
  return false;
}

/** The version is the first field of the signed part, inside two headers. Version 1 leaves it out. */
function isVersion1({ raw }: X509Certificate): boolean {
  const afterHeader = (at: number): number => at + 2 + Math.max(0, (raw[at + 1] as number) - 0x80);
  return raw[afterHeader(afterHeader(0))] !== 0xa0;
}

/** True if `issuer` signed `child`. Never throws, even for an algorithm that the runtime lacks. */
export function hasSigned(issuer: X509Certificate, child: X509Certificate): boolean {
  try {
    return issuer.subject === child.issuer && child.verify(issuer.publicKey);
  } catch {
    return false;
  }
}

/** True from a certificate's first day to its last. */
export const isCurrent = ({ validFrom, validTo }: X509Certificate): boolean =>
  Date.parse(validFrom) <= Date.now() && Date.now() <= Date.parse(validTo);

// A second check of a server's certificate chain on Deno. If a chain contains an X.509 version 1 certificate, Deno's
// `node:tls` client (2.9) accepts it without checking signatures, so anybody could forge one.
import { X509Certificate } from "node:crypto";
import type { RequestOptions } from "node:https";
// Old runtimes lack `getCACertificates`. Importing it by name would stop every command there.
import nodeTls, { checkServerIdentity, type DetailedPeerCertificate, type TLSSocket } from "node:tls";

/** Only Deno needs the second check. */
export const IS_DENO: boolean = "Deno" in globalThis;
const CHAIN_MAX = 10;

/** Why a peer fails `isChainSigned`. */
export const NOT_SIGNED = "its certificate is not signed by a trusted authority";

/** True if valid signatures lead from an authorized peer's certificate to a root. Node and Bun have checked that. */
export function isChainSigned(socket: TLSSocket, roots: () => readonly X509Certificate[]): boolean {
  return !IS_DENO || leadsToRoot(socket.getPeerCertificate(true), roots);
}

/** Adds the second check to a client's options. A connection that fails it ends before any data is sent. */
export function withChainCheck<T extends Pick<RequestOptions, "ca" | "checkServerIdentity">>(options: T): T {
  if (!IS_DENO) return options;
  const { ca, checkServerIdentity: checkName = checkServerIdentity } = options;
  let parsed: X509Certificate[] | undefined;
  const roots = ca === undefined ? systemRoots : () => (parsed ??= certificatesIn([ca].flat().join("\n")));
  const check = (host: string, peer: DetailedPeerCertificate): Error | undefined =>
    leadsToRoot(peer, roots) ? checkName(host, peer) : new Error(`${host}: ${NOT_SIGNED}`);
  return { ...options, checkServerIdentity: check };
}

let parsedSystemRoots: X509Certificate[] | undefined;

/** The authorities that the runtime trusts by default. */
export const systemRoots = (): X509Certificate[] =>
  (parsedSystemRoots ??= nodeTls.getCACertificates().flatMap(certificatesIn));

function certificatesIn(text: string): X509Certificate[] {
  return (text.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? []).flatMap((pem) => {
    try {
      return [new X509Certificate(pem)];
    } catch {
      // One unreadable authority must not disable the others.
      return [];
    }
  });
}

function leadsToRoot(peer: DetailedPeerCertificate, roots: () => readonly X509Certificate[]): boolean {
  const unused: X509Certificate[] = [];
  try {
    for (let each = peer; each?.raw && unused.length < CHAIN_MAX; each = each.issuerCertificate) {
      unused.push(new X509Certificate(each.raw));
      if (each.issuerCertificate === each) break;
    }
    let current = unused.shift();
    while (current !== undefined && isCurrent(current)) {
      const child = current;
      if (roots().some((root) => hasSigned(root, child))) return true;
      const at = unused.findIndex((issuer) => issuer.ca && hasSigned(issuer, child));
      current = at < 0 ? undefined : unused.splice(at, 1)[0];
    }
  } catch {
    // A certificate that cannot be parsed proves nothing.
  }
  return false;
}

/** True if `issuer` signed `child`. Never throws, even for an algorithm that the runtime lacks. */
export function hasSigned(issuer: X509Certificate, child: X509Certificate): boolean {
  try {
    return issuer.subject === child.issuer && child.verify(issuer.publicKey);
  } catch {
    return false;
  }
}

const isCurrent = ({ validFrom, validTo }: X509Certificate): boolean =>
  Date.parse(validFrom) <= Date.now() && Date.now() <= Date.parse(validTo);

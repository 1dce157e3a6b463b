// A second check of a peer's certificate chain on Deno and Bun, which accept what `chain-rules.ts` refuses.
// Its rules read a certificate's extensions in strict DER. Anybody can change the encoding outside the signed part, and
// Deno passes that on, so there only plain certificates of version 3 count.
import { X509Certificate } from "node:crypto";
import type { DetailedPeerCertificate } from "node:tls";
import { type DerValue, derValues, nameConstraintsOf, type TlsRole, violation, weakness } from "./chain-rules.ts";
import { KEEPS_ODD_ENCODINGS, REFUSES_CA_AS_LEAF, SKIPS_CHAIN_RULES } from "../workarounds.ts";

const CHAIN_MAX = 10;
/**
 * The most partial paths that are followed. Certificates that share a name and a key can be put in very many orders.
 */
const LINKS_MAX = 100;

const NOT_SIGNED = `its certificate is not signed by a trusted CA${KEEPS_ODD_ENCODINGS ? ", or has version 1 or an odd encoding, which cannot be checked on Deno" : ""}`;

/** True for the codes with which this runtime refuses the chains of `unusual-chain.ts`, among others. */
export const mayBeUnusual = (code: unknown): boolean =>
  REFUSES_CA_AS_LEAF
    ? /^(?:UNABLE_TO_VERIFY_LEAF_SIGNATURE|DEPTH_ZERO_SELF_SIGNED_CERT|UNABLE_TO_GET_ISSUER_CERT_LOCALLY)$/.test(
        String(code),
      )
    : code === "INVALID_PURPOSE";

/** The peer's certificate, then its issuers. @throws if one cannot be parsed, or cannot be checked on Deno. */
export function sentChain(peer: DetailedPeerCertificate): X509Certificate[] {
  if (KEEPS_ODD_ENCODINGS && !isPlainVersion3(peer.raw)) throw new Error(NOT_SIGNED);
  const chain: X509Certificate[] = [];
  for (let each = peer; each?.raw && chain.length < CHAIN_MAX; each = each.issuerCertificate) {
    chain.push(new X509Certificate(each.raw));
    if (each.issuerCertificate === each) break;
  }
  return chain;
}

/** Why a chain that Deno or Bun has accepted is refused after all, or null. Node needs no second check. */
export function chainFault(
  peer: DetailedPeerCertificate,
  roots: readonly X509Certificate[],
  role: TlsRole,
): string | null {
  try {
    const paths = signedPaths(sentChain(peer), roots);
    const faults = paths.map((path) => (SKIPS_CHAIN_RULES ? violation(path, role) : weakness(path)));
    // Deno has checked the name constraints of one of these paths, and does not say of which.
    const areNamesChecked = (path: X509Certificate[]): boolean => {
      const own = nameConstraintsOf(path);
      return own === "" || paths.every((other) => nameConstraintsOf(other) === own);
    };
    const fault = faults.find((each) => each !== null);
    if (paths.some((path, at) => faults[at] === null && (!fault || !SKIPS_CHAIN_RULES || areNamesChecked(path))))
      return null;
    if (fault) return `its certificate is refused, because ${fault}. Replace that certificate`;
  } catch {
    // A certificate that cannot be parsed proves nothing.
  }
  return NOT_SIGNED;
}

/** The ways in which signatures lead from the first certificate to a trusted one, which ends the path. */
function signedPaths(sent: readonly X509Certificate[], roots: readonly X509Certificate[]): X509Certificate[][] {
  // The constraints of an issuer in an odd encoding would go unread.
  const issuers = sent.slice(1).filter((each) => !KEEPS_ODD_ENCODINGS || (each.ca && isPlainVersion3(each.raw)));
  const paths: X509Certificate[][] = [];
  const open = [sent.slice(0, 1)];
  for (let links = 0; links < Math.min(open.length, LINKS_MAX); links++) {
    const path = open[links] as X509Certificate[];
    const child = path.at(-1) as X509Certificate;
    if (roots.some((root) => root.raw.equals(child.raw))) {
      paths.push(path);
      continue;
    }
    for (const root of roots) if (hasSigned(root, child)) paths.push([...path, root]);
    for (const issuer of issuers) if (!path.includes(issuer) && hasSigned(issuer, child)) open.push([...path, issuer]);
  }
  return paths;
}

/** True for version 3 in strict DER, without the rare unique identifiers (RFC 5280, section 4.1). */
export function isPlainVersion3(raw: Uint8Array): boolean {
  const tagsOf = (values: DerValue[]): string => values.map(({ tag }) => tag.toString(16)).join(" ");
  const whole = derValues(raw);
  if (tagsOf(whole) !== "30") return false;
  const parts = derValues(whole[0]!.content);
  if (tagsOf(parts) !== "30 30 3") return false;
  const [signed, algorithm, signature] = parts as [DerValue, DerValue, DerValue];
  const fields = derValues(signed.content);
  return (
    /^a0 2 30 30 30 30 30(?: a3)?$/.test(tagsOf(fields)) &&
    fields[0]!.content.join() === "2,1,2" &&
    fields[2]!.content.join() === algorithm.content.join() &&
    // The count of unused bits.
    signature.content[0] === 0
  );
}

/** True if `issuer` signed `child`. Never throws, even for an algorithm that the runtime lacks. */
export function hasSigned(issuer: X509Certificate, child: X509Certificate): boolean {
  try {
    return issuer.subject === child.issuer && child.verify(issuer.publicKey);
  } catch {
    return false;
  }
}

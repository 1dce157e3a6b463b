// A second check of a server's certificate chain on Deno. If a chain contains an X.509 version 1 certificate, Deno's
// `node:tls` client (2.9) accepts it without checking signatures, so anybody could forge one. Nor does it check
// that a server has the key of such a certificate, so anybody could present a copy of a genuine one. It treats a
// certificate that it cannot decode in the same way, and anybody can change the encoding outside the signed part.
import { X509Certificate } from "node:crypto";
import type { DetailedPeerCertificate, TLSSocket } from "node:tls";

/** Only Deno needs the second check. */
export const IS_DENO: boolean = "Deno" in globalThis;
/** Neither Bun nor Deno. */
export const IS_NODE: boolean = process.versions["bun"] === undefined && !IS_DENO;
const CHAIN_MAX = 10;

/** Why a peer fails `isChainSigned`. */
export const NOT_SIGNED =
  "its certificate is not signed by a trusted authority, or has version 1 or an odd encoding, which are unsafe on Deno";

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

/** The peer's certificate, then its issuers. @throws if one cannot be parsed, or is unsafe on Deno. */
export function sentChain(peer: DetailedPeerCertificate): X509Certificate[] {
  if (IS_DENO && !isPlainVersion3(peer.raw)) throw new Error(NOT_SIGNED);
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
    while (current !== undefined && isCurrent(current)) {
      const child = current;
      if (roots().some((root) => hasSigned(root, child) || root.raw.equals(child.raw))) return true;
      // Deno ignores the constraints of an issuer that it cannot decode.
      const at = unused.findIndex((issuer) => issuer.ca && isPlainVersion3(issuer.raw) && hasSigned(issuer, child));
      current = at < 0 ? undefined : unused.splice(at, 1)[0];
    }
  } catch {
    // A certificate that cannot be parsed proves nothing.
  }
  return false;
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

interface DerValue {
  tag: number;
  content: Uint8Array;
}

/** The values that fill these bytes. None if a length is wrong, is not in its shortest form, or needs three bytes. */
function derValues(bytes: Uint8Array): DerValue[] {
  const values: DerValue[] = [];
  for (let at = 0; at < bytes.length;) {
    const [tag = 0, first = 0x80, second = 0, third = 0] = bytes.subarray(at, at + 4);
    const length = first < 0x80 ? first : first === 0x81 ? second : second * 256 + third;
    const lengthBytes = length < 0x80 ? 0 : length < 256 ? 1 : 2;
    const start = at + 2 + lengthBytes;
    at = start + length;
    if (first !== (lengthBytes === 0 ? length : 0x80 + lengthBytes) || at > bytes.length) return [];
    values.push({ tag, content: bytes.subarray(start, at) });
  }
  return values;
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

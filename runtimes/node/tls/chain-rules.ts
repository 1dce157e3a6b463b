// The rules for a path of certificates (RFC 5280, section 6) that OpenSSL applies, and Deno or Bun does not. Deno takes
// only the name, key and name constraints from a trusted certificate. Bun accepts SHA-1 and the shortest RSA keys.
// Every TLS client loads this file, so it reads the few fields itself, without the large ASN.1 library.
import type { X509Certificate } from "node:crypto";

/** What the peer is in this connection. */
export type TlsRole = "server" | "client";

/** One value of DER (X.690). */
export interface DerValue {
  tag: number;
  content: Uint8Array;
}

interface Extension {
  isCritical: boolean;
  content: Uint8Array;
}

// Object identifiers are in hex, as they are encoded.
const KEY_USAGE = "551d0f";
const BASIC_CONSTRAINTS = "551d13";
const NAME_CONSTRAINTS = "551d1e";
const EXTENDED_USAGE = "551d25";
const ANY_USAGE = "551d2500";
const USAGES: Readonly<Record<TlsRole, string>> = { server: "2b06010505070301", client: "2b06010505070302" };
/** Those that OpenSSL lets be critical: the four above, alternative names, policies, CRL points and Netscape's type. */
const KNOWN = /^(?:551d(?:0f|11|13|1e|1f|20|21|24|25|36)|6086480186f8420101)$/;
/** RSA with MD2, MD4, MD5 or SHA-1, and ECDSA or DSA with SHA-1. */
const WEAK_SIGNATURE = /^(?:2a864886f70d01010[2-5]|2b0e03021d|2a8648ce3d0401|2a8648ce380403)$/;
const KEY_CERT_SIGN = 0x04;
const DIGITAL_SIGNATURE = 0x80;
/** digitalSignature and keyAgreement, and for a server keyEncipherment. One of them is enough. */
const HANDSHAKE_USAGES: Readonly<Record<TlsRole, number>> = { server: 0xa8, client: 0x88 };
/** Go's limit. Newer versions of OpenSSL want 2048. */
const RSA_BITS_MIN = 1024;

/** Why a path from the peer's certificate to a trusted one is too easy to forge, or null. */
export function weakness(path: readonly X509Certificate[]): string | null {
  for (const [depth, each] of path.entries()) {
    if ((each.publicKey.asymmetricKeyDetails?.modulusLength ?? RSA_BITS_MIN) < RSA_BITS_MIN)
      return `${nameOf(each)} has an RSA key that is too short`;
    const algorithm = inside(inside(derValues(each.raw)[0])[1])[0];
    if (depth < path.length - 1 && WEAK_SIGNATURE.test((algorithm?.content ?? new Uint8Array()).toHex()))
      return `${nameOf(each)} is signed with SHA-1 or MD5`;
  }
  return null;
}

/** Why a path breaks the limits that its certificates state, or null. Name constraints are not checked. */
export function violation(path: readonly X509Certificate[], role: TlsRole): string | null {
  for (const [depth, each] of path.entries()) {
    if (!isCurrent(each)) return `${nameOf(each)} is not valid at this time`;
    const fault = depth === 0 ? leafFault(each, role) : issuerFault(each, path.slice(1, depth), role);
    if (fault !== null) return `${nameOf(each)} ${fault}`;
  }
  return null;
}

/** True if the certificate lists no key usage, or one of these. */
function allows(leaf: X509Certificate, usages: number): boolean {
  const [keyUsage] = derValues(extensionsOf(leaf).get(KEY_USAGE)?.content ?? new Uint8Array());
  return keyUsage === undefined || ((keyUsage.content[1] ?? 0) & usages) !== 0;
}

/** False if its key usage lacks digitalSignature. Go ignores that, and other TLS libraries do not. */
export const maySignHandshakes = (leaf: X509Certificate): boolean => allows(leaf, DIGITAL_SIGNATURE);

/** The reason that is given when `maySignHandshakes` is false. */
export const LACKS_SIGNATURE =
  "its key usage lacks digitalSignature, which Consul ignores. Issue the certificate again with digitalSignature";

const leafFault = (leaf: X509Certificate, role: TlsRole): string | null =>
  allows(leaf, HANDSHAKE_USAGES[role]) ? null : `has a key usage that is not for a ${role}`;

/** @param below the CAs between it and the peer's certificate */
function issuerFault(issuer: X509Certificate, below: readonly X509Certificate[], role: TlsRole): string | null {
  const extensions = extensionsOf(issuer);
  const valueOf = (id: string): DerValue | undefined => derValues(extensions.get(id)?.content ?? new Uint8Array())[0];
  for (const [id, { isCritical }] of extensions)
    if (isCritical && !KNOWN.test(id)) return "has an unknown critical extension";
  const [keyUsage, limits, usages] = [KEY_USAGE, BASIC_CONSTRAINTS, EXTENDED_USAGE].map(valueOf);
  if (keyUsage !== undefined && ((keyUsage.content[1] ?? 0) & KEY_CERT_SIGN) === 0) return "may not sign certificates";
  const [flag, length] = inside(limits);
  // An old root has no basic constraints. It shows what it is by its key usage, or by having no extensions.
  const isOldRoot = keyUsage !== undefined || (extensions.size === 0 && issuer.subject === issuer.issuer);
  if (limits === undefined ? !isOldRoot : flag?.tag !== 0x01 || flag.content[0] === 0) return "is not a CA";
  const lengthMax = length?.content.reduce((sum, byte) => sum * 256 + byte, 0) ?? Infinity;
  if (below.filter((each) => each.subject !== each.issuer).length > lengthMax) return "allows fewer intermediates";
  const isFor = ({ content }: DerValue): boolean => [ANY_USAGE, USAGES[role]].includes(content.toHex());
  return usages === undefined || inside(usages).some(isFor) ? null : `is not a CA for ${role}s`;
}

/** All name constraints of a path, for comparing. "" if it has none. */
export const nameConstraintsOf = (path: readonly X509Certificate[]): string =>
  path.map((each) => (extensionsOf(each).get(NAME_CONSTRAINTS)?.content ?? new Uint8Array()).toHex()).join("");

function extensionsOf({ raw }: X509Certificate): Map<string, Extension> {
  const fields = inside(inside(derValues(raw)[0])[0]);
  const found = new Map<string, Extension>();
  for (const each of inside(inside(fields.find(({ tag }) => tag === 0xa3))[0])) {
    const [id, second, third] = inside(each) as [DerValue, DerValue, DerValue?];
    const isCritical = third !== undefined && second.content[0] !== 0;
    found.set(id.content.toHex(), { isCritical, content: (third ?? second).content });
  }
  return found;
}

const nameOf = ({ subject }: X509Certificate): string =>
  JSON.stringify((subject ?? "").replaceAll("\n", ", ").slice(0, 200));

const inside = (value: DerValue | undefined): DerValue[] => (value === undefined ? [] : derValues(value.content));

/** The values that fill these bytes. None if a length is wrong, is not in its shortest form, or needs three bytes. */
export function derValues(bytes: Uint8Array): DerValue[] {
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

/** True from a certificate's first day to its last. */
export const isCurrent = ({ validFrom, validTo }: X509Certificate): boolean =>
  Date.parse(validFrom) <= Date.now() && Date.now() <= Date.parse(validTo);

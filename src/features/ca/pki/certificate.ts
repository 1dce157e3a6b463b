// Reads certificates (RFC 5280). Validating a chain is left to the runtime's TLS.
import { sha1 } from "@noble/hashes/legacy.js";
import {
  AuthorityKeyIdentifier,
  BasicConstraints,
  Certificate,
  ExtendedKeyUsage,
  id_ce_authorityKeyIdentifier,
  id_ce_basicConstraints,
  id_ce_extKeyUsage,
  id_ce_keyUsage,
  id_ce_nameConstraints,
  id_ce_subjectKeyIdentifier,
  KeyUsage,
  KeyUsageFlags,
  NameConstraints,
  SubjectKeyIdentifier,
} from "@peculiar/asn1-x509";
import { fromDer, fromPem, toPem } from "./encoding.ts";
import { commonNameOf, findExtension, readSubject } from "./subject.ts";
import type { CertificateInfo } from "./types.ts";

/** The extended key usages serverAuth, clientAuth and anyExtendedKeyUsage. */
const TLS_PURPOSE = /^(?:1\.3\.6\.1\.5\.5\.7\.3\.[12]|2\.5\.29\.37\.0)$/;

/** The ASN.1 structure of the first certificate in the text. */
export function parseCertificate(text: string): Certificate {
  return fromDer(fromPem(text, "CERTIFICATE")[0].der, Certificate, "certificate");
}

/** See `Pki.readCertificate`. */
export function readCertificate(text: string): CertificateInfo {
  return describe(fromPem(text, "CERTIFICATE")[0].der);
}

/** See `Pki.readCertificates`. */
export function readCertificates(text: string): CertificateInfo[] {
  return fromPem(text, "CERTIFICATE").map(({ der }) => describe(der));
}

function describe(der: Uint8Array): CertificateInfo {
  const { tbsCertificate } = fromDer(der, Certificate, "certificate");
  const { subject, subjectPublicKeyInfo, issuer, serialNumber, validity, extensions = [] } = tbsCertificate;
  const authority = findExtension(extensions, id_ce_authorityKeyIdentifier, AuthorityKeyIdentifier);
  const permitted = findExtension(extensions, id_ce_nameConstraints, NameConstraints)?.permittedSubtrees ?? [];
  const usage = findExtension(extensions, id_ce_keyUsage, KeyUsage)?.toNumber() ?? KeyUsageFlags.keyCertSign;
  const purposes = findExtension(extensions, id_ce_extKeyUsage, ExtendedKeyUsage);
  return {
    ...readSubject(subject, subjectPublicKeyInfo, extensions),
    pem: toPem("CERTIFICATE", der),
    serial: BigInt(`0x0${new Uint8Array(serialNumber).toHex()}`),
    notBeforeMs: validity.notBefore.getTime().getTime(),
    notAfterMs: validity.notAfter.getTime().getTime(),
    issuerCommonName: commonNameOf(issuer),
    subjectKeyId: colonHex(findExtension(extensions, id_ce_subjectKeyIdentifier, SubjectKeyIdentifier)?.buffer),
    authorityKeyId: colonHex(authority?.keyIdentifier?.buffer),
    fingerprint: colonHex(sha1(der)),
    permittedDomains: [...permitted].flatMap(({ base }) => base.dNSName ?? []),
    maySign: (usage & KeyUsageFlags.keyCertSign) !== 0 && (purposes?.some((oid) => TLS_PURPOSE.test(oid)) ?? true),
    pathLength: findExtension(extensions, id_ce_basicConstraints, BasicConstraints)?.pathLenConstraint ?? Infinity,
  };
}

function colonHex(bytes: ArrayBuffer | Uint8Array | undefined): string {
  return bytes === undefined ? "" : new Uint8Array(bytes).toHex().replaceAll(/..(?!$)/g, "$&:");
}

// Reads certificates (RFC 5280). Validating a chain is left to the runtime's TLS.
import { sha1 } from "@noble/hashes/legacy.js";
import {
  AuthorityKeyIdentifier,
  Certificate,
  id_ce_authorityKeyIdentifier,
  id_ce_nameConstraints,
  id_ce_subjectKeyIdentifier,
  NameConstraints,
  SubjectKeyIdentifier,
} from "@peculiar/asn1-x509";
import { equal, hex } from "../util/bytes.ts";
import { fromDer, fromPem, toDer, toPem } from "./encoding.ts";
import { verify } from "./signature.ts";
import { commonNameOf, findExtension, readSubject } from "./subject.ts";
import type { CertificateInfo } from "./types.ts";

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

/** See `Pki.isSignedBy`. */
export async function isSignedBy(certificate: string, issuer: string): Promise<boolean> {
  const { tbsCertificate, tbsCertificateRaw, signatureAlgorithm, signatureValue } = parseCertificate(certificate);
  const { subject, subjectPublicKeyInfo } = parseCertificate(issuer).tbsCertificate;
  if (!equal(toDer(tbsCertificate.issuer), toDer(subject))) return false;
  return verify(subjectPublicKeyInfo, signatureAlgorithm, signatureValue, tbsCertificateRaw as ArrayBuffer);
}

function describe(der: Uint8Array): CertificateInfo {
  const { tbsCertificate } = fromDer(der, Certificate, "certificate");
  const { subject, subjectPublicKeyInfo, issuer, serialNumber, validity, extensions = [] } = tbsCertificate;
  const authority = findExtension(extensions, id_ce_authorityKeyIdentifier, AuthorityKeyIdentifier);
  const permitted = findExtension(extensions, id_ce_nameConstraints, NameConstraints)?.permittedSubtrees ?? [];
  return {
    ...readSubject(subject, subjectPublicKeyInfo, extensions),
    pem: toPem("CERTIFICATE", der),
    serial: BigInt(`0x0${hex(new Uint8Array(serialNumber))}`),
    notBeforeMs: validity.notBefore.getTime().getTime(),
    notAfterMs: validity.notAfter.getTime().getTime(),
    issuerCommonName: commonNameOf(issuer),
    subjectKeyId: colonHex(findExtension(extensions, id_ce_subjectKeyIdentifier, SubjectKeyIdentifier)?.buffer),
    authorityKeyId: colonHex(authority?.keyIdentifier?.buffer),
    fingerprint: colonHex(sha1(der)),
    permittedDomains: [...permitted].flatMap(({ base }) => base.dNSName ?? []),
  };
}

function colonHex(bytes: ArrayBuffer | Uint8Array | undefined): string {
  return bytes === undefined ? "" : hex(new Uint8Array(bytes)).replaceAll(/..(?!$)/g, "$&:");
}

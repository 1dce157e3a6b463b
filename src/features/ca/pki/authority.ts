// Certificate authorities: self-signed roots, leaf certificates and cross-signing (RFC 5280). The extensions match
// those in the certificates that Consul makes.
import { sha256 } from "@noble/hashes/sha2.js";
import * as x509 from "@peculiar/asn1-x509";
import { invalid } from "../../../types/error.ts";
import { equal } from "../../../util/bytes.ts";
import { parseCertificate, readCertificate } from "./certificate.ts";
import { fromDer, fromPem, toDer, toInteger, toPem } from "./encoding.ts";
import type { SigningKey } from "./key.ts";
import { openKey } from "./key.ts";
import { schemeOf, sign } from "./signature.ts";
import { alternativeNames, distinguishedName, dnsName, extension, findExtension } from "./subject.ts";
import type { Authority, AuthorityOptions, LeafOptions, Terms } from "./types.ts";

const { digitalSignature, keyEncipherment, keyCertSign, cRLSign } = x509.KeyUsageFlags;
const USAGES = { server: x509.id_kp_serverAuth, client: x509.id_kp_clientAuth };
const CRITICAL = { critical: true };
/** The range of times that X.509 can encode. */
const TIME_MS_MIN = Date.UTC(1950, 0);
const TIME_MS_MAX = Date.UTC(10_000, 0) - 1;

interface Issuer {
  name: x509.Name;
  key: SigningKey;
  keyId: ArrayBuffer | Uint8Array | undefined;
}

/** The part of a certificate that does not depend on its issuer. */
interface Content {
  subject: x509.Name;
  publicKey: x509.SubjectPublicKeyInfo;
  extensions: readonly x509.Extension[];
}

/** See `Pki.createAuthority`. */
export async function createAuthority(privateKey: string, options: AuthorityOptions): Promise<string> {
  const { commonName, permittedDomains = [] } = options;
  if (commonName === "") throw invalid("a CA needs a common name");
  const key = await openKey(privateKey);
  const { publicKey } = key;
  const subject = distinguishedName(commonName);
  const extensions = [...keyExtensions(publicKey, "authority"), ...alternativeNames(options)];
  if (permittedDomains.length > 0) {
    const subtrees = permittedDomains.map((domain) => new x509.GeneralSubtree({ base: dnsName(domain) }));
    const constraints = new x509.NameConstraints({ permittedSubtrees: new x509.GeneralSubtrees(subtrees) });
    extensions.push(extension(x509.id_ce_nameConstraints, constraints, CRITICAL));
  }
  return certify({ name: subject, key, keyId: keyIdOf(publicKey) }, { subject, publicKey, extensions }, options);
}

/** See `Pki.openAuthority`. */
export async function openAuthority(certificate: string, privateKey: string): Promise<Authority> {
  const { subject, publicKey, extensions } = authorityContent(certificate);
  const key = await openKey(privateKey);
  if (!equal(toDer(key.publicKey), toDer(publicKey)))
    throw invalid("the private key does not belong to the CA certificate");
  const keyId = findExtension(extensions, x509.id_ce_subjectKeyIdentifier, x509.SubjectKeyIdentifier)?.buffer;
  const issuer: Issuer = { name: subject, key, keyId };
  return {
    certificate: readCertificate(certificate),
    issue: async (leafKey, options) => certify(issuer, leafContent(leafKey, options), options),
    crossSign: async (other, terms) => certify(issuer, authorityContent(other), terms),
  };
}

function authorityContent(certificate: string): Content {
  const { subject, subjectPublicKeyInfo, extensions = [] } = parseCertificate(certificate).tbsCertificate;
  if (!findExtension(extensions, x509.id_ce_basicConstraints, x509.BasicConstraints)?.cA)
    throw invalid("the certificate is not a CA certificate");
  const kept = [...extensions].filter(({ extnID }) => extnID !== x509.id_ce_authorityKeyIdentifier);
  return { subject, publicKey: subjectPublicKeyInfo, extensions: kept };
}

function leafContent(key: string, options: LeafOptions): Content {
  const { commonName, usages = ["server", "client"] } = options;
  const publicKey = fromDer(fromPem(key, "PUBLIC KEY")[0].der, x509.SubjectPublicKeyInfo, "public key");
  const extensions = [...keyExtensions(publicKey, "leaf"), ...alternativeNames(options)];
  if (usages.length > 0)
    extensions.push(extension(x509.id_ce_extKeyUsage, new x509.ExtendedKeyUsage(usages.map((each) => USAGES[each]))));
  return { subject: distinguishedName(commonName), publicKey, extensions };
}

function keyExtensions(publicKey: x509.SubjectPublicKeyInfo, role: "authority" | "leaf"): x509.Extension[] {
  const usage = digitalSignature | (role === "authority" ? keyCertSign | cRLSign : keyEncipherment);
  return [
    extension(x509.id_ce_keyUsage, new x509.KeyUsage(usage), CRITICAL),
    extension(x509.id_ce_basicConstraints, new x509.BasicConstraints({ cA: role === "authority" }), CRITICAL),
    extension(x509.id_ce_subjectKeyIdentifier, new x509.SubjectKeyIdentifier(keyIdOf(publicKey))),
  ];
}

function keyIdOf(publicKey: x509.SubjectPublicKeyInfo): Uint8Array {
  return sha256(toDer(publicKey));
}

async function certify(issuer: Issuer, content: Content, { serial, notBeforeMs, notAfterMs }: Terms): Promise<string> {
  if (serial <= 0n || serial >= 2n ** 159n) throw invalid("the serial number must be positive and below 2^159");
  if (!(notBeforeMs < notAfterMs)) throw invalid("the validity must end after it starts");
  if (notBeforeMs < TIME_MS_MIN || notAfterMs > TIME_MS_MAX)
    throw invalid("the validity must be within the years 1950 to 9999");
  const extensions = new x509.Extensions([...content.extensions]);
  if (issuer.keyId !== undefined) {
    const keyIdentifier = new x509.KeyIdentifier(issuer.keyId);
    extensions.push(extension(x509.id_ce_authorityKeyIdentifier, new x509.AuthorityKeyIdentifier({ keyIdentifier })));
  }
  const signatureAlgorithm = schemeOf(issuer.key);
  const tbsCertificate = new x509.TBSCertificate({
    version: x509.Version.v3,
    serialNumber: toInteger(Uint8Array.fromHex(serial.toString(16).padStart(40, "0"))),
    signature: signatureAlgorithm,
    issuer: issuer.name,
    validity: new x509.Validity({ notBefore: new Date(notBeforeMs), notAfter: new Date(notAfterMs) }),
    subject: content.subject,
    subjectPublicKeyInfo: content.publicKey,
    extensions,
  });
  const signatureValue = await sign(issuer.key, tbsCertificate);
  return toPem("CERTIFICATE", toDer(new x509.Certificate({ tbsCertificate, signatureAlgorithm, signatureValue })));
}

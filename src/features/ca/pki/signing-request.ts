// Certificate signing requests (PKCS #10, RFC 2986).
import { Attributes, CertificationRequest, CertificationRequestInfo } from "@peculiar/asn1-csr";
import { Attribute, Extensions } from "@peculiar/asn1-x509";
import { invalid } from "../../../types/error.ts";
import { fromDer, fromPem, toDer, toPem } from "./encoding.ts";
import { openKey } from "./key.ts";
import { schemeOf, sign, verify } from "./signature.ts";
import { alternativeNames, distinguishedName, readSubject } from "./subject.ts";
import type { CertificateNames, CertificateSubject } from "./types.ts";

const LABEL = "CERTIFICATE REQUEST";
const EXTENSION_REQUEST = "1.2.840.113549.1.9.14";

/** See `Pki.createRequest`. */
export async function createRequest(privateKey: string, names: Partial<CertificateNames>): Promise<string> {
  const key = await openKey(privateKey);
  const extensions = alternativeNames(names);
  const attributes = new Attributes();
  if (extensions.length > 0)
    attributes.push(new Attribute({ type: EXTENSION_REQUEST, values: [toDer(new Extensions(extensions)).buffer] }));
  const info = new CertificationRequestInfo({
    subject: distinguishedName(names.commonName),
    subjectPKInfo: key.publicKey,
    attributes,
  });
  const request = new CertificationRequest({
    certificationRequestInfo: info,
    signatureAlgorithm: schemeOf(key),
    signature: await sign(key, info),
  });
  return toPem(LABEL, toDer(request));
}

/** See `Pki.readRequest`. */
export async function readRequest(text: string): Promise<CertificateSubject> {
  const request = fromDer(fromPem(text, LABEL)[0].der, CertificationRequest, "certificate request");
  const { subject, subjectPKInfo, attributes } = request.certificationRequestInfo;
  const signed = request.certificationRequestInfoRaw as ArrayBuffer;
  if (!(await verify(subjectPKInfo, request.signatureAlgorithm, request.signature, signed)))
    throw invalid("the certificate request was not signed by its own key");
  const extensions = [...attributes]
    .flatMap(({ type, values }) => (type === EXTENSION_REQUEST ? values : []))
    .flatMap((der) => fromDer(der, Extensions, "list of extensions"));
  return readSubject(subject, subjectPKInfo, extensions);
}

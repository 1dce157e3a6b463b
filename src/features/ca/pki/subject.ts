// The names and extensions that certificates and signing requests share (RFC 5280, sections 4.1.2.6 and 4.2).
import { OctetString } from "@peculiar/asn1-schema";
import type { SubjectPublicKeyInfo } from "@peculiar/asn1-x509";
import {
  AttributeTypeAndValue,
  AttributeValue,
  BasicConstraints,
  Extension,
  GeneralName,
  id_ce_basicConstraints,
  id_ce_subjectAltName,
  Name,
  RelativeDistinguishedName,
  SubjectAlternativeName,
} from "@peculiar/asn1-x509";
import { invalid } from "../../../types/error.ts";
import { formatIp, parseIp } from "../../../util/ip-address.ts";
import { quote } from "../../../util/quote.ts";
import { fromDer, toDer, toPem } from "./encoding.ts";
import { kindOf } from "./key.ts";
import type { CertificateNames, CertificateSubject } from "./types.ts";

const COMMON_NAME = "2.5.4.3";
const TEXT_KINDS = ["dNSName", "iPAddress", "uniformResourceIdentifier", "rfc822Name"] as const;
const VISIBLE_ASCII = /^[!-~]+$/;

/** Wraps an ASN.1 structure as an extension. */
export function extension(extnID: string, value: object, { critical = false }: { critical?: boolean } = {}): Extension {
  return new Extension({ extnID, critical, extnValue: new OctetString(toDer(value)) });
}

/** Parses an extension if it is present. Refuses a repeated one, which could hide names from the caller. */
export function findExtension<T>(extensions: readonly Extension[], oid: string, type: new () => T): T | undefined {
  const [first, second] = [...extensions].filter(({ extnID }) => extnID === oid);
  if (second !== undefined) throw invalid(`the extension ${oid} appears more than once`);
  return first && fromDer(first.extnValue.buffer, type, `extension ${oid}`);
}

/** A distinguished name that has only a common name, or is empty. */
export function distinguishedName(commonName: string = ""): Name {
  if (commonName === "") return new Name();
  const value = new AttributeValue({ utf8String: commonName });
  return new Name([new RelativeDistinguishedName([new AttributeTypeAndValue({ type: COMMON_NAME, value })])]);
}

/** Encodes a DNS name. */
export function dnsName(name: string): GeneralName {
  if (!VISIBLE_ASCII.test(name)) throw invalid(`invalid DNS name ${quote(name)}: use ASCII without spaces`);
  return new GeneralName({ dNSName: name });
}

function ipName(text: string): GeneralName {
  const address = parseIp(text);
  if (address === null) throw invalid(`invalid IP address ${quote(text)}`);
  return new GeneralName({ iPAddress: formatIp(address) });
}

function uriName(uri: string): GeneralName {
  if (!VISIBLE_ASCII.test(uri) || !URL.canParse(uri)) throw invalid(`invalid URI ${quote(uri)}`);
  return new GeneralName({ uniformResourceIdentifier: uri });
}

/** The extension with the alternative names, or an empty list if there are none. */
export function alternativeNames({
  commonName,
  dnsNames = [],
  ipAddresses = [],
  uris = [],
}: Partial<CertificateNames>): Extension[] {
  const names = [...dnsNames.map(dnsName), ...ipAddresses.map(ipName), ...uris.map(uriName)];
  if (names.length === 0 && !commonName) throw invalid("a certificate needs at least one name");
  if (names.length === 0) return [];
  // The RFC makes the extension critical when the subject is empty.
  return [extension(id_ce_subjectAltName, new SubjectAlternativeName(names), { critical: !commonName })];
}

function attributesOf(name: Name): CertificateSubject["attributes"] {
  return [...name].flatMap((part) => Array.from(part, ({ type, value }) => [type, value.toString()] as const));
}

/** The common name, or "". If there are several the last one counts, as in Go. */
export function commonNameOf(name: Name): string {
  return attributesOf(name).findLast(([oid]) => oid === COMMON_NAME)?.[1] ?? "";
}

/** Collects the key and every name. */
export function readSubject(
  name: Name,
  publicKey: SubjectPublicKeyInfo,
  extensions: readonly Extension[],
): CertificateSubject {
  const names = [...(findExtension(extensions, id_ce_subjectAltName, SubjectAlternativeName) ?? [])];
  const ofKind = (kind: (typeof TEXT_KINDS)[number]): string[] => names.flatMap((each) => each[kind] ?? []);
  return {
    commonName: commonNameOf(name),
    dnsNames: ofKind("dNSName"),
    ipAddresses: ofKind("iPAddress"),
    uris: ofKind("uniformResourceIdentifier"),
    emails: ofKind("rfc822Name"),
    otherNames: names
      .filter((each) => TEXT_KINDS.every((kind) => each[kind] === undefined))
      .map((each) => Object.entries(each).find(([, value]) => value !== undefined)?.[0] ?? "unknown"),
    attributes: attributesOf(name),
    isAuthority: findExtension(extensions, id_ce_basicConstraints, BasicConstraints)?.cA ?? false,
    publicKey: toPem("PUBLIC KEY", toDer(publicKey)),
    keyKind: kindOf(publicKey),
  };
}

// Requests for leaf certificates: how an agent makes one, and which names the CA accepts in it.
// https://github.com/spiffe/spiffe/blob/main/standards/X509-SVID.md
import type { AgentConfig } from "../../config/config-types.ts";
import { DNS_NAME, isReservedName } from "../../config/server-names.ts";
import { invalid } from "../../types/error.ts";
import { quote } from "../../util/quote.ts";
import { loadPki, type CertificateNames, type CertificateSubject } from "./pki/index.ts";

/** Whom a certificate is for. The token needs write access to this service or node. */
export interface CertificateHolderId {
  readonly kind: "service" | "node";
  readonly name: string;
}

/** A holder and its PKCS #10 request. */
export interface SigningRequest extends CertificateHolderId {
  readonly csr: string;
}

/** What the CA returns. Times are milliseconds since the epoch. */
export interface Issued {
  /** The certificate. After a rotation, the cross-signed root follows it. */
  readonly chain: string;
  readonly uri: string;
  /** In hex. */
  readonly serial: string;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  readonly rootId: string;
  /** All trusted roots. */
  readonly roots: readonly string[];
}

/** The characters that SPIFFE allows in a path segment. */
const HOLDER_NAME = /^\w[\w.-]{0,255}$/;
const CSR_LENGTH_MAX = 16 * 1024;

/** @throws OperationalError `invalid-request` if the holder cannot have a SPIFFE ID. */
export function checkHolder({ kind, name }: CertificateHolderId): void {
  if ((kind !== "service" && kind !== "node") || typeof name !== "string")
    throw invalid("a certificate must be for a service or a node");
  if (!HOLDER_NAME.test(name))
    throw invalid(
      `the ${kind} name ${quote(name)} cannot be used in a certificate: use letters, digits, "-", "_" and "."`,
    );
}

/** The path of a holder's SPIFFE ID. */
export const spiffePath = ({ kind, name }: CertificateHolderId, datacenter: string): string =>
  kind === "service" ? `/ns/default/dc/${datacenter}/svc/${name}` : `/agent/client/dc/${datacenter}/id/${name}`;

/** Generates a key and a request for it. The CA fills in its trust domain, which a new agent does not know. */
export async function newSigningRequest(
  holder: CertificateHolderId,
  datacenter: string,
  names: Partial<CertificateNames> = {},
): Promise<{ key: string; request: SigningRequest }> {
  checkHolder(holder);
  const pki = await loadPki();
  const key = await pki.generateKey();
  const csr = await pki.createRequest(key, {
    ...names,
    uris: [`spiffe://unknown.consul${spiffePath(holder, datacenter)}`],
  });
  return { key, request: { ...holder, csr } };
}

/** Parses a request. @throws OperationalError `invalid-request` if it asks for anything that is not allowed. */
export async function acceptedSubject(request: SigningRequest, config: AgentConfig): Promise<CertificateSubject> {
  checkHolder(request);
  if (typeof request.csr !== "string" || request.csr.length > CSR_LENGTH_MAX)
    throw invalid(`the CSR must be PEM text of at most ${CSR_LENGTH_MAX} characters`);
  const subject = await (await loadPki()).readRequest(request.csr);
  const { uris, dnsNames, ipAddresses, emails, otherNames, keyKind } = subject;
  const path = spiffePath(request, config.datacenter);
  if (uris.length !== 1) throw invalid(`CSR SAN contains an invalid number of URIs: ${uris.length}`);
  if (/^spiffe:\/\/[^/]+(.*)$/.exec(uris[0] as string)?.[1] !== path)
    throw invalid(`the CSR's URI must be a SPIFFE ID with the path ${path}`);
  if (subject.isAuthority || emails.length + otherNames.length > 0)
    throw invalid("a CSR can only ask for a leaf with a URI, DNS names and IP addresses");
  if (request.kind === "service" && dnsNames.length + ipAddresses.length > 0)
    throw invalid("a service's certificate cannot have DNS names or IP addresses");
  if (keyKind === null || (keyKind.type === "rsa" && keyKind.bits < 2048))
    throw invalid("the CSR needs an EC key, or an RSA key with at least 2048 bits");
  for (const name of dnsNames) {
    if (!DNS_NAME.test(name)) throw invalid(`${quote(name)} is not a valid DNS name`);
    if (isReservedName(name, config)) throw invalid(`the DNS name ${quote(name)} is reserved for servers`);
  }
  return subject;
}

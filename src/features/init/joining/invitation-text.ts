// An invitation as people pass it on: `pci1_`, and then in base64url the CA's hash, the secret, where the
// servers are, and a checksum. Once the CA has been replaced, it starts with `pci2_` and also has the CA.
import { sha256 } from "@noble/hashes/sha2.js";
import { invalid } from "../../../types/error.ts";
import { decodeBase64, decodeBase64Url, encodeBase64Url } from "../../../util/base64.ts";
import { concat, equal, text, utf8 } from "../../../util/bytes.ts";
import { WORKER_PREFIX } from "../../invited-worker/invitation.ts";

/** What an invitation says. */
export interface InvitationText {
  /** The SHA-256 of the CA's certificate, in DER. */
  readonly authorityHash: Uint8Array;
  /** That certificate, if the servers do not show it in their handshakes. */
  readonly authority?: Uint8Array;
  readonly secret: Uint8Array;
  readonly datacenter: string;
  readonly domain: string;
  /** The servers' `host:port`. */
  readonly servers: readonly string[];
  /** It stands for the secret of client agents. */
  readonly isSecret?: boolean;
}

/** The length of a secret. */
export const SECRET_BYTES = 32;
const PREFIX = "pci1_";
const WITH_AUTHORITY = "pci2_";
const HASH_BYTES = 32;
/** The length of `checksumOf`. */
export const CHECKSUM_BYTES = 4;

/** Finds a wrong or missing character. */
export const checksumOf = (bytes: Uint8Array): Uint8Array => sha256(bytes).subarray(0, CHECKSUM_BYTES);

/** What the store keeps of a secret or a public key. */
export const digestOf = (bytes: Uint8Array): string => sha256(bytes).toHex();

/** One word, without characters that a shell reads. */
export function formatInvitation({
  authorityHash,
  authority,
  secret,
  datacenter,
  domain,
  servers,
}: InvitationText): string {
  const words = [...(authority ? [encodeBase64Url(authority)] : []), datacenter, domain, ...servers];
  const body = concat([authorityHash, secret, utf8(words.join(" "))]);
  return (authority ? WITH_AUTHORITY : PREFIX) + encodeBase64Url(concat([body, checksumOf(body)]));
}

/** What mail, chat and editors put around an invitation or between its lines. None of it can be part of one. */
const WRAPPING = /[\s<>`\u00b4*\p{Quotation_Mark}\p{Cf}]/gu;
/** The first line of a code block, which may name a language. */
const FENCE = /^[\s>]*(?:`{3,}|~{3,}) *(?:(?!pci)[\w-]+[ \r]*\n)?/;

/** The text's first word without its wrapping, and whether something ends it, such as a full stop or a fence. */
export function unwrapped(given: string): { word: string; isClosed: boolean } {
  const inner = given.replace(FENCE, "");
  const bare = inner.replaceAll(WRAPPING, "");
  const word = /^[\w=+/-]*/.exec(bare)![0];
  const closing = word === "" ? /^(?:\p{Quotation_Mark}\s*\p{Quotation_Mark}|`\s*`+)$/u : /[`\p{Quotation_Mark}]$/u;
  return { word, isClosed: word !== bare || closing.test(inner.trim()) };
}

/** True once the text holds a whole invitation, or can no longer become one. */
export function isPasteOver(given: string): boolean {
  const { word, isClosed } = unwrapped(given);
  if (isClosed || ![PREFIX, WITH_AUTHORITY].some((prefix) => prefix.startsWith(word.slice(0, prefix.length))))
    return true;
  try {
    return Boolean(parseInvitation(given));
  } catch {
    // Only text stands between the secret and the checksum. Four characters encode three bytes.
    const encoded = word.slice(PREFIX.length);
    const bytes = bytesOf(encoded.slice(0, encoded.length - (encoded.length % 4)));
    return bytes.subarray(HASH_BYTES + SECRET_BYTES, -CHECKSUM_BYTES).some((byte) => byte < 0x20 || byte > 0xf4);
  }
}

/** Line breaks, spaces, quotes and code fences are ignored. @throws OperationalError, which never shows the text. */
export function parseInvitation(given: string): InvitationText {
  const { word } = unwrapped(given);
  const hasAuthority = word.startsWith(WITH_AUTHORITY);
  const isKnown = hasAuthority || word.startsWith(PREFIX);
  if (word.startsWith(WORKER_PREFIX))
    throw invalid("This invitation is for a Worker: make it that Worker's secret PROCONSUL_INVITATION");
  if (/^(?:PROCONSUL_SECRET=)?pcs\d+_/.test(word))
    throw invalid("This is a secret, and not an invitation: start the agent with it in PROCONSUL_SECRET");
  if (/^pci\d+_/.test(word) && !isKnown)
    throw invalid("This invitation comes from a newer version: upgrade this program");
  if (!isKnown)
    throw invalid(`This is not an invitation, which starts with ${PREFIX}: get one with "proconsul invite create"`);
  const bytes = bytesOf(word.slice(PREFIX.length));
  const body = bytes.subarray(0, -CHECKSUM_BYTES);
  const words = text(body.subarray(HASH_BYTES + SECRET_BYTES)).split(" ");
  const authority = hasAuthority && bytesOf(words.shift() ?? "");
  const [datacenter = "", domain = "", ...servers] = words;
  if (!equal(checksumOf(body), bytes.subarray(-CHECKSUM_BYTES)) || servers.length === 0)
    throw invalid("The invitation is incomplete or has a wrong character: copy all of it again");
  const secret = body.slice(HASH_BYTES, HASH_BYTES + SECRET_BYTES);
  return {
    authorityHash: body.slice(0, HASH_BYTES),
    secret,
    datacenter,
    domain,
    servers,
    ...(authority && { authority }),
  };
}

/** Whether the invitation pins one of the certificates in this PEM text. */
export const isOfAuthority = ({ authorityHash }: InvitationText, pem: string): boolean =>
  Array.from(pem.matchAll(/-----BEGIN CERTIFICATE-----([^-]*)/g)).some(([, body = ""]) =>
    equal(sha256(decodeBase64(body.replaceAll(/\s/g, ""))), authorityHash),
  );

/** Decodes base64url. Empty if it is invalid. */
export function bytesOf(encoded: string): Uint8Array {
  try {
    return decodeBase64Url(encoded);
  } catch {
    return new Uint8Array(0);
  }
}

// PEM text (RFC 7468) and DER bytes, with errors that name the bad input but never quote it, since it may be a key.
import { AsnConvert } from "@peculiar/asn1-schema";
import { invalid } from "../../../types/error.ts";
import { decodeBase64 } from "../../../util/base64.ts";
import { concat } from "../../../util/bytes.ts";

/** Bytes that Web Crypto accepts. */
export type Bytes = Uint8Array<ArrayBuffer>;

/** Formats one PEM block, with a final newline. */
export function toPem(label: string, der: Uint8Array): string {
  return `-----BEGIN ${label}-----\n${der.toBase64().replaceAll(/.{1,64}/g, "$&\n")}-----END ${label}-----\n`;
}

interface Block {
  label: string;
  der: Bytes;
}

/** Returns the blocks whose label ends with `kind`, and ignores all other text. Throws if there are none. */
export function fromPem(text: string, kind: string): [Block, ...Block[]] {
  const blocks: Block[] = [];
  for (const [, label = "", body = ""] of text.matchAll(/-----BEGIN ([A-Z ]+)-----([^-]*)-----END \1-----/g)) {
    if (!label.endsWith(kind)) continue;
    try {
      blocks.push({ label, der: decodeBase64(body.replaceAll(/\s/g, "")) });
    } catch (error) {
      throw invalid(`the ${kind.toLowerCase()} is not valid base64`, error);
    }
  }
  const [first, ...rest] = blocks;
  if (first === undefined) throw invalid(`no PEM-encoded ${kind.toLowerCase()} found`);
  return [first, ...rest];
}

/** Encodes an ASN.1 structure. */
export function toDer(value: object): Bytes {
  return new Uint8Array(AsnConvert.serialize(value));
}

/** Decodes an ASN.1 structure. `what` names it in the error. */
export function fromDer<T>(der: ArrayBuffer | Uint8Array, type: new () => T, what: string): T {
  try {
    return AsnConvert.parse(der, type);
  } catch (error) {
    throw invalid(`the ${what} is malformed`, error);
  }
}

/** Drops the leading zeros of a big-endian number. */
export function trimZeros(bytes: Uint8Array): Uint8Array {
  return bytes.subarray(bytes.findIndex((byte) => byte !== 0));
}

/** Encodes an unsigned big-endian number as the content of a DER integer, which is signed and has no padding. */
export function toInteger(unsigned: Uint8Array): ArrayBuffer {
  const digits = trimZeros(unsigned);
  return concat([new Uint8Array((digits[0] ?? 0) >> 7), digits]).buffer;
}

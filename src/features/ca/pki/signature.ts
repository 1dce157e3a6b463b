// Signatures on certificates and signing requests (RFC 4055, RFC 5758). Web Crypto gives an ECDSA signature as two
// fixed-width numbers, while X.509 wants a DER sequence.
import { ECDSASigValue, id_ecdsaWithSHA256, id_ecdsaWithSHA384, id_ecdsaWithSHA512 } from "@peculiar/asn1-ecc";
import { id_sha256WithRSAEncryption, id_sha384WithRSAEncryption, id_sha512WithRSAEncryption } from "@peculiar/asn1-rsa";
import type { SubjectPublicKeyInfo } from "@peculiar/asn1-x509";
import { AlgorithmIdentifier } from "@peculiar/asn1-x509";
import { invalid } from "../../../types/error.ts";
import { assert } from "../../../util/assert.ts";
import { concat } from "../../../util/bytes.ts";
import type { Bytes } from "./encoding.ts";
import { fromDer, toDer, toInteger, trimZeros } from "./encoding.ts";
import type { KeyAlgorithm, SigningKey } from "./key.ts";
import { algorithmOf, curveBits, subtle } from "./key.ts";

const SCHEMES: readonly (KeyAlgorithm & { oid: string })[] = [
  { oid: id_ecdsaWithSHA256, name: "ECDSA", hash: "SHA-256" },
  { oid: id_ecdsaWithSHA384, name: "ECDSA", hash: "SHA-384" },
  { oid: id_ecdsaWithSHA512, name: "ECDSA", hash: "SHA-512" },
  { oid: id_sha256WithRSAEncryption, name: "RSASSA-PKCS1-v1_5", hash: "SHA-256" },
  { oid: id_sha384WithRSAEncryption, name: "RSASSA-PKCS1-v1_5", hash: "SHA-384" },
  { oid: id_sha512WithRSAEncryption, name: "RSASSA-PKCS1-v1_5", hash: "SHA-512" },
];

/** The signature algorithm that `sign` uses with this key. */
export function schemeOf({ algorithm: { name, hash } }: SigningKey): AlgorithmIdentifier {
  const scheme = SCHEMES.find((each) => each.name === name && each.hash === hash);
  assert(scheme !== undefined, "every supported key has a signature scheme");
  return new AlgorithmIdentifier({ algorithm: scheme.oid, parameters: name === "ECDSA" ? undefined : null });
}

/** Signs the DER form of an ASN.1 structure. */
export async function sign({ key, algorithm }: SigningKey, value: object): Promise<ArrayBuffer> {
  const signature = await subtle().sign(algorithm, key, toDer(value));
  if (algorithm.name !== "ECDSA") return signature;
  const width = signature.byteLength / 2;
  const numberAt = (at: number): ArrayBuffer => toInteger(new Uint8Array(signature, at, width));
  return toDer(new ECDSASigValue({ r: numberAt(0), s: numberAt(width) })).buffer;
}

/** Returns whether the signature is right. Throws if the key or algorithm is unusable. */
export async function verify(
  publicKey: SubjectPublicKeyInfo,
  { algorithm: oid }: AlgorithmIdentifier,
  signature: ArrayBuffer,
  signed: ArrayBuffer,
): Promise<boolean> {
  const scheme = SCHEMES.find((each) => each.oid === oid);
  if (scheme === undefined)
    throw invalid(`unsupported signature algorithm ${oid}: use ECDSA or RSA PKCS #1 with SHA-2`);
  const algorithm = { ...algorithmOf(publicKey.algorithm), hash: scheme.hash };
  if (algorithm.name !== scheme.name) return false;
  const bits = curveBits(publicKey.algorithm);
  const raw = bits === undefined ? signature : fixedWidth(signature, Math.ceil(bits / 8));
  if (raw === null) return false;
  try {
    const key = await subtle().importKey("spki", toDer(publicKey), algorithm, false, ["verify"]);
    return await subtle().verify(algorithm, key, raw, signed);
  } catch (error) {
    throw invalid(`the public key cannot be used: ${(error as Error).message}`, error);
  }
}

function fixedWidth(signature: ArrayBuffer, width: number): Bytes | null {
  const { r, s } = fromDer(signature, ECDSASigValue, "signature");
  const numbers = [r, s].map((each) => trimZeros(new Uint8Array(each)));
  if (numbers.some(({ length }) => length > width)) return null;
  return concat(numbers.flatMap((digits) => [new Uint8Array(width - digits.length), digits]));
}

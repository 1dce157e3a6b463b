// EC and RSA keys. Web Crypto reads only PKCS #8, while Consul writes SEC 1 (RFC 5915) and PKCS #1 (RFC 8017), so this
// file converts between them.
import {
  ECParameters,
  ECPrivateKey,
  id_ecPublicKey,
  id_secp256r1,
  id_secp384r1,
  id_secp521r1,
} from "@peculiar/asn1-ecc";
import { PrivateKey, PrivateKeyInfo } from "@peculiar/asn1-pkcs8";
import { AlgorithmIdentifier, SubjectPublicKeyInfo } from "@peculiar/asn1-x509";
import { RSAPublicKey, id_rsaEncryption } from "@peculiar/asn1-rsa";
import { invalid } from "../../../types/error.ts";
import { fromDer, fromPem, toDer, toPem, trimZeros } from "./encoding.ts";
import type { KeyKind } from "./types.ts";

const CURVE_BITS = new Map<string | undefined, number>([
  [id_secp256r1, 256],
  [id_secp384r1, 384],
  [id_secp521r1, 521],
]);
const NEW_KEY_BITS = { ec: [256, 384, 521], rsa: [2048, 3072, 4096] };

/** A private key that is ready to sign. */
export interface SigningKey {
  key: CryptoKey;
  algorithm: KeyAlgorithm;
  publicKey: SubjectPublicKeyInfo;
}

/** Web Crypto's parameters for importing a key, signing and verifying. */
export interface KeyAlgorithm {
  name: "ECDSA" | "RSASSA-PKCS1-v1_5";
  hash: string;
  namedCurve?: string;
}

const RSA: KeyAlgorithm = { name: "RSASSA-PKCS1-v1_5", hash: "SHA-256" };

/** Web Crypto. It has its own randomness, so new keys and ECDSA signatures do not follow the platform's seed. */
export function subtle(): SubtleCrypto {
  // oxlint-disable-next-line no-restricted-globals -- every runtime has it, and keys must not come from a seed
  return crypto.subtle;
}

function ecdsa(bits: number): KeyAlgorithm {
  return { name: "ECDSA", namedCurve: `P-${bits}`, hash: `SHA-${Math.min(bits, 512)}` };
}

/** The size of an EC key. Undefined for other keys and for unsupported curves. */
export function curveBits({ algorithm, parameters }: AlgorithmIdentifier): number | undefined {
  if (algorithm !== id_ecPublicKey || !parameters) return undefined;
  return CURVE_BITS.get(fromDer(parameters, ECParameters, "key's curve").namedCurve);
}

/** Translates a key's algorithm for Web Crypto. Throws if it is unsupported. */
export function algorithmOf(identifier: AlgorithmIdentifier): KeyAlgorithm {
  if (identifier.algorithm === id_rsaEncryption) return RSA;
  const bits = curveBits(identifier);
  if (bits === undefined) throw invalid("unsupported key type: use RSA, or EC with P-256, P-384 or P-521");
  return ecdsa(bits);
}

/** The type and size of a public key, or null if it is unsupported. */
export function kindOf({ algorithm, subjectPublicKey }: SubjectPublicKeyInfo): KeyKind | null {
  if (algorithm.algorithm === id_rsaEncryption) {
    const modulus = trimZeros(new Uint8Array(fromDer(subjectPublicKey, RSAPublicKey, "public key").modulus));
    return { type: "rsa", bits: (modulus.length - 1) * 8 + 32 - Math.clz32(modulus[0] ?? 0) };
  }
  const bits = curveBits(algorithm);
  return bits === undefined ? null : { type: "ec", bits };
}

/** See `Pki.generateKey`. */
export async function generateKey({ type, bits }: KeyKind = { type: "ec", bits: 256 }): Promise<string> {
  if (!NEW_KEY_BITS[type].includes(bits))
    throw invalid(`unsupported ${type} key size ${bits}: use one of ${NEW_KEY_BITS[type].join(", ")}`);
  const algorithm =
    type === "ec" ? ecdsa(bits) : { ...RSA, modulusLength: bits, publicExponent: Uint8Array.of(1, 0, 1) };
  const pair = (await subtle().generateKey(algorithm, true, ["sign", "verify"])) as CryptoKeyPair;
  const info = fromDer(await subtle().exportKey("pkcs8", pair.privateKey), PrivateKeyInfo, "private key");
  if (type === "rsa") return toPem("RSA PRIVATE KEY", new Uint8Array(info.privateKey.buffer));
  const key = fromDer(info.privateKey.buffer, ECPrivateKey, "private key");
  // PKCS #8 names the curve outside the key. SEC 1 needs it inside.
  key.parameters = fromDer(info.privateKeyAlgorithm.parameters as ArrayBuffer, ECParameters, "key's curve");
  return toPem("EC PRIVATE KEY", toDer(key));
}

/** Imports the first private key in the text. */
export async function openKey(text: string): Promise<SigningKey> {
  const info = readPkcs8(text);
  const algorithm = algorithmOf(info.privateKeyAlgorithm);
  try {
    const key = await subtle().importKey("pkcs8", toDer(info), algorithm, true, ["sign"]);
    // JWK is the only portable way from a private key to its public key.
    const { kty, crv, x, y, n, e } = await subtle().exportKey("jwk", key);
    const jwk = kty === "EC" ? { kty, crv, x, y } : { kty, n, e };
    const spki = await subtle().exportKey("spki", await subtle().importKey("jwk", jwk, algorithm, true, ["verify"]));
    return { key, algorithm, publicKey: fromDer(spki, SubjectPublicKeyInfo, "public key") };
  } catch (error) {
    throw invalid(`the private key cannot be used: ${(error as Error).message}`, error);
  }
}

/** See `Pki.publicKeyOf`. */
export async function publicKeyOf(privateKey: string): Promise<string> {
  return toPem("PUBLIC KEY", toDer((await openKey(privateKey)).publicKey));
}

function readPkcs8(text: string): PrivateKeyInfo {
  if (/BEGIN ENCRYPTED|Proc-Type: 4,ENCRYPTED/.test(text))
    throw invalid("the private key is encrypted: decrypt it first, for example with `openssl pkey`");
  const [{ label, der }] = fromPem(text, "PRIVATE KEY");
  const wrap = (algorithm: string, parameters: ArrayBuffer | null): PrivateKeyInfo =>
    new PrivateKeyInfo({
      privateKeyAlgorithm: new AlgorithmIdentifier({ algorithm, parameters }),
      privateKey: new PrivateKey(der),
    });
  if (label === "RSA PRIVATE KEY") return wrap(id_rsaEncryption, null);
  if (label !== "EC PRIVATE KEY") return fromDer(der, PrivateKeyInfo, "private key");
  const { parameters } = fromDer(der, ECPrivateKey, "private key");
  return wrap(id_ecPublicKey, parameters ? toDer(parameters).buffer : null);
}

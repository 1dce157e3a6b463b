// Encrypts private keys and secrets with AES-256-GCM. Two servers agree on a key by using ECDH on P-256 and HKDF (RFC
// 5869).
import { hkdf } from "@noble/hashes/hkdf.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { invalid } from "../../../types/error.ts";
import { concat, utf8 } from "../../../util/bytes.ts";
import { subtle } from "./key.ts";
import type { KeyExchange } from "./types.ts";

const NONCE_BYTES = 12;
const ECDH = { name: "ECDH", namedCurve: "P-256" };

function aesKey(secret: Uint8Array, context: string): Promise<CryptoKey> {
  const key = Uint8Array.from(hkdf(sha256, secret, undefined, utf8(`proconsul wrapping ${context}`), 32));
  return subtle().importKey("raw", key, "AES-GCM", false, ["encrypt", "decrypt"]);
}

/** See `Pki.wrap`. */
export async function wrap(secret: Uint8Array, context: string, plain: Uint8Array): Promise<Uint8Array> {
  // oxlint-disable-next-line no-restricted-globals -- a nonce must not come from a seed
  const iv = crypto.getRandomValues(new Uint8Array(NONCE_BYTES));
  const sealed = await subtle().encrypt({ name: "AES-GCM", iv }, await aesKey(secret, context), Uint8Array.from(plain));
  return concat([iv, new Uint8Array(sealed)]);
}

/** See `Pki.unwrap`. */
export async function unwrap(secret: Uint8Array, context: string, wrapped: Uint8Array): Promise<Uint8Array> {
  const bytes = Uint8Array.from(wrapped);
  const algorithm = { name: "AES-GCM", iv: bytes.slice(0, NONCE_BYTES) };
  try {
    return new Uint8Array(await subtle().decrypt(algorithm, await aesKey(secret, context), bytes.slice(NONCE_BYTES)));
  } catch (error) {
    throw invalid("the encrypted key is damaged", error);
  }
}

/** See `Pki.startExchange`. */
export async function startExchange(): Promise<KeyExchange> {
  const pair = await subtle().generateKey(ECDH, false, ["deriveBits"]);
  return {
    publicKey: new Uint8Array(await subtle().exportKey("raw", pair.publicKey)),
    async secretWith(other) {
      try {
        const key = await subtle().importKey("raw", Uint8Array.from(other), ECDH, true, []);
        return new Uint8Array(await subtle().deriveBits({ name: "ECDH", public: key }, pair.privateKey, 256));
      } catch (error) {
        throw invalid("the other side's public key is invalid", error);
      }
    },
  };
}

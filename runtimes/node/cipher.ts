// AES-256-GCM on Node, Bun and Deno. Small messages use synchronous `node:crypto`, because Web Crypto adds 15 to 35 µs
// per call. Large ones use Web Crypto, which runs off the event loop and is four times as fast on Deno.
import { createCipheriv, createDecipheriv, createSecretKey, type KeyObject } from "node:crypto";
import type { Cipher, CipherKey } from "../../src/platform.ts";
import { HAS_SLOW_SYNCHRONOUS_CIPHER } from "./workarounds.ts";

const ALGORITHM = "aes-256-gcm";
const TAG_BYTES = 16;
/** Messages up to this size take less than 0.1 ms and are processed synchronously. */
const AT_ONCE_BYTES_MAX = HAS_SLOW_SYNCHRONOUS_CIPHER ? 2048 : 65_536;

/** The platform's `cipher`. */
export const cipher: Cipher = { key: (bytes) => new Key(bytes) };

class Key implements CipherKey {
  readonly #bytes: Uint8Array;
  /** On Node, creating a cipher from a KeyObject is ten times cheaper than from raw bytes. */
  readonly #key: KeyObject;
  #imported: Promise<CryptoKey> | null = null;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#key = createSecretKey(bytes);
  }

  seal(
    nonce: Uint8Array,
    aad: Uint8Array,
    plain: Uint8Array,
    headBytes: number,
  ): Uint8Array<ArrayBuffer> | Promise<Uint8Array<ArrayBuffer>> {
    if (plain.length > AT_ONCE_BYTES_MAX) return this.#sealLater(nonce, aad, plain, headBytes);
    const cipher = createCipheriv(ALGORITHM, this.#key, nonce, { authTagLength: TAG_BYTES });
    cipher.setAAD(aad);
    const sealed = new Uint8Array(headBytes + plain.length + TAG_BYTES);
    sealed.set(cipher.update(plain), headBytes);
    cipher.final();
    sealed.set(cipher.getAuthTag(), headBytes + plain.length);
    return sealed;
  }

  open(nonce: Uint8Array, aad: Uint8Array, sealed: Uint8Array): Uint8Array | null | Promise<Uint8Array | null> {
    const end = sealed.length - TAG_BYTES;
    if (end < 0) return null;
    if (end > AT_ONCE_BYTES_MAX) return this.#openLater(nonce, aad, sealed);
    const decipher = createDecipheriv(ALGORITHM, this.#key, nonce, { authTagLength: TAG_BYTES });
    decipher.setAAD(aad);
    decipher.setAuthTag(sealed.subarray(end));
    const plain = decipher.update(sealed.subarray(0, end));
    try {
      decipher.final();
    } catch {
      return null;
    }
    return plain;
  }

  async #sealLater(
    nonce: Uint8Array,
    aad: Uint8Array,
    plain: Uint8Array,
    headBytes: number,
  ): Promise<Uint8Array<ArrayBuffer>> {
    const written = await crypto.subtle.encrypt(parameters(nonce, aad), await this.#webKey(), plain as BufferSource);
    const sealed = new Uint8Array(headBytes + written.byteLength);
    sealed.set(new Uint8Array(written), headBytes);
    return sealed;
  }

  async #openLater(nonce: Uint8Array, aad: Uint8Array, sealed: Uint8Array): Promise<Uint8Array | null> {
    const key = await this.#webKey();
    try {
      return new Uint8Array(await crypto.subtle.decrypt(parameters(nonce, aad), key, sealed as BufferSource));
    } catch {
      return null;
    }
  }

  #webKey(): Promise<CryptoKey> {
    this.#imported ??= crypto.subtle.importKey("raw", this.#bytes as BufferSource, "AES-GCM", false, [
      "encrypt",
      "decrypt",
    ]);
    return this.#imported;
  }
}

const parameters = (nonce: Uint8Array, aad: Uint8Array): AesGcmParams => ({
  name: "AES-GCM",
  iv: nonce as BufferSource,
  additionalData: aad as BufferSource,
  tagLength: TAG_BYTES * 8,
});

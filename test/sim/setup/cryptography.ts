// Models of X.509 and of the cipher. Web Crypto takes real time and draws real randomness, so a run that used it would
// not replay. Here a certificate is JSON in PEM, and a key is a number. Nothing in a run tries to forge one.
import { type Authority, type CertificateInfo, loadPki, type Pki } from "../../../src/features/ca/pki/index.ts";
import type { Cipher } from "../../../src/platform.ts";
import { decodeBase64 } from "../../../src/util/base64.ts";
import { equal, text, utf8 } from "../../../src/util/bytes.ts";

const TAG_BYTES = 16;
const SECOND_MS = 1000;

/** What a certificate of the model says. */
export interface ModelCertificate {
  readonly publicKey: string;
  /** The public key that signed it. */
  readonly signer: string;
  readonly dnsNames: readonly string[];
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

const pemOf = (label: string, content: unknown): string =>
  `-----BEGIN ${label}-----\n${utf8(JSON.stringify(content)).toBase64()}\n-----END ${label}-----\n`;

/** The bytes of each block in a PEM text. */
export const blocksOf = (pem: string): Uint8Array[] =>
  pem.split(/(?=-----BEGIN )/).map((block) => decodeBase64(block.replaceAll(/-----.*?-----|\s/g, "")));

export const certificatesOf = (pem: string): ModelCertificate[] =>
  blocksOf(pem).map((bytes) => JSON.parse(text(bytes)) as ModelCertificate);

const contentOf = (pem: string): object => JSON.parse(text(blocksOf(pem)[0]!)) as object;

export const publicKeyOf = (key: string): string => pemOf("PUBLIC KEY", contentOf(key));

function signed(key: string, publicKey: string, terms: Parameters<Authority["issue"]>[1]): string {
  const whole = (ms: number): number => Math.floor(ms / SECOND_MS) * SECOND_MS;
  const { dnsNames = [], notBeforeMs, notAfterMs } = terms;
  const validity = { notBeforeMs: whole(notBeforeMs), notAfterMs: whole(notAfterMs) };
  return pemOf("CERTIFICATE", { publicKey, signer: publicKeyOf(key), dnsNames, ...validity });
}

/** Puts the model in place of the real functions, until the returned function is called. */
export async function useModelPki(): Promise<() => void> {
  const pki = await loadPki();
  const real = { ...pki };
  let keys = 0;
  const readCertificate = (pem: string): CertificateInfo => ({ ...contentOf(pem), pem }) as CertificateInfo;
  const missing = (): never => {
    throw new Error("the simulator's model of X.509 lacks this function");
  };
  const model: Pki = {
    generateKey: async () => pemOf("EC PRIVATE KEY", { key: ++keys }),
    publicKeyOf: async (key) => publicKeyOf(key),
    createAuthority: async (key, terms) => signed(key, publicKeyOf(key), terms),
    openAuthority: async (certificate, key) => ({
      certificate: readCertificate(certificate),
      issue: async (publicKey, terms) => signed(key, publicKey, terms),
      crossSign: missing,
    }),
    createRequest: async (key, names) =>
      pemOf("CERTIFICATE REQUEST", { ...names, publicKey: publicKeyOf(key), keyKind: { type: "ec", bits: 256 } }),
    readRequest: async (request) => readCertificate(request),
    readCertificate,
    readCertificates: missing,
    wrap: missing,
    unwrap: missing,
    startExchange: missing,
  };
  Object.assign(pki, model);
  return () => void Object.assign(pki, real);
}

/** It hides nothing, and its tag is the start of the key. The rules about clocks and replays are the product's own. */
export const modelCipher: Cipher = {
  key(bytes) {
    const tag = bytes.slice(0, TAG_BYTES);
    return {
      seal(_nonce, _aad, plain, headBytes) {
        const sealed = new Uint8Array(headBytes + plain.length + TAG_BYTES);
        sealed.set(plain, headBytes);
        sealed.set(tag, headBytes + plain.length);
        return sealed;
      },
      open: (_nonce, _aad, sealed) => (equal(sealed.subarray(-TAG_BYTES), tag) ? sealed.slice(0, -TAG_BYTES) : null),
    };
  },
};

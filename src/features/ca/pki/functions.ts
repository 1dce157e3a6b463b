// Collects the functions that `loadPki` returns, so that a bundler puts them in one chunk.
import { createAuthority, openAuthority } from "./authority.ts";
import { readCertificate, readCertificates } from "./certificate.ts";
import { generateKey, publicKeyOf } from "./key.ts";
import { createRequest, readRequest } from "./signing-request.ts";
import type { Pki } from "./types.ts";
import { startExchange, unwrap, wrap } from "./key-encryption.ts";

/** The implementation of `Pki`. */
export const pki: Pki = {
  generateKey,
  publicKeyOf,
  createAuthority,
  openAuthority,
  createRequest,
  readRequest,
  readCertificate,
  readCertificates,
  wrap,
  unwrap,
  startExchange,
};

// Reads and checks the PEM files of one `tls` block. Every error names the setting and the file.
import { createPrivateKey, X509Certificate } from "node:crypto";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import type { TlsListener } from "../../../src/config/config-types.ts";
import { asciiFileText } from "../../../src/config/file-text.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { readableError } from "../file-error.ts";

/** A certificate chain and its private key, in PEM. */
export interface KeyPair {
  readonly cert: string;
  readonly key: string;
  readonly leaf: X509Certificate;
}

/** The contents of a block's files. */
export interface TlsFiles {
  readonly pair: KeyPair | null;
  readonly roots: readonly X509Certificate[];
}

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]*(?:-----END CERTIFICATE-----)?/g;

/** @throws OperationalError if a file is missing or invalid, or the key does not match the certificate. */
export function readTlsFiles({ caFile, caPath, certFile, keyFile }: TlsListener): TlsFiles {
  const pair =
    certFile === ""
      ? null
      : keyPair(read("cert_file", certFile), read("key_file", keyFile), `cert_file ${certFile}`, `key_file ${keyFile}`);
  if (caFile !== "") return { pair, roots: parseCertificates(read("ca_file", caFile), `ca_file ${caFile}`) };
  return { pair, roots: caPath === "" ? [] : parseCertificates(readDirectory(caPath), `ca_path ${caPath}`) };
}

/** Checks a certificate and its key. The names are for error messages. @throws OperationalError */
export function keyPair(cert: string, key: string, certName: string, keyName: string): KeyPair {
  const leaf = parseCertificates(cert, certName)[0] as X509Certificate;
  let matches: boolean;
  try {
    matches = leaf.checkPrivateKey(createPrivateKey(key));
  } catch (error) {
    throw invalid(`${keyName} must contain a private key in PEM format, without a passphrase`, error);
  }
  if (!matches) throw invalid(`${keyName} is not the key of ${certName}`);
  return { cert, key, leaf };
}

/** Returns one or more certificates. @throws OperationalError that starts with `name`. */
export function parseCertificates(pem: string, name: string): X509Certificate[] {
  const blocks = pem.match(CERTIFICATE);
  if (blocks === null) throw invalid(`${name} contains no certificate in PEM format`);
  try {
    return blocks.map((block) => new X509Certificate(block));
  } catch (error) {
    throw invalid(`${name} contains a damaged certificate`, error);
  }
}

function read(setting: string, path: string): string {
  try {
    return asciiFileText(readFileSync(path));
  } catch (error) {
    const { message, cause } = readableError(path, error, setting === "key_file");
    throw invalid(`${setting}: ${message}`, cause);
  }
}

function readDirectory(directory: string): string {
  let paths: string[];
  try {
    paths = readdirSync(directory, { recursive: true, encoding: "utf8" })
      .map((name) => join(directory, name))
      .filter((path) => statSync(path, { throwIfNoEntry: false })?.isFile());
  } catch (error) {
    const { message, cause } = readableError(directory, error);
    throw invalid(`ca_path: ${message}`, cause);
  }
  return paths.map((path) => read("ca_path", path)).join("\n");
}

const invalid = (message: string, cause?: unknown): OperationalError =>
  new OperationalError("refused", `tls: ${message}`, { cause });

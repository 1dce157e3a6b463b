// The CAs that an outgoing connection trusts if no CA is given: the machine's store, found as Go finds it
// (https://pkg.go.dev/crypto/x509#SystemCertPool), and the runtime's own list.
import { X509Certificate } from "node:crypto";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
// A named import would be a SyntaxError on an old runtime, before that is told to upgrade.
import nodeTls from "node:tls";
import type { EnvironmentVariables } from "../checks/proxy-environment.ts";
import { HAS_OWN_CA_VARIABLE } from "../workarounds.ts";

/** Where distributions keep their bundle. The first one that exists counts. */
const BUNDLES = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/pki/tls/cacert.pem",
  "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
  "/etc/ssl/cert.pem",
];
const DIRECTORIES = ["/etc/ssl/certs", "/etc/pki/tls/certs"];

let roots: X509Certificate[] | undefined;

/** This process's CAs. They are read once, at the first connection that needs them. */
export const machineRoots = (): X509Certificate[] => (roots ??= readMachineRoots(process.env));

function readMachineRoots(env: EnvironmentVariables): X509Certificate[] {
  const bundle = (env["SSL_CERT_FILE"] ? [env["SSL_CERT_FILE"]] : BUNDLES).map(textOf).find((text) => text !== "");
  const directories = env["SSL_CERT_DIR"] ? env["SSL_CERT_DIR"].split(":") : DIRECTORIES;
  const files = directories.flatMap((path) => orNone(() => readdirSync(path)).map((name) => join(path, name)));
  // macOS and Windows keep their store outside the file system.
  const hasKeychain = process.platform === "darwin" || process.platform === "win32";
  const texts = [
    ...nodeTls.getCACertificates(),
    ...(hasKeychain ? orNone(() => nodeTls.getCACertificates("system")) : []),
    bundle ?? "",
    ...[...files, env["NODE_EXTRA_CA_CERTS"], HAS_OWN_CA_VARIABLE ? env["DENO_CERT"] : ""].map(textOf),
  ];
  return certificatesIn(texts.join("\n"));
}

/** The distinct certificates in a text. One that is unreadable is left out, so that it does not disable the others. */
export function certificatesIn(text: string): X509Certificate[] {
  const blocks = text.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [];
  const distinct = new Map(blocks.map((pem) => [pem.replace(/\s/g, ""), pem]));
  return [...distinct.values()].flatMap((pem) => orNone(() => [new X509Certificate(pem)]));
}

/** Empty unless the path is a readable file. Reading a pipe could wait for ever. */
const textOf = (path: string | undefined): string =>
  orNone(() => (path && statSync(path).isFile() ? [readFileSync(path, "utf8")] : [])).join("");

function orNone<T>(read: () => T[]): T[] {
  try {
    return read();
  } catch {
    return [];
  }
}

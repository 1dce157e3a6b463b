// The TLS options of the command line's requests. They are checked first, because the runtimes report bad PEM text late
// and obscurely, and fall back to their own trust store if the list of CAs is empty.
import { createPrivateKey, createPublicKey, X509Certificate } from "node:crypto";
import type { RequestOptions } from "node:https";
import type { ConnectionOptions } from "node:tls";
import type { CliTransportOptions } from "../../../src/cli/io.ts";
import { checkTlsOptions } from "../checks/check-tls.ts";
import { trustedPool } from "../tls/outside-connections.ts";

/** Matches the idle timeout of the shared connection pool. */
const IDLE_MS = 5000;

/** Translates the options for `https.request`. @throws Error if a certificate or key is unusable. */
export function tlsOptions(
  { ca, cert, key, serverName, insecure }: CliTransportOptions,
  keepAlive: boolean = true,
): RequestOptions {
  const options: ConnectionOptions = serverName
    ? checkTlsOptions({ tlsServerName: serverName, tlsSkipVerify: insecure === true }, "")
    : { rejectUnauthorized: insecure !== true };
  if (ca !== undefined) options.ca = authoritiesIn(ca);
  if (cert !== undefined && key !== undefined) {
    checkPair(cert, key);
    options.cert = cert;
    options.key = key;
  }
  return { ...options, agent: trustedPool(options, { keepAlive, timeout: IDLE_MS }) };
}

function authoritiesIn(text: string): string[] {
  const blocks = text.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g);
  if (blocks === null) throw new Error("the CA file or directory has no PEM-encoded certificate");
  for (const block of blocks) parse(() => new X509Certificate(block), "a CA certificate is malformed");
  return blocks;
}

function checkPair(cert: string, key: string): void {
  const certified = parse(() => new X509Certificate(cert).publicKey, "the client certificate is not a PEM certificate");
  const own = parse(() => createPublicKey(createPrivateKey(key)), "the client key is not an unencrypted PEM key");
  const form = { type: "spki", format: "pem" } as const;
  if (certified.export(form) !== own.export(form))
    throw new Error("the client key does not belong to the client certificate");
}

function parse<T>(read: () => T, message: string): T {
  try {
    return read();
  } catch (error) {
    throw new Error(message, { cause: error });
  }
}

// Converts a check's TLS settings to `node:tls` options.
import { constants } from "node:crypto";
import { isIP } from "node:net";
import { checkServerIdentity, type ConnectionOptions } from "node:tls";
import type { CheckTls } from "../../../src/check/spec.ts";
import { OMITS_CURVE_P521 } from "../workarounds.ts";

/** Builds the options for one connection of a check. */
export type CheckTlsOptions = (check: CheckTls, hostname: string) => ConnectionOptions;

/**
 * Adds what Go's client takes and the runtimes do not: a server from before RFC 5746, and on Bun the curve P-521. Deno
 * ignores such options.
 */
export function withGoCompatibility(options: ConnectionOptions): ConnectionOptions {
  if (OMITS_CURVE_P521) return { ecdhCurve: "X25519MLKEM768:X25519:P-256:P-384:P-521", ...options };
  return { secureOptions: constants.SSL_OP_LEGACY_SERVER_CONNECT, ...options };
}

/** The certificate must match the server name, or else the host. */
export function checkTlsOptions({ tlsServerName, tlsSkipVerify }: CheckTls, hostname: string): ConnectionOptions {
  const name = (tlsServerName || hostname).replace(/^\[(.*)\]$/, "$1");
  const rejectUnauthorized = !tlsSkipVerify;
  if (isIP(name) === 0) return { servername: name.replace(/\.$/, ""), rejectUnauthorized };
  // Server name indication cannot carry an IP address (RFC 6066, section 3).
  const unnamed = { servername: "", rejectUnauthorized };
  if (tlsServerName === "" || tlsSkipVerify) return unnamed;
  return { ...unnamed, checkServerIdentity: (_host, peer) => checkServerIdentity(name, peer) };
}

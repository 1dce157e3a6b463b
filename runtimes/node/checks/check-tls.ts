// Converts a check's TLS settings to `node:tls` options.
import { isIP } from "node:net";
import { checkServerIdentity, type ConnectionOptions } from "node:tls";
import type { CheckTls } from "../../../src/check/spec.ts";

/** Builds the options for one connection of a check. */
export type CheckTlsOptions = (check: CheckTls, hostname: string) => ConnectionOptions;

/** The certificate must match the server name, or else the host. */
export function checkTlsOptions({ tlsServerName, tlsSkipVerify }: CheckTls, hostname: string): ConnectionOptions {
  const name = (tlsServerName || hostname).replace(/^\[(.*)\]$/, "$1");
  const rejectUnauthorized = !tlsSkipVerify;
  if (isIP(name) === 0) return { servername: name, rejectUnauthorized };
  // Server name indication cannot carry an IP address (RFC 6066, section 3).
  const unnamed = { servername: "", rejectUnauthorized };
  if (tlsServerName === "" || tlsSkipVerify) return unnamed;
  return { ...unnamed, checkServerIdentity: (_host, peer) => checkServerIdentity(name, peer) };
}

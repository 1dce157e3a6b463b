// Converts a check's TLS settings to `node:tls` options.
import { isIP } from "node:net";
import type { ConnectionOptions } from "node:tls";
import type { CheckTls } from "../../../src/check/spec.ts";

/** Builds the options for one connection of a check. */
export type CheckTlsOptions = (check: CheckTls, hostname: string) => ConnectionOptions;

/** The server name defaults to the host name, or to none if the host is an IP address. */
export function checkTlsOptions(
  { tlsServerName, tlsSkipVerify }: CheckTls,
  hostname: string,
): { servername: string; rejectUnauthorized: boolean } {
  const host = hostname.replace(/^\[(.*)\]$/, "$1");
  const servername = tlsServerName === "" ? (isIP(host) === 0 ? host : "") : tlsServerName;
  return { servername, rejectUnauthorized: !tlsSkipVerify };
}

// TLS as checks are told to use it, in the options of `node:tls`.
import { isIP } from "node:net";
import type { CheckTls } from "../../../src/check/spec.ts";

/** The name that the certificate must have is the host's that is called, unless the check gives one; an address has none. */
export function checkTlsOptions(
  { tlsServerName, tlsSkipVerify }: CheckTls,
  hostname: string,
): { servername: string; rejectUnauthorized: boolean } {
  const host = hostname.replace(/^\[(.*)\]$/, "$1");
  const servername = tlsServerName === "" ? (isIP(host) === 0 ? host : "") : tlsServerName;
  return { servername, rejectUnauthorized: !tlsSkipVerify };
}

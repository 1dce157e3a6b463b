// Detects checks that a Worker cannot run. They are refused at registration because they would stay critical forever.
import { splitAddress } from "../../../src/check/probe-outcome.ts";
import type { CheckSpec } from "../../../src/check/spec.ts";
import { connectRefusal, fetchRefusal } from "../unreachable-addresses.ts";

/** Why a check can never run on Cloudflare; null when it can. */
export function checkRefusal(spec: CheckSpec): string | null {
  const { kind } = spec;
  if (kind === "ttl" || kind === "alias") return null;
  if (kind === "tcp") return spec.useTls ? cannot("use TLS with TCP checks (tcp_use_tls)") : tcpRefusal(spec.address);
  if (kind !== "http") return `${kind} checks cannot be run on Cloudflare: use an http, tcp, ttl or alias check`;
  const { url, method, headers, body, tlsSkipVerify, tlsServerName } = spec;
  if (Object.keys(headers).some((name) => name.toLowerCase() === "host")) return cannot("set the Host header");
  if (body !== "" && /^(get|head|)$/i.test(method)) return cannot(`send a body with ${method || "GET"}`);
  const unreachable = fetchRefusal(url);
  if (unreachable !== null || !/^https:/i.test(url)) return unreachable;
  if (tlsSkipVerify) return cannot("skip the verification of certificates (tls_skip_verify)");
  return tlsServerName === "" ? null : cannot("set the name for TLS (tls_server_name)");
}

const cannot = (what: string): string => `checks on Cloudflare cannot ${what}`;

function tcpRefusal(written: string): string | null {
  const address = splitAddress(written);
  return typeof address === "string" ? null : connectRefusal(address.host, address.port);
}

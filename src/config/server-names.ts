// The DNS names that only a server's certificate may have.
import { parseIp } from "../util/ip-address.ts";
import { quote } from "../util/quote.ts";
import type { AgentConfig } from "./config-types.ts";

/** A name in a certificate, which may be a wildcard. */
export const DNS_NAME: RegExp = /^(?:\*\.)?[\w-]+(?:\.[\w-]+)*$/;

/** True if the name matches `server.<datacenter>.<domain>` or a name below it, for any datacenter. */
function isServerName(name: string, domain: string): boolean {
  const suffix = `.${domain.replace(/\.$/, "")}`.toLowerCase();
  const lower = name.toLowerCase();
  return lower.endsWith(suffix) && /(?:^|\.)(?:server|\*)\.[^.]+$/.test(lower.slice(0, -suffix.length));
}

const wildcardOver = (name: string): string => name.replace(/^[^.]+/, "*");

/**
 * True if a certificate with this name could pose as a server. `localhost` does not count, because every agent's
 * certificate has it.
 */
export function isReservedName(name: string, { domain, tls }: AgentConfig): boolean {
  const lower = name.toLowerCase();
  const overlaps = (own: string): boolean =>
    own === lower || own === wildcardOver(lower) || wildcardOver(own) === lower;
  return isServerName(name, domain) || (lower !== "localhost" && tls.serverDnsNames.some(overlaps));
}

/** Checks `tls.server_dns_names`, and warns of the settings that are mistaken for it. */
export function serverNameRules(config: AgentConfig, errors: string[], warnings: string[]): void {
  const { tls, server, domain, settings } = config;
  for (const name of tls.serverDnsNames) {
    if (!DNS_NAME.test(name) || parseIp(name) !== null)
      errors.push(`tls.server_dns_names: ${quote(name)} is not a DNS name, such as "consul.example.com"`);
    // Such a name gives a server's rights in its datacenter.
    else if (isServerName(name, domain))
      errors.push(`tls.server_dns_names: remove ${quote(name)}, because agents identify servers by such names`);
  }
  if (tls.serverDnsNames.length > 0 && !(server && tls.isManaged))
    warnings.push('tls.server_dns_names adds no name to this agent\'s certificate: it is for servers from "init"');
  if (!server) return;
  for (const key of ["auto_encrypt.dns_san", "auto_config.dns_sans"]) {
    const names = settings.get(key);
    const remedy = tls.isManaged ? "use tls.server_dns_names" : "put the names in the certificate of cert_file";
    if (Array.isArray(names) && names.length > 0) warnings.push(`${key} has no effect on a server: ${remedy}`);
  }
}

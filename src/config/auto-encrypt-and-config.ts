// Checks the `auto_encrypt` and `auto_config` blocks against the other settings.
import { parseIp } from "../util/ip-address.ts";
import { quote } from "../util/quote.ts";
import type { AgentConfig } from "./config-types.ts";

/** Checks that each setting comes with the other settings that it requires. */
export function enrolmentRules(config: AgentConfig, errors: string[], warnings: string[]): void {
  const { mode, ipAddresses, serverAddresses, authorization } = config.enrolment;
  const { caFile, caPath, certFile, verifyOutgoing } = config.tls.internalRpc;
  if (authorization !== null) {
    const key = "auto_config.authorization.enabled";
    if (!config.server) errors.push(`${key} cannot be set to true for client agents`);
    else if (certFile === "") errors.push(`${key} cannot be set without providing a TLS certificate for the server`);
    if (config.acl.enabled && config.primaryDatacenter !== config.datacenter && !config.acl.enableTokenReplication)
      errors.push(`${key} creates local tokens, so a secondary datacenter needs acl.enable_token_replication`);
    if (authorization.assertions.length === 0)
      warnings.push("without claim_assertions, any valid intro token can enrol any node");
  }
  if (mode === null || config.server) return;
  if (config.hubUrl !== "")
    errors.push(`${mode} needs the servers' own port, so it cannot be used with a URL in retry_join`);
  for (const address of ipAddresses)
    if (parseIp(address) === null) errors.push(`${mode}: ${quote(address)} is not an IP address`);
  if (caFile === "" && caPath === "") errors.push(`${mode} needs ca_file or ca_path, to verify the servers`);
  if (mode !== "auto_config") return;
  if (!verifyOutgoing)
    errors.push(
      "auto_config.enabled cannot be set without configuring TLS for server communications (verify_outgoing)",
    );
  if (serverAddresses.length === 0)
    errors.push("auto_config.enabled is set without providing a list of addresses (server_addresses)");
}

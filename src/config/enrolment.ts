// The `auto_encrypt` and `auto_config` blocks, by which client agents get certificates and settings from the servers.
// https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/auto-config
import { parseIp } from "../util/ip-address.ts";
import { quote } from "../util/quote.ts";
import type { AgentConfig, EnrolmentConfig } from "./config-types.ts";
import type { SettingReader } from "./setting-reader.ts";

/** Reads `auto_encrypt` and `auto_config`. */
export function enrolmentConfig(reader: SettingReader): EnrolmentConfig {
  const isAutoConfig = reader.bool("auto_config.enabled");
  return {
    mode: isAutoConfig ? "auto_config" : reader.bool("auto_encrypt.tls") ? "auto_encrypt" : null,
    dnsNames: reader.strings(isAutoConfig ? "auto_config.dns_sans" : "auto_encrypt.dns_san"),
    ipAddresses: reader.strings(isAutoConfig ? "auto_config.ip_sans" : "auto_encrypt.ip_san"),
    serverAddresses: reader.strings("auto_config.server_addresses"),
    introToken: reader.string("auto_config.intro_token"),
    introTokenFile: reader.string("auto_config.intro_token_file"),
    allowsAutoEncrypt: reader.bool("auto_encrypt.allow_tls"),
    authorization: reader.bool("auto_config.authorization.enabled") ? authorizationOf(reader) : null,
  };
}

function authorizationOf(reader: SettingReader): EnrolmentConfig["authorization"] {
  const block = "auto_config.authorization.static";
  const get = (key: string): unknown => reader.settings.get(`${block}.${key}`);
  return {
    method: {
      JWTValidationPubKeys: get("jwt_validation_pub_keys"),
      JWKSURL: get("jwks_url"),
      JWKSCACert: get("jwks_ca_cert"),
      OIDCDiscoveryURL: get("oidc_discovery_url"),
      OIDCDiscoveryCACert: get("oidc_discovery_ca_cert"),
      JWTSupportedAlgs: get("jwt_supported_algs"),
      BoundIssuer: get("bound_issuer"),
      BoundAudiences: get("bound_audiences"),
      ExpirationLeeway: get("expiration_leeway"),
      NotBeforeLeeway: get("not_before_leeway"),
      ClockSkewLeeway: get("clock_skew_leeway"),
      ClaimMappings: get("claim_mappings"),
      ListClaimMappings: get("list_claim_mappings"),
    },
    assertions: reader.strings(`${block}.claim_assertions`),
  };
}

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
  if (config.anchor !== "")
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

// The `connect` block: whether the mesh's routes and the certificate authority are on, and the authority's settings.
// https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/service-mesh
import { caSettings } from "./ca-settings.ts";
import type { SettingReader } from "./setting-reader.ts";
import { plainObject, type RawObject } from "./syntax/raw-value.ts";

/** The `connect` block. */
export interface ConnectConfig {
  /** True under `-dev`, when `connect.enabled` is set, or when the server issues certificates to client agents. */
  enabled: boolean;
  /** This and `caConfig` apply only when the authority is created. Later changes go through the API. */
  caProvider: string;
  caConfig: RawObject;
  /**
   * Secrets that decrypt the authority's key. The first is also used for encryption. If the list is empty, the servers
   * generate a secret.
   */
  caSecrets: string[];
  /** The ranges of virtual IPs. They are read only when the first one is assigned. */
  virtualIpCidrV4: string;
  virtualIpCidrV6: string;
}

/** Reads the `connect` block. */
export function connectConfig(reader: SettingReader): ConnectConfig {
  const keys = ["connect.enabled", "auto_encrypt.allow_tls", "auto_config.authorization.enabled"];
  return {
    enabled: keys.some((key) => reader.bool(key)),
    caProvider: reader.string("connect.ca_provider") || "consul",
    caConfig: plainObject((reader.settings.get("connect.ca_config") ?? {}) as RawObject),
    caSecrets: reader.strings("connect.ca_secrets"),
    virtualIpCidrV4: reader.string("connect.virtual_ip_cidr_v4") || "240.0.0.0/4",
    virtualIpCidrV6: reader.string("connect.virtual_ip_cidr_v6") || "2000::/3",
  };
}

/** Validates the authority's settings. */
export function connectRules(
  { enabled, caProvider, caConfig, caSecrets }: ConnectConfig,
  errors: string[],
  warnings: string[],
): void {
  if (!caSecrets.every((secret) => /^[A-Za-z\d+/]{43}=$/.test(secret)))
    errors.push("connect.ca_secrets: each secret must be 32 bytes in base64 (proconsul keygen prints one)");
  try {
    if (enabled) caSettings(caProvider, caConfig);
  } catch (error) {
    // Version 0.1.0 accepted such settings, so the agent must still start. Only requests that need the authority are
    // refused.
    warnings.push(`connect: no certificate authority can be created: ${(error as Error).message}`);
  }
}

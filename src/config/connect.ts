// The `connect` block: whether the mesh's routes and the certificate authority are on, and the authority's settings.
// https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/service-mesh
import type { SettingReader } from "./setting-reader.ts";

/** The `connect` block. */
export interface ConnectConfig {
  /** True under `-dev`, when it is set, or when the server hands out certificates to client agents. */
  enabled: boolean;
}

/** Reads the `connect` block. */
export function connectConfig(reader: SettingReader): ConnectConfig {
  const keys = ["connect.enabled", "auto_encrypt.allow_tls", "auto_config.authorization.enabled"];
  return { enabled: keys.some((key) => reader.bool(key)) };
}

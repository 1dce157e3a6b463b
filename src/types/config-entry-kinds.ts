// The kinds of configuration entries: https://developer.hashicorp.com/consul/docs/reference/config-entry

/** The kinds of Consul's community edition. */
export const CONFIG_ENTRY_KINDS = [
  "service-defaults",
  "proxy-defaults",
  "service-router",
  "service-splitter",
  "service-resolver",
  "ingress-gateway",
  "terminating-gateway",
  "service-intentions",
  "mesh",
  "exported-services",
  "api-gateway",
  "bound-api-gateway",
  "http-route",
  "tcp-route",
  "inline-certificate",
  "file-system-certificate",
  "jwt-provider",
] as const;

/** The kind of a configuration entry. */
export type ConfigEntryKind = (typeof CONFIG_ENTRY_KINDS)[number];

/** True for a kind that can be written or read. */
export const isConfigEntryKind = (kind: string): kind is ConfigEntryKind =>
  (CONFIG_ENTRY_KINDS as readonly string[]).includes(kind);

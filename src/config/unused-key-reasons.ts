// Why each key that the schema marks as `accepted` has no effect.

/** Each reason with its keys, separated by spaces. A key that ends in `*` is a prefix. */
const REASONS: readonly (readonly [keys: string, reason: string])[] = [
  [
    "xds.* performance.enable_xds_load_balancing",
    "Each agent serves its own xDS clients, and sends updates without a rate limit.",
  ],
  ["ports.proxy_*", "The agent runs no proxies."],
  [
    "primary_gateways* connect.enable_mesh_gateway_wan_federation federation_state_*",
    "There are no mesh gateways. Use `remote_datacenters` to reach a datacenter through one address, and see `docs/way-in.md`.",
  ],
  ["peering.enabled", "There is no cluster peering."],
  ["cloud.*", "The agent does not connect to HashiCorp's cloud."],
  ["disable_update_check disable_anonymous_signature", "The agent never checks for updates."],
  ["use_streaming_backend rpc.enable_streaming", "Agents always forward blocking queries as they are."],
  ["raft_prevote_disabled", "Pre-vote is always on, because the short election timeout depends on it."],
  ["raft_logstore.backend raft_logstore.boltdb.* raft_boltdb.*", "There is one log format, and it is not BoltDB."],
  ["raft_logstore.disable_log_cache", "The log is read from disk only at startup, so there is no cache to turn off."],
  ["raft_logstore.verification.*", "Servers always verify the log's checksums at startup, and compare state hashes."],
  ["ui_config.metrics_provider_*", "The web UI has no metrics plug-ins."],
  ["audit.rpc_enabled", "The audit log records HTTP requests only."],
  ["auto_config.authorization.static.allow_reuse", "An intro token can always be reused until it expires."],
  ["experiments feature_gates.*", "There are no experimental features to turn on."],
  ["snapshot_agent", "It configures Consul's separate snapshot agent."],
  ["telemetry.certificate.cache_duration", "Expiry times are always current."],
  ["telemetry.circonus_*", "There is no Circonus sink."],
  ["telemetry.disable_per_tenancy_usage_metrics", "There are no namespaces or partitions."],
];

/** Returns the reason that a key has no effect, if one is listed. */
export function whyUnused(path: string): string | undefined {
  const matches = (key: string): boolean => (key.endsWith("*") ? path.startsWith(key.slice(0, -1)) : path === key);
  return REASONS.find(([keys]) => keys.split(" ").some(matches))?.[1];
}

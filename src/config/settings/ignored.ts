// The rows of keys without a field: those that this build ignores, and old names. When you implement a key, move its
// row to a class of rows.
import type { Support } from "../key-spec.ts";
import { bool, duration, int, object, objects, rate, reload, type SettingRow, secret, string, strings } from "./row.ts";

function all(support: Support, rows: readonly SettingRow[]): readonly SettingRow[] {
  for (const row of rows) row.key!.options.support = support;
  return rows;
}

/** Validated, then ignored with a warning. unused-key-reasons.ts gives the reasons. */
const accepted = all("accepted", [
  int("ports.proxy_min_port", { default: 20_000 }),
  int("ports.proxy_max_port", { default: 20_255 }),
  bool("performance.enable_xds_load_balancing", { default: true, shown: "EnableXDSLoadBalancing" }),
  string("raft_logstore.backend", { shown: "RaftLogStoreConfig.Backend" }),
  bool("raft_logstore.disable_log_cache", { shown: "RaftLogStoreConfig.DisableLogCache" }),
  bool("raft_logstore.verification.enabled", { shown: "RaftLogStoreConfig.Verification.Enabled" }),
  duration("raft_logstore.verification.interval", { shown: "RaftLogStoreConfig.Verification.Interval" }),
  bool("raft_logstore.boltdb.no_freelist_sync", { shown: "RaftLogStoreConfig.BoltDB.NoFreelistSync" }),
  bool("use_streaming_backend", { default: true, shown: "UseStreamingBackend" }),
  bool("rpc.enable_streaming"),
  bool("disable_anonymous_signature", { default: false, dev: true, shown: "DisableAnonymousSignature" }),
  bool("disable_update_check", { default: false, shown: "DisableUpdateCheck" }),
  bool("telemetry.disable_per_tenancy_usage_metrics", { default: false }),
  duration("telemetry.certificate.cache_duration", { default: "5m" }),
  secret("telemetry.circonus_api_token", { shown: "Telemetry.CirconusAPIToken" }),
  string("telemetry.circonus_{api_app,api_url,broker_id,broker_select_tag,submission_interval,submission_url}"),
  string("telemetry.circonus_check_{display_name,id,force_metric_activation,instance_id,search_tag,tags}"),
  bool("audit.rpc_enabled"),
  bool("connect.enable_mesh_gateway_wan_federation", {
    default: false,
    shown: "ConnectMeshGatewayWANFederationEnabled",
  }),
  bool("peering.enabled", { default: true, shown: "PeeringEnabled" }),
  rate("xds.update_max_per_second", { default: 250, reload, shown: "XDSUpdateRateLimit" }),
  strings("primary_gateways", { shown: "PrimaryGateways" }),
  duration("primary_gateways_interval", { default: "30s", shown: "PrimaryGatewaysInterval" }),
  duration("federation_state_anti_entropy_sync_interval"),
  strings("experiments", { shown: "Experiments" }),
  bool("auto_config.authorization.static.allow_reuse"),
  string("cloud.{resource_id,client_id,client_secret,hostname,auth_url,scada_address}"),
  object("{feature_gates.bootstrap,snapshot_agent}"),
]);

const enterprise = all("enterprise", [
  string("autopilot.{redundancy_zone_tag,upgrade_version_tag}"),
  bool("{autopilot.disable_upgrade_migration,dns_config.prefer_namespace,acl.msp_disable_bootstrap}"),
  string("{segment,partition,license_path}"),
  objects("{segments,acl.tokens.managed_service_provider}"),
  object("{reporting,global_registry}"),
]);

/** Consul parses these, and then overrides them. */
const fixed = all("fixed", [
  duration("{ae_interval,check_deregister_interval_min,check_reap_interval,sync_coordinate_interval_min}"),
  rate("sync_coordinate_rate_target"),
  int("segment_{,name_}limit"),
  object("consul"),
  string("{revision,version,version_prerelease,version_metadata,build_date}"),
  string("license_{poll_base,poll_max,update_base,update_max}_time"),
  string("connect.test_ca_leaf_root_change_spread"),
  bool("peering.test_allow_peer_registrations"),
]);

/** deprecated-keys.ts moves these, in this order. */
const deprecated = [
  bool("ui", { replacedBy: "ui_config.enabled" }),
  string("ui_dir", { replacedBy: "ui_config.dir" }),
  string("ui_content_path", { replacedBy: "ui_config.content_path" }),
  strings("start_join", { replacedBy: "retry_join" }),
  strings("start_join_wan", { replacedBy: "retry_join_wan" }),
  bool("non_voting_server", { replacedBy: "read_replica" }),
  string("acl.tokens.master", { replacedBy: "acl.tokens.initial_management" }),
  string("acl.tokens.agent_master", { replacedBy: "acl.tokens.agent_recovery" }),
  string("acl_agent_master_token", { replacedBy: "acl.tokens.agent_recovery" }),
  string("acl_agent_token", { replacedBy: "acl.tokens.agent" }),
  string("acl_token", { replacedBy: "acl.tokens.default" }),
  string("acl_master_token", { replacedBy: "acl.tokens.initial_management" }),
  string("acl_replication_token", { replacedBy: "acl.tokens.replication" }),
  string("acl_datacenter", { replacedBy: "primary_datacenter" }),
  string("acl_default_policy", { replacedBy: "acl.default_policy" }),
  string("acl_down_policy", { replacedBy: "acl.down_policy" }),
  duration("acl_ttl", { replacedBy: "acl.token_ttl" }),
  bool("enable_acl_replication", { replacedBy: "acl.enable_token_replication" }),
  bool("acl_enable_key_list_policy", { replacedBy: "acl.enable_key_list_policy" }),
  // ---- Access control
  /** Obsolete. It has no effect. */
  bool("acl_enforce_version_8"),
  string("ca_file", { replacedBy: "tls.defaults.ca_file" }),
  string("ca_path", { replacedBy: "tls.defaults.ca_path" }),
  string("cert_file", { replacedBy: "tls.defaults.cert_file" }),
  string("key_file", { replacedBy: "tls.defaults.key_file" }),
  string("tls_cipher_suites", { replacedBy: "tls.defaults.tls_cipher_suites" }),
  string("tls_min_version", { replacedBy: "tls.defaults.tls_min_version" }),
  bool("verify_incoming", { replacedBy: "tls.defaults.verify_incoming" }),
  bool("verify_incoming_https", { replacedBy: "tls.https.verify_incoming" }),
  bool("verify_incoming_rpc", { replacedBy: "tls.internal_rpc.verify_incoming" }),
  bool("verify_outgoing", { replacedBy: "tls.defaults.verify_outgoing" }),
  bool("verify_server_hostname", { replacedBy: "tls.internal_rpc.verify_server_hostname" }),
  // ---- Encryption and TLS
  /** Obsolete. It has no effect. */
  bool("tls_prefer_server_cipher_suites"),
  bool("raft_boltdb.nofreelistsync", { support: "accepted", replacedBy: "raft_logstore.boltdb.no_freelist_sync" }),
];

/** The keys that no field is read from. */
export const ignoredRows: readonly SettingRow[] = [...accepted, ...enterprise, ...fixed, ...deprecated];

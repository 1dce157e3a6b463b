// Why something of Consul's is missing, or how it differs. Names are separated by commas, and `*` matches any text.

/** Notes by the names that they apply to. */
export interface Notes {
  missing?: Record<string, string>;
  /** The product's tables have these, but they do nothing useful. They count as missing. */
  placeholders?: Record<string, string>;
  differs?: Record<string, string>;
}

const NO_PEERING = "There is no cluster peering.";
const NO_RESOURCES = "There is no experimental v2 resource API.";
const EXPORTS = "Exports are stored and listed, but there are no peers to receive them.";
const SNAPSHOTS =
  "Snapshots have [their own format](differences.md#data-directory), which converts to and from Consul's.";
const KEYRING =
  "There is [one keyring for both pools](differences.md#encryption-between-agents), and a key in use cannot be removed.";
const CA =
  "There is [only the built-in provider](differences.md#the-service-ca-connect-ca), with a root for each datacenter.";
const LOGIN = "Only the types `jwt` and `kubernetes` exist, not `aws-iam`.";

export const ROUTE_NOTES: Notes = {
  missing: { "* peering/*": NO_PEERING, "* /api/*": NO_RESOURCES },
  placeholders: {
    "GET internal/ui/exported-services, GET peerings, GET imported-services": NO_PEERING,
    "GET internal/federation-state*": "There is no federation through mesh gateways, so these find nothing.",
    "*/pprof/cmdline, */pprof/symbol, */pprof/trace": "They belong to Go's runtime.",
  },
  differs: {
    "GET agent/self, GET agent/host, GET internal/rpc/methods":
      "The details of the runtime and of internal settings differ.",
    "GET agent/metrics*": "[Some metrics are absent](differences.md#metrics).",
    "GET agent/services": "Proxies are listed without their central defaults.",
    "GET agent/service/:id, GET config/*, * discovery-chain/*": "Hashes have other values.",
    "GET catalog/connect/*, GET health/node/*": "`?tag` narrows the first, and `?node-meta` the second.",
    "PUT kv/*, DELETE kv/*":
      "A plain write keeps `LockIndex`, and [large trees are deleted in batches](differences.md#kv-and-locks).",
    "* snapshot": SNAPSHOTS,
    "* operator/keyring": KEYRING,
    "* connect/ca/*, * agent/connect/ca/*": CA,
    "PUT acl/auth-method*": LOGIN,
    "GET acl/replication": "Policies, roles and tokens share one index.",
    "GET exported-services": EXPORTS,
    "*/pprof/*profile": "There are CPU and heap profiles of the JavaScript runtime.",
  },
};

export const COMMAND_NOTES: Notes = {
  missing: {
    "connect proxy, connect redirect-traffic, connect expose":
      "The only proxy is an Envoy sidecar. There are [no mesh or ingress gateways](way-in.md) and no transparent proxy.",
    "troubleshoot proxy, troubleshoot upstreams":
      "`xds status` and `xds show` say what a proxy was sent, and what it rejected.",
    "peering *, services imported-services": NO_PEERING,
    "resource *": NO_RESOURCES,
    "troubleshoot ports": "It is not implemented. `nc -z` tests a port.",
  },
  differs: {
    "connect envoy":
      "It runs [no mesh or ingress gateways](way-in.md), ignores `envoy_bootstrap_json_tpl`, applies [raw JSON](operating/xds.md#who-may-write-raw-json) only from trusted writers, and only warns about an untested Envoy.",
    agent: "It cannot join Consul's agents. See [coming from Consul](operating/moving-from-consul.md).",
    "acl auth-method create, login": LOGIN,
    "connect ca *": CA,
    debug: "It has no `-since` and no `ports` target.",
    "info, version": "They show Proconsul's own version and runtime.",
    "intention get": "Times are in RFC 3339.",
    keyring: KEYRING,
    "services export*": EXPORTS,
    "snapshot *": SNAPSHOTS,
  },
};

export const CHECK_NOTES: Notes = {
  differs: {
    HTTP: "It cannot use a SOCKS proxy.",
    "OS service": "It [asks systemd](operating/system-checks.md). Consul's asks Windows.",
    script: "Processes that it leaves in the background do not make it critical.",
    UDP: "It does not run on Deno.",
  },
};

/** The reasons for keys without an effect are in src/config/unused-key-reasons.ts. */
export const KEY_NOTES: Notes = {
  placeholders: {
    "protocol, raft_protocol": "They are validated, but agents speak Proconsul's own protocols.",
    "tls.defaults.use_auto_cert, tls.internal_rpc.use_auto_cert, tls.https.use_auto_cert":
      "It applies only to `tls.grpc`.",
    "acl_enforce_version_8, tls_prefer_server_cipher_suites, tls.https.verify_outgoing, tls.https.verify_server_hostname, tls.grpc.verify_outgoing, tls.grpc.verify_server_hostname":
      "They are obsolete, or do not apply to this listener.",
  },
  differs: {
    "performance.leave_drain_time, server_rejoin_age_max, limits.rpc_max_conns_per_client, http_config.write_timeout":
      "They apply only if they are set.",
    "limits.rpc_client_timeout, limits.txn_max_req_len, raft_logstore.wal.*, connect.enabled": "The default differs.",
    "raft_snapshot_*, raft_trailing_logs, config_entries.bootstrap": "A change needs a restart.",
    "performance.raft_multiplier, autopilot.cleanup_dead_servers":
      "[Elections are faster, and autopilot is more careful](differences.md#servers).",
    "retry_join*": "[Fewer cloud providers](operating/cloud-join.md) are supported.",
    "encrypt*": "They cover Raft and forwarded requests as well as gossip.",
    "connect.ca_*": CA,
    "connect.virtual_ip_*, enable_central_service_config":
      "They [apply on use](differences.md#intentions), not at registration.",
    "locality.*": "They apply to services, but not to the node.",
    disable_coordinates: "`coordinate/update` still works.",
    "telemetry.prometheus_retention_time": "The Prometheus format is available without it.",
    "telemetry.*stat*_addr*": "Sinks get a summary every ten seconds.",
    "ui_config.metrics_provider": "It configures the metrics proxy, but adds no graphs to the web UI.",
    "ui, ui_config.enabled": "They turn on [Proconsul's own web UI](web-page.md).",
  },
};

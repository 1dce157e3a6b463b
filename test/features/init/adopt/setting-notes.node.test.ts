// Goes through the table of settings: after an adoption each one does what it did, or the adoption names it.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Installer } from "../../../../src/cli/io.ts";
import { configKeys, type KeySpec } from "../../../../src/config/schema.ts";
import { readOwnFiles } from "../../../../src/features/init/adopt/own-files.ts";
import { AT_RISK, settingNotes } from "../../../../src/features/init/adopt/setting-notes.ts";
import { firstMachine } from "../../../../src/features/init/machine/initialize.ts";
import { testConfig } from "../../../support/agent.ts";

/** Other tests in this folder show that these go on, or are named one by one. */
const DEFINITIONS = "service services check checks watches";

/**
 * These need no token, no certificate and no gossip key of the old agent, or `init` refuses or overrides them. A name
 * stands for its block too, so a block with something at risk is listed by its keys.
 */
const SAFE = `datacenter primary_datacenter node_name node_meta node_id disable_host_node_id locality data_dir pid_file
  ports.grpc_tls ports.dns ports.http ports.https ports.grpc ports.dns_tls ports.server ports.serf_lan ports.serf_wan
  ports.sidecar_min_port ports.sidecar_max_port ports.expose_min_port ports.expose_max_port addresses unix_sockets
  bind_addr client_addr advertise_addr advertise_addr_wan advertise_addr_ipv4 advertise_addr_ipv6 tagged_addresses
  advertise_addr_wan_ipv4 advertise_addr_wan_ipv6 serf_lan serf_wan translate_wan_addrs auto_reload_config
  server bootstrap bootstrap_expect read_replica max_format_version min_format_version
  protocol performance autopilot witness migration
  raft_snapshot_threshold raft_snapshot_interval raft_trailing_logs raft_logstore raft_protocol server_rejoin_age_max
  session_ttl_min config_entries backup alerts journal audit kv_replication
  serf_lan_allowed_cidrs serf_wan_allowed_cidrs gossip_lan gossip_wan reconnect_timeout reconnect_timeout_wan
  retry_interval retry_max retry_interval_wan retry_max_wan rejoin_after_leave leave_on_terminate
  skip_leave_on_interrupt disable_coordinates advertise_reconnect_timeout
  check_output_max_size check_update_interval discard_check_output enable_script_checks enable_local_script_checks
  domain alt_domain recursors dns_config http_config ui_config limits cache default_query_time max_query_time
  disable_kv_key_validation disable_http_unprintable_char_filter discovery_max_stale
  log_level log_json log_file log_rotate_duration log_rotate_bytes log_rotate_max_files enable_syslog syslog_facility
  syslog_address enable_debug telemetry.metrics_prefix telemetry.prefix_filter telemetry.filter_default
  telemetry.disable_hostname telemetry.statsd_address telemetry.statsite_address telemetry.dogstatsd_addr
  telemetry.dogstatsd_tags telemetry.retry_failed_connection telemetry.otlp_endpoint telemetry.otlp_headers
  telemetry.otlp_units telemetry.enable_host_metrics telemetry.certificate
  encrypt encrypt_verify_incoming encrypt_verify_outgoing trusted_network disable_keyring_file server_name
  tls.managed tls.server_dns_names tls.https tls.grpc tls.defaults.ca_file tls.internal_rpc.verify_gossip
  ${["ca_path", "key_file", "tls_min_version", "tls_cipher_suites", "tls_ecdh_curves", "use_auto_cert"]
    .concat("verify_incoming", "verify_outgoing", "verify_server_hostname")
    .map((key) => `tls.defaults.${key} tls.internal_rpc.${key}`)
    .join(" ")}
  connect default_intention_policy enable_central_service_config auto_encrypt.tls auto_encrypt.dns_san
  auto_encrypt.ip_san auto_config.enabled auto_config.dns_sans auto_config.ip_sans auto_config.intro_token
  auto_config.intro_token_file auto_config.server_addresses auto_config.authorization.static
  acl.enabled acl.default_policy acl.down_policy acl.policy_ttl acl.token_ttl acl.role_ttl acl.enable_key_list_policy
  acl.enable_token_persistence acl.enable_token_replication acl.tokens.agent_recovery acl.tokens.replication`;

/** Deprecated keys are moved when they are read, and these are dropped. */
const DROPPED = new Set(["acl_enforce_version_8", "tls_prefer_server_cipher_suites"]);
const keys = [...configKeys.values()].filter(
  ({ path, support, replacedBy }) => support === "supported" && !replacedBy && !DROPPED.has(path),
);

test("it is decided for every setting whether an adoption puts it at risk", () => {
  const decided = [...AT_RISK.keys(), ...`${DEFINITIONS} ${SAFE}`.split(/\s+/)];
  const covers = (name: string, path: string): boolean => path === name || path.startsWith(`${name}.`);
  const undecided = keys.filter(({ path }) => !decided.some((name) => covers(name, path))).map(({ path }) => path);
  assert.deepEqual(undecided, [], "add each to AT_RISK, or to SAFE");
  assert.deepEqual(
    decided.filter((name) => !keys.some(({ path }) => covers(name, path))),
    [],
  );
});

/** What the adoption makes of one file, which sorts before init.hcl. */
function adopting(settings: Record<string, unknown>) {
  const file = {};
  for (const [path, value] of Object.entries(settings)) {
    const blocks = path.split(".");
    const key = blocks.pop()!;
    blocks.reduce((block, name) => (block[name] ??= {}), file)[key] = value;
  }
  const host = {
    hostname: "n1",
    interfaces: [{ name: "lo", address: "127.0.0.1", prefixBits: 8, loopback: true }],
    settingsIn: async () => [{ name: "/etc/consul.json", format: "json", text: JSON.stringify(file) }],
  } as unknown as Installer;
  const request = { config: { ...testConfig({}), dataDir: "/data" }, configDir: "/etc", ports: {}, invitation: null };
  return readOwnFiles(firstMachine(request, host).machine, "/etc", host);
}

const VALID = {
  "addresses.https": "127.0.0.2",
  "journal.old_values": "read",
  gateway_token: "sixteen characters",
  remote_datacenters: [{ name: "dc2", address: "https://dc2.example" }],
};

function valuesOf({ path, type }: KeySpec): unknown[] {
  if (path in VALID) return [VALID[path]];
  return { bool: [true, false], int: [4321], string: ["other"], duration: ["9h"], strings: [["other"]] }[type] ?? [];
}

test("a setting keeps its value, or the adoption refuses or names it", async () => {
  const named = new Set<string>();
  for (const key of keys)
    for (const value of valuesOf(key)) {
      const own = await adopting({ [key.path]: value });
      if ("fault" in own) continue;
      const isKept = JSON.stringify(own.config.settings.get(key.path)) === JSON.stringify(value);
      const isAtRisk = AT_RISK.has(key.path) && value !== (key.default ?? false);
      const notes = settingNotes(own);
      assert.equal(notes.length, Number(!isKept || isAtRisk), `${key.path} = ${value}: ${notes}`);
      if (notes[0]?.includes(` ${key.path}`)) named.add(key.path);
    }
  for (const path of ["ports.https", "addresses.https", "journal.old_values", "connect.enabled", "disable_remote_exec"])
    assert.ok(named.has(path), path);
});

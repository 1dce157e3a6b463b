// Each setting that concerns security changes what real traffic can do, or is reported. A key that is new in the table
// of settings fails here until it has a case, or is listed as harmless. The fields of config entries are in
// test/features/mesh/xds/resources/sidecar/every-field.test.ts and ../sidecars/fields.slow.ts.
// Runner: every change
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, test } from "node:test";
import { buildConfig } from "../../../src/config/agent-config.ts";
import { idleSettingWarnings } from "../../../src/config/idle-settings.ts";
import { configKeys, type KeySpec } from "../../../src/config/schema.ts";
import { HUNG_MS } from "../../support/eventually.ts";
import { apiCases } from "./api-cases.ts";
import { CERTIFICATE, tlsCases } from "./tls-cases.ts";
import { type Case, type Flat, nested, Trial } from "./trial.ts";

const CASES = [...apiCases(CERTIFICATE), ...tlsCases];
const keysOf = ({ open, closed }: Case): string[] => Object.keys({ ...open, ...closed });

/** These do nothing, alone or at all. Each must get an error or a warning that names it. */
const REPORTED: Flat = {
  "acl.default_policy": "deny",
  "acl.down_policy": "deny",
  "acl.enable_key_list_policy": true,
  "tls.https.verify_outgoing": true,
  "tls.https.verify_server_hostname": true,
  "tls.grpc.verify_outgoing": true,
  "tls.grpc.verify_server_hostname": true,
  "tls.defaults.use_auto_cert": true,
  "tls.internal_rpc.use_auto_cert": true,
  "tls.https.use_auto_cert": true,
};

/** These need several datacenters, a Worker, a storage or other programs. The named file tries them, and has the word. */
const TRIED_ELSEWHERE: [keys: string, file: string, word?: string][] = [
  [
    "acl.enable_token_replication acl.tokens.replication",
    "server/federation/acl-replication.node.test.ts",
    "replication token",
  ],
  [
    "auto_encrypt.tls auto_encrypt.allow_tls auto_config.enabled",
    "features/ca/enrolment.node.test.ts",
    "auto_encrypt needs allow_tls",
  ],
  ["auto_config.intro_token auto_config.intro_token_file", "features/ca/auto-certificates.slow.ts", "intro_token"],
  ["backup.allow_plaintext", "features/backup/server.node.test.ts"],
  ["backup.key_file", "features/backup/server.node.test.ts"],
  ["connect.ca_secrets", "features/ca/key-encryption-secrets.node.test.ts"],
  ["connect.ca_config", "system/sidecars/sidecars.slow.ts", "ca_config"],
  ["disable_remote_exec limits.rpc_max_conns_per_client", "runtimes/node/process-settings.slow.ts"],
  ["tls.grpc.use_auto_cert", "runtimes/node/grpc/auto-cert.slow.ts"],
  ["tls.managed", "features/setup/renewal.slow.ts", "renew"],
  ["tls.server_dns_names", "features/setup/server-names.test.ts"],
  ["trusted_network", "system/network/loopback-only.ts"],
  ["witness.token", "runtimes/cloudflare/witness.node.test.ts"],
];

/** These keep nobody out. A name that ends with a dot stands for its whole block. */
const HARMLESS = `
datacenter primary_datacenter node_name node_meta data_dir pid_file node_id disable_host_node_id locality. auto_reload_config
ports.expose_min_port ports.expose_max_port
ports.server ports.serf_lan ports.serf_wan ports.sidecar_min_port ports.sidecar_max_port tagged_addresses translate_wan_addrs
advertise_addr advertise_addr_wan advertise_addr_ipv4 advertise_addr_ipv6 advertise_addr_wan_ipv4 advertise_addr_wan_ipv6
domain alt_domain recursors dns_config. http_config.use_cache http_config.read_timeout http_config.read_header_timeout
http_config.write_timeout http_config.idle_timeout ui_config.read_only ui_config.content_path ui_config.dashboard_url_templates
ui_config.dir ui_config.metrics_proxy.base_url ui_config.metrics_proxy.add_headers ui_config.metrics_provider
log_level log_json log_file log_rotate_duration log_rotate_bytes log_rotate_max_files enable_syslog syslog_facility syslog_address
telemetry. cache. limits.https_handshake_timeout limits.rpc_client_timeout limits.rpc_handshake_timeout
default_query_time max_query_time discovery_max_stale server bootstrap bootstrap_expect read_replica protocol performance.
max_format_version min_format_version
raft_snapshot_threshold raft_snapshot_interval raft_trailing_logs raft_logstore. raft_protocol autopilot. gossip_lan. gossip_wan.
reconnect_timeout reconnect_timeout_wan advertise_reconnect_timeout server_rejoin_age_max rejoin_after_leave
retry_join retry_interval retry_max retry_join_wan retry_interval_wan retry_max_wan leave_on_terminate skip_leave_on_interrupt
disable_coordinates remote_datacenters kv_replication backup.to backup.every backup.snapshot_every backup.keep backup.verify
alerts. witness.address migration.consul_address migration.copy_interval service services check checks watches
check_output_max_size check_update_interval session_ttl_min journal.max_size enable_central_service_config
connect.virtual_ip_cidr_v4 connect.virtual_ip_cidr_v6 auto_encrypt.dns_san auto_encrypt.ip_san auto_config.dns_sans
auto_config.ip_sans auto_config.server_addresses acl_enforce_version_8 tls_prefer_server_cipher_suites
`.split(/\s+/);

const isHarmless = (key: string): boolean =>
  HARMLESS.some((name) => name === key || (name.endsWith(".") && key.startsWith(name)));
const current = [...configKeys.values()].filter(
  ({ replacedBy, support }) => replacedBy === undefined && support !== "fixed",
);

test("every setting has a case, or is harmless", () => {
  const tried = [
    ...CASES.flatMap(keysOf),
    ...Object.keys(REPORTED),
    ...TRIED_ELSEWHERE.flatMap(([keys]) => keys.split(" ")),
  ];
  const lacking = current.filter(
    ({ path, support }) => support === "supported" && !tried.includes(path) && !isHarmless(path),
  );
  assert.deepEqual(
    lacking.map(({ path }) => path),
    [],
    "give each a case in this folder, or add it to HARMLESS",
  );
  assert.deepEqual(
    [...tried, ...HARMLESS].filter((key) => !/^$|\.$/.test(key) && !configKeys.has(key)),
    [],
    "no such settings",
  );
  for (const [keys, file, word = keys.split(".").at(-1)!] of TRIED_ELSEWHERE)
    assert.ok(
      readFileSync(new URL(`../../${file}`, import.meta.url), "utf8").includes(word),
      `${file} does not try ${keys}`,
    );
});

test("a setting without effect is reported", () => {
  const SAMPLES: Record<string, unknown> = {
    int: 7,
    float: 7,
    duration: "7s",
    string: "x",
    strings: ["x"],
    "any-map": { a: 1 },
    "any-maps": [{ a: 1 }],
  };
  const sample = ({ path, type, default: usual }: KeySpec): unknown =>
    type === "bool" ? !/\bdisable_/.test(path) && usual !== true : SAMPLES[type];
  // Turning off a feature that does not exist needs no warning.
  const unsupported = current.filter((key) => key.support !== "supported" && sample(key) !== false);
  const silent = [...Object.entries(REPORTED), ...unsupported.map((key) => [key.path, sample(key)] as const)].filter(
    ([key, value]) => {
      const text = JSON.stringify(nested({ data_dir: "d", bind_addr: "127.0.0.1", [key]: value }));
      const result = buildConfig({
        sources: [{ name: "a.json", format: "json", text }],
        flags: null,
        hostname: "h",
        interfaces: null,
      });
      const said = "errors" in result ? result.errors : [...result.warnings, ...idleSettingWarnings(result.config)];
      return !said.join().includes(key.split(".").at(-1)!);
    },
  );
  assert.deepEqual(silent, []);
});

describe("a setting changes what traffic can do", { concurrency: 8 }, () => {
  for (const each of CASES)
    test(keysOf(each).join(" and "), { timeout: HUNG_MS }, async () => {
      const verdicts: boolean[] = [];
      for (const settings of [each.open, each.closed]) {
        const trial = new Trial();
        verdicts.push(await each.passes(trial, settings).finally(() => trial.stop()));
      }
      assert.deepEqual(verdicts, [true, false]);
    });
});

import assert from "node:assert/strict";
import { test } from "node:test";
import type { AgentConfig } from "../../src/config/agent-config.ts";
import { build, built, errorsOf, type Given, warningsOf } from "./build.ts";
import { userMap } from "../../src/util/user-map.ts";

/** A minimal client agent, plus the test's settings. */
const client = (more: Record<string, unknown>): Given => ({ json: { data_dir: "d", ...more } });
const server = (more: Record<string, unknown>): Given => client({ server: true, ...more });
const NO_LAN_PORT = "serf-lan-port must be greater than zero (a client may use -1 to accept no incoming calls)";

// The steps of `validate` in the recordings of Consul's command line.
test("a valid JSON config passes validation with a warning about bootstrap", () => {
  const json = { server: true, bootstrap: true, data_dir: "x", node_name: "v" };
  assert.deepEqual(warningsOf({ json }), ["bootstrap = true: do not enable unless necessary"]);
});
test("a valid HCL config passes validation", () => {
  assert.equal(built({ hcl: 'server = true\nbootstrap = true\ndata_dir = "x"\n' }).nodeName, "host");
});
test("the error for an unknown config key names the key and the file", () => {
  assert.deepEqual(errorsOf({ json: { servr: true } }), [
    "failed to parse a.json: invalid config key servr (line 1, column 2)",
  ]);
});
test("the error for malformed JSON config gives the position", () => {
  const sources = [{ name: "broken.json", format: "json" as const, text: "{" }];
  assert.deepEqual(errorsOf({ sources }), [
    "failed to parse broken.json: At 1:2: expected a key in double quotes, got the end of the text",
  ]);
});
test("the error for a config value of the wrong type names the key and the value", () => {
  assert.deepEqual(errorsOf({ json: { server: "maybe", data_dir: "x" } }), [
    `failed to parse a.json: 'server' expected true or false, got the string "maybe" (line 1, column 2)`,
  ]);
});
test("a config without data_dir fails validation", () => {
  assert.deepEqual(errorsOf({ json: { server: true } }), ["data_dir cannot be empty"]);
});

test("a client agent has the expected defaults", () => {
  const config = built(client({}));
  assert.deepEqual(
    [
      config.datacenter,
      config.primaryDatacenter,
      config.nodeName,
      config.domain,
      config.logLevel,
      config.sessionTtlMinMs,
    ],
    ["dc1", "dc1", "host", "consul.", "info", 10_000],
  );
  assert.deepEqual([config.leaveOnTerminate, config.skipLeaveOnInterrupt], [true, false]);
  assert.deepEqual(config.raft, {
    multiplier: 5,
    heartbeatTimeoutMs: 5000,
    silenceMs: 0,
    electionTimeoutMs: 5000,
    leaderLeaseTimeoutMs: 2500,
    snapshotThreshold: 16_384,
    snapshotIntervalMs: 30_000,
    trailingLogs: 10_240,
    segmentBytes: 16 * 1024 * 1024,
    preVoteDisabled: false,
    protocol: 3,
  });
  assert.deepEqual(config.limits, {
    httpMaxConnsPerClient: 200,
    httpRequestBytesMax: 524_288,
    httpsHandshakeTimeoutMs: 5000,
    rpcClientTimeoutMs: 0,
    cacheFetch: null,
    rpcHandshakeTimeoutMs: 5000,
    rpcMaxBurst: 1000,
    rpcMaxConnsPerClient: 0,
    rpcRate: Number.POSITIVE_INFINITY,
    requestLimits: { mode: "disabled", readRate: Number.POSITIVE_INFINITY, writeRate: Number.POSITIVE_INFINITY },
  });
  assert.deepEqual(
    [config.gossipLan, config.gossipWan].map((pool) => [
      pool?.gossipIntervalMs,
      pool?.gossipNodes,
      pool?.probeIntervalMs,
      pool?.probeTimeoutMs,
      pool?.suspicionMult,
      pool?.retransmitMult,
      pool?.reconnectTimeoutMs,
    ]),
    [
      [200, 3, 1000, 500, 4, 4, 259_200_000],
      [500, 3, 5000, 3000, 6, 4, 259_200_000],
    ],
  );
  assert.deepEqual([config.defaultQueryTimeMs, config.maxQueryTimeMs], [300_000, 600_000]);
  assert.deepEqual([config.kvMaxValueBytes, config.txnMaxRequestBytes], [524_288, 524_288]);
  assert.deepEqual(config.dns, {
    allowStale: true,
    maxStaleMs: 87_600 * 3_600_000,
    nodeTtlMs: 0,
    serviceTtlMs: userMap(),
    onlyPassing: false,
    enableTruncate: false,
    udpAnswerLimit: 3,
    aRecordLimit: 0,
    disableCompression: false,
    nodeMetaTxt: true,
    recursorStrategy: "sequential",
    recursorTimeoutMs: 2000,
    soa: { refresh: 3600, retry: 600, expire: 86_400, minTtl: 0 },
    useCache: false,
    cacheMaxAgeMs: 0,
  });
  assert.equal(config.ports.grpcTls, -1);
});

test("a server's defaults differ from a client agent's in leave behaviour and the gRPC TLS port", () => {
  const config = built(server({}));
  assert.deepEqual([config.leaveOnTerminate, config.skipLeaveOnInterrupt, config.ports.grpcTls], [false, true, 8503]);
  const own = built(server({ leave_on_terminate: true, skip_leave_on_interrupt: false, ports: { grpc_tls: -1 } }));
  assert.deepEqual([own.leaveOnTerminate, own.skipLeaveOnInterrupt, own.ports.grpcTls], [true, false, -1]);
});

test("-dev configures an in-memory server with short timings and no data_dir", () => {
  const config = built({ flags: ["-dev"] });
  assert.deepEqual(
    [config.dev, config.server, config.bindAddress, config.logLevel, config.uiConfig.enabled, config.enableDebug],
    [true, true, "127.0.0.1", "debug", true, true],
  );
  assert.deepEqual(
    [config.raft.heartbeatTimeoutMs, config.raft.electionTimeoutMs, config.raft.leaderLeaseTimeoutMs],
    [35, 52, 20],
  );
  assert.deepEqual([config.gossipLan.probeTimeoutMs, config.gossipLan.suspicionMult], [100, 3]);
  assert.deepEqual([config.timings.coordinateUpdatePeriodMs, config.timings.serverHealthIntervalMs], [100, 10]);
  assert.equal(config.disableKeyringFile, true);
  assert.equal(config.ports.grpc, 8502);
  assert.deepEqual(warningsOf({ flags: ["-dev"] }), []);
});

test("the conformance runner's agent gets the expected configuration", () => {
  const words = ["http", "dns", "server", "serf-lan", "serf-wan"].map((name, index) => `-${name}-port=${9000 + index}`);
  const flags = [
    "-dev",
    "-node=n1",
    "-datacenter=dc1",
    "-bind=127.0.0.1",
    "-client=127.0.0.1",
    ...words,
    "-grpc-port=-1",
  ];
  const config = built({ json: {}, flags });
  assert.deepEqual([config.ports.http, config.ports.serfWan, config.ports.grpc], [9000, 9004, -1]);
  assert.deepEqual(warningsOf({ json: {}, flags }), []);
});

type Pick = (config: AgentConfig) => unknown;
const settings: readonly [string, Given, Pick, unknown][] = [
  ["datacenter is lower case", client({ datacenter: "A" }), (c) => [c.datacenter, c.primaryDatacenter], ["a", "a"]],
  ["primary_datacenter", client({ primary_datacenter: "P" }), (c) => c.primaryDatacenter, "p"],
  ["node_name is trimmed", client({ node_name: " n " }), (c) => c.nodeName, "n"],
  [
    "node_id is lower case",
    client({ node_id: "AAAAAAAA-0000-0000-0000-000000000001" }),
    (c) => c.nodeId,
    "aaaaaaaa-0000-0000-0000-000000000001",
  ],
  ["raft_multiplier", client({ performance: { raft_multiplier: 9 } }), (c) => c.raft.leaderLeaseTimeoutMs, 4500],
  ["a duration with a fraction", client({ dns_config: { node_ttl: "1500us" } }), (c) => c.dns.nodeTtlMs, 1.5],
  [
    "service_ttl",
    client({ dns_config: { service_ttl: { "*": "5s", web: "1m" } } }),
    (c) => ({ ...c.dns.serviceTtlMs }),
    { "*": 5000, web: 60_000 },
  ],
  [
    "soa",
    client({ dns_config: { soa: { refresh: 1, retry: 2, expire: 3, min_ttl: 4 } } }),
    (c) => c.dns.soa,
    { refresh: 1, retry: 2, expire: 3, minTtl: 4 },
  ],
  [
    "recursor_strategy",
    client({ dns_config: { recursor_strategy: "random" } }),
    (c) => c.dns.recursorStrategy,
    "random",
  ],
  ["enable_script_checks", client({ enable_script_checks: true }), (c) => c.enableLocalScriptChecks, true],
  [
    "enable_local_script_checks",
    client({ enable_local_script_checks: true }),
    (c) => [c.enableScriptChecks, c.enableLocalScriptChecks],
    [false, true],
  ],
  [
    "kv_max_value_size raises the transaction's limit",
    client({ limits: { kv_max_value_size: 1_000_000 } }),
    (c) => c.txnMaxRequestBytes,
    1_000_000,
  ],
  ["a rate", client({ limits: { rpc_rate: 12.5 } }), (c) => c.limits.rpcRate, 12.5],
  ["a rate of 0", client({ limits: { rpc_rate: 0 } }), (c) => c.limits.rpcRate, 0],
  [
    "request_limits",
    client({ limits: { request_limits: { mode: "enforcing", read_rate: 5, write_rate: 2.5 } } }),
    (c) => c.limits.requestLimits,
    { mode: "enforcing", readRate: 5, writeRate: 2.5 },
  ],
  ["content_path", client({ ui_config: { content_path: "a/b" } }), (c) => c.uiConfig.contentPath, "/a/b/"],
  [
    "the paths of prometheus",
    client({ ui_config: { metrics_provider: "prometheus" } }),
    (c) => c.uiConfig.metricsProxy.pathAllowlist,
    ["/api/v1/query", "/api/v1/query_range"],
  ],
  [
    "add_headers",
    client({ ui_config: { metrics_proxy: { add_headers: [{ name: "a", value: "b" }] } } }),
    (c) => c.uiConfig.metricsProxy.addHeaders,
    [{ name: "a", value: "b" }],
  ],
  [
    "prefix_filter",
    client({ telemetry: { prefix_filter: ["+a", "-b"] } }),
    (c) => [c.telemetry.allowedPrefixes, c.telemetry.blockedPrefixes],
    [["a"], ["b"]],
  ],
  [
    "retry_join",
    client({ retry_join: ["a", "", "b"], retry_max: 3 }),
    (c) => c.retryJoin,
    { addresses: ["a", "b"], intervalMs: 30_000, attemptsMax: 3 },
  ],
  [
    "retry_join with a template",
    client({ retry_join: ['{{ printf "1.2.3.4 4.3.2.1" }}'] }),
    (c) => c.retryJoin.addresses,
    ["1.2.3.4", "4.3.2.1"],
  ],
  [
    "retry_join of a provider keeps its spaces",
    client({ retry_join: ["provider=aws tag_key=a tag_value=b"] }),
    (c) => c.retryJoin.addresses,
    ["provider=aws tag_key=a tag_value=b"],
  ],
  [
    "response_headers",
    client({ http_config: { response_headers: { "X-A": "1" } } }),
    (c) => ({ ...c.httpConfig.responseHeaders }),
    { "X-A": "1" },
  ],
  [
    "advertise_reconnect_timeout",
    client({ advertise_reconnect_timeout: "1m" }),
    (c) => c.advertiseReconnectTimeoutMs,
    60_000,
  ],
  ["reconnect_timeout", client({ reconnect_timeout: "24h" }), (c) => c.gossipLan.reconnectTimeoutMs, 86_400_000],
  ["locality", client({ locality: { region: "r", zone: "z" } }), (c) => c.locality, { region: "r", zone: "z" }],
  ["bootstrap_expect = 1", server({ bootstrap_expect: 1 }), (c) => [c.bootstrap, c.bootstrapExpect], [true, 0]],
  ["encrypt", client({ encrypt: "AAAAAAAAAAAAAAAAAAAAAA==" }), (c) => c.encrypt, "AAAAAAAAAAAAAAAAAAAAAA=="],
  ["log_level in any case", client({ log_level: "Err" }), (c) => c.logLevel, "error"],
  [
    "config_entries.bootstrap",
    {
      hcl: 'data_dir = "d"\nconfig_entries { bootstrap { kind = "proxy-defaults" name = "global" config { a = [1] } } }',
    },
    (c) => JSON.parse(JSON.stringify(c.configEntries)),
    [{ kind: "proxy-defaults", name: "global", config: { a: [1] } }],
  ],
  [
    "acl",
    client({ acl: { enabled: true, default_policy: "deny", tokens: { default: "t", initial_management: "m" } } }),
    (c) => [c.acl.enabled, c.acl.defaultPolicy, c.acl.tokens.default, c.acl.tokens.initialManagement, c.acl.roleTtlMs],
    [true, "deny", "t", "m", 0],
  ],
  [
    "tls: a listener uses its own settings or the defaults",
    client({
      tls: {
        defaults: { ca_file: "ca", cert_file: "d", key_file: "k", verify_incoming: true },
        https: { verify_incoming: false, cert_file: "c" },
      },
    }),
    (c) => [c.tls.https.caFile, c.tls.https.certFile, c.tls.https.verifyIncoming, c.tls.internalRpc.verifyIncoming],
    ["ca", "c", false, true],
  ],
  [
    "tls: checking names implies TLS",
    client({ tls: { defaults: { ca_file: "ca", verify_server_hostname: true } } }),
    (c) => [c.tls.internalRpc.verifyServerHostname, c.tls.internalRpc.verifyOutgoing, c.tls.https.verifyServerHostname],
    [true, true, false],
  ],
  [
    "tls: gRPC has no outgoing settings",
    client({ tls: { defaults: { ca_file: "ca", verify_outgoing: true } } }),
    (c) => [c.tls.https.verifyOutgoing, c.tls.grpc.verifyOutgoing],
    [true, false],
  ],
  [
    "tls: default cipher suites are dropped for a listener that needs TLS 1.3",
    client({
      tls: {
        defaults: { tls_cipher_suites: "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256" },
        https: { tls_min_version: "TLSv1_3" },
      },
    }),
    (c) => [c.tls.grpc.cipherSuites.length, c.tls.https.cipherSuites.length],
    [1, 0],
  ],
  [
    "services",
    client({ service: { name: "a" }, services: [{ name: "b" }] }),
    (c) => c.services.map(({ name }) => name),
    ["b", "a"],
  ],
  [
    "checks",
    client({ check: { name: "a", ttl: "10s" } }),
    (c) => c.checks.map(({ id, ttlMs }) => [id, ttlMs]),
    [["a", 10_000]],
  ],
  [
    "watches",
    client({ watches: [{ type: "key", key: "a", args: ["x", "y"] }] }),
    (c) => c.watches.map(({ key, handler }) => [key, handler]),
    [["a", { type: "script", args: ["x", "y"] }]],
  ],
];

for (const [name, given, pick, wanted] of settings) {
  test(`the agent config has the right value (${name})`, () => assert.deepEqual(pick(built(given)), wanted));
}

const refusals: readonly [string, Given, string][] = [
  ["no data_dir", { json: {} }, "data_dir cannot be empty"],
  ["no datacenter", client({ datacenter: "" }), "datacenter cannot be empty"],
  [
    "a bad datacenter",
    client({ datacenter: "%" }),
    'datacenter can only contain lowercase alphanumeric, - or _ characters. received: "%"',
  ],
  [
    "a bad primary_datacenter",
    client({ primary_datacenter: "%" }),
    'primary_datacenter can only contain lowercase alphanumeric, - or _ characters. received: "%"',
  ],
  ["no node_name", { ...client({}), hostname: " " }, "node_name cannot be empty"],
  ["a bad node_id", client({ node_id: "x" }), 'node_id "x" is not a valid UUID'],
  [
    "a zone without region",
    client({ locality: { zone: "z" } }),
    "locality is invalid: zone cannot be set without region",
  ],
  ["bootstrap of a client", client({ bootstrap: true }), "'bootstrap = true' requires 'server = true'"],
  ["bootstrap_expect of a client", client({ bootstrap_expect: 3 }), "'bootstrap_expect > 0' requires 'server = true'"],
  [
    "bootstrap_expect below 0",
    server({ bootstrap_expect: -1 }),
    "bootstrap_expect cannot be -1. Must be greater than or equal to zero",
  ],
  [
    "bootstrap and bootstrap_expect",
    server({ bootstrap: true, bootstrap_expect: 3 }),
    "'bootstrap_expect > 0' and 'bootstrap = true' are mutually exclusive",
  ],
  [
    "bootstrap_expect with -dev",
    { ...server({ bootstrap_expect: 3 }), flags: ["-dev"] },
    "'bootstrap_expect > 0' not allowed in dev mode",
  ],
  ["raft_protocol", client({ raft_protocol: 2 }), "raft_protocol version 2 is not supported by this version of Consul"],
  ["protocol", client({ protocol: 1 }), "Protocol version '1' too low. Must be in range: [2, 3]"],
  [
    "raft_multiplier 0",
    client({ performance: { raft_multiplier: 0 } }),
    "performance.raft_multiplier cannot be 0. Must be between 1 and 10",
  ],
  [
    "raft_multiplier 20",
    client({ performance: { raft_multiplier: 20 } }),
    "performance.raft_multiplier cannot be 20. Must be between 1 and 10",
  ],
  ...["499ms", "11s", "-1s"].map(
    (election_timeout) =>
      [
        `election_timeout ${election_timeout}`,
        client({ performance: { election_timeout } }),
        "performance.election_timeout must be between 500ms and 10s",
      ] as const,
  ),
  [
    "an encrypt key that is not base64",
    client({ encrypt: "this is not a valid key" }),
    "encrypt has invalid key: illegal base64 data at input byte 4",
  ],
  [
    "an encrypt key of 8 bytes",
    client({ encrypt: "AAAAAAAAAAA=" }),
    "encrypt has invalid key: key size must be 16, 24 or 32 bytes",
  ],
  ["a port past 65535", client({ ports: { http: 65_536 } }), "ports.http: invalid port: 65536"],
  ["no server port", client({ ports: { server: 0 } }), "server-port must be greater than zero"],
  ["no LAN port at a server", server({ ports: { serf_lan: -1 } }), NO_LAN_PORT],
  [
    "an inverted sidecar port range",
    client({ ports: { sidecar_min_port: 10, sidecar_max_port: 5 } }),
    "sidecar_min_port must be less than sidecar_max_port. To disable, set both to zero.",
  ],
  [
    "an alternative domain that begins with a keyword",
    client({ alt_domain: "service.x" }),
    "alt_domain cannot start with {service,connect,node,query,addr,dc1}",
  ],
  [
    "an alternative domain that begins with the datacenter",
    client({ datacenter: "a", alt_domain: "a.x" }),
    "alt_domain cannot start with {service,connect,node,query,addr,a}",
  ],
  [
    "a bad duration",
    client({ dns_config: { max_stale: "x" } }),
    'dns_config.max_stale: invalid duration: "x": time: invalid duration "x"',
  ],
  [
    "a duration without unit",
    client({ retry_interval: "30" }),
    'retry_interval: invalid duration: "30": time: missing unit in duration "30"',
  ],
  [
    "a duration that is a number",
    client({ retry_interval: 30 }),
    `failed to parse a.json: 'retry_interval' expected a duration such as "10s", got 30, which has no unit: write "30s" (line 1, column 17)`,
  ],
  [
    "a duration in nanoseconds without a unit",
    client({ session_ttl_min: 5_000_000_000 }),
    `failed to parse a.json: 'session_ttl_min' expected a duration such as "10s", got 5000000000, which has no unit: write "5s" (line 1, column 17)`,
  ],
  [
    "a number among the durations of a map",
    client({ dns_config: { service_ttl: { "*": "1s", web: 30 } } }),
    `failed to parse a.json: 'dns_config.service_ttl' expected one block of strings, got "web" = 30, which has no unit: write "30s" (line 1, column 31)`,
  ],
  [
    "a bad duration in a map",
    client({ dns_config: { service_ttl: { web: "x" } } }),
    'dns_config.service_ttl["web"]: invalid duration: "x": time: invalid duration "x"',
  ],
  [
    "a short read_timeout",
    client({ http_config: { read_timeout: "10ms" } }),
    "http_config.read_timeout: duration '10ms' cannot be less than: 1s",
  ],
  [
    "a short idle_timeout",
    client({ http_config: { idle_timeout: "1s" } }),
    "http_config.idle_timeout: duration '1s' cannot be less than: 10s",
  ],
  [
    "a short server_rejoin_age_max",
    client({ server_rejoin_age_max: "1h" }),
    "server_rejoin_age_max: duration '1h0m0s' cannot be less than: 6h0m0s",
  ],
  [
    "an invalid recursor strategy",
    client({ dns_config: { recursor_strategy: "x" } }),
    'dns_config.recursor_strategy: invalid strategy: "x"',
  ],
  [
    "udp_answer_limit",
    client({ dns_config: { udp_answer_limit: -1 } }),
    "dns_config.udp_answer_limit cannot be -1. Must be greater than or equal to zero",
  ],
  [
    "a_record_limit",
    client({ dns_config: { a_record_limit: -1 } }),
    "dns_config.a_record_limit cannot be -1. Must be greater than or equal to zero",
  ],
  [
    "an invalid SOA value",
    client({ dns_config: { soa: { retry: -1 } } }),
    "dns_config.soa.retry cannot be -1. Must be between 0 and 4294967295",
  ],
  [
    "max_trailing_logs",
    client({ autopilot: { max_trailing_logs: -1 } }),
    "autopilot.max_trailing_logs cannot be -1. Must be greater than or equal to zero",
  ],
  [
    "check_output_max_size",
    client({ check_output_max_size: 0 }),
    "check_output_max_size must be positive, to discard check output use the discard_check_output flag",
  ],
  [
    "a gossip interval of 0",
    client({ gossip_lan: { gossip_interval: "0s" } }),
    "gossip_lan.gossip_interval must be greater than zero",
  ],
  [
    "an invalid request limits mode",
    client({ limits: { request_limits: { mode: "x" } } }),
    'limits.request_limits.mode: invalid mode: "x"',
  ],
  [
    "a negative size",
    client({ limits: { kv_max_value_size: -1 } }),
    "limits.kv_max_value_size cannot be -1. Must be greater than or equal to zero",
  ],
  [
    "an invalid CIDR",
    client({ http_config: { allow_write_http_from: ["x"] } }),
    "http_config.allow_write_http_from: invalid cidr: x",
  ],
  [
    "an invalid gossip CIDR",
    client({ serf_lan_allowed_cidrs: ["10.0.0.0/33"] }),
    "serf_lan_allowed_cidrs: invalid cidr: 10.0.0.0/33",
  ],
  [
    "an invalid log level",
    client({ log_level: "loud" }),
    "Invalid log level: loud. Valid log levels are: [TRACE DEBUG INFO WARN ERR ERROR]",
  ],
  [
    "an invalid default policy",
    client({ acl: { default_policy: "maybe" } }),
    'unexpected ACL default policy value of "maybe"',
  ],
  ["an invalid down policy", client({ acl: { down_policy: "maybe" } }), 'unexpected ACL down policy value of "maybe"'],
  [
    "node_meta without key",
    client({ node_meta: { "": "v" } }),
    "node_meta invalid: Couldn't load metadata pair ('', 'v'): Key cannot be blank",
  ],
  [
    "node_meta with a reserved key",
    client({ node_meta: { "consul-x": "v" } }),
    "node_meta invalid: Couldn't load metadata pair ('consul-x', 'v'): Key prefix 'consul-' is reserved for internal use",
  ],
  [
    "node_meta with a long key",
    client({ node_meta: { ["k".repeat(129)]: "v" } }),
    `node_meta invalid: Couldn't load metadata pair ('${"k".repeat(129)}', 'v'): Key is too long (limit: 128 characters)`,
  ],
  [
    "node_meta with 65 keys",
    client({ node_meta: Object.fromEntries(Array.from({ length: 65 }, (_, i) => [`k${i}`, "v"])) }),
    "node_meta invalid: Node metadata cannot contain more than 64 key/value pairs",
  ],
  [
    "ui-content-path with a version",
    client({ ui_config: { content_path: "v1" } }),
    `ui-content-path cannot have 'v[0-9]'. received: "/v1/"`,
  ],
  [
    "ui-content-path with spaces",
    client({ ui_config: { content_path: "a b" } }),
    'ui-content-path can only contain alphanumeric, -, _, or /. received: "/a b/"',
  ],
  [
    "ui options that are not an object",
    client({ ui_config: { metrics_provider_options_json: "[]" } }),
    'ui_config.metrics_provider_options_json must be empty or a string containing a valid JSON object. received: "[]"',
  ],
  [
    "an invalid metrics provider",
    client({ ui_config: { metrics_provider: "A" } }),
    'ui_config.metrics_provider can only contain lowercase alphanumeric, - or _ characters. received: "A"',
  ],
  [
    "an invalid metrics proxy URL",
    client({ ui_config: { metrics_proxy: { base_url: "ftp://x" } } }),
    'ui_config.metrics_proxy.base_url must be a valid http or https URL. received: "ftp://x"',
  ],
  [
    "an invalid metrics proxy path",
    client({ ui_config: { metrics_proxy: { path_allowlist: ["x"] } } }),
    'ui_config.metrics_proxy.path_allowlist: path "x" is not an absolute path',
  ],
  [
    "an invalid dashboard template",
    client({ ui_config: { dashboard_url_templates: { a: "x" } } }),
    'ui_config.dashboard_url_templates values must be a valid http or https URL. received: "x"',
  ],
  [
    "advertise_reconnect_timeout of a server",
    server({ advertise_reconnect_timeout: "1m" }),
    "advertise_reconnect_timeout can only be used on a client",
  ],
  [
    "auto_encrypt.tls of a server",
    server({ auto_encrypt: { tls: true } }),
    "auto_encrypt.tls can only be used on a client.",
  ],
  [
    "auto_encrypt.allow_tls of a client",
    client({ auto_encrypt: { allow_tls: true } }),
    "auto_encrypt.allow_tls can only be used on a server.",
  ],
  [
    "auto_config of a server",
    server({ auto_config: { enabled: true } }),
    "auto_config.enabled cannot be set to true for server agents.",
  ],
  ["primary_gateways of a client", client({ primary_gateways: ["a"] }), "'primary_gateways' requires 'server = true'"],
  [
    "primary_gateways in the primary",
    server({ primary_gateways: ["a"] }),
    "'primary_gateways' should only be configured in a secondary datacenter",
  ],
  [
    "gateways with retry_join_wan",
    server({ connect: { enable_mesh_gateway_wan_federation: true }, retry_join_wan: ["a"] }),
    "'retry_join_wan' is incompatible with 'connect.enable_mesh_gateway_wan_federation = true'",
  ],
  ["an invalid CA provider", client({ connect: { ca_provider: "x" } }), "x is not a valid CA provider"],
  [
    "an invalid virtual IP range",
    client({ connect: { virtual_ip_cidr_v4: "::/8" } }),
    'invalid virtual_ip_cidr_v4: "::/8" is not an IPv4 network',
  ],
  [
    "an invalid log store backend",
    server({ raft_logstore: { backend: "x" } }),
    "raft_logstore.backend must be one of 'boltdb' or 'wal'",
  ],
  [
    "an invalid log segment size",
    server({ raft_logstore: { wal: { segment_size_mb: 0 } } }),
    "raft_logstore.wal.segment_size_mb cannot be less than 1MB",
  ],
  [
    "an invalid cache burst",
    client({ cache: { entry_fetch_max_burst: 0 } }),
    "cache.entry_fetch_max_burst must be strictly positive, was: 0",
  ],
  [
    "tls.grpc.verify_outgoing",
    client({ tls: { grpc: { verify_outgoing: true } } }),
    "verify_outgoing is not valid in the tls.grpc stanza",
  ],
  [
    "tls.https.verify_server_hostname",
    client({ tls: { https: { verify_server_hostname: true } } }),
    "verify_server_hostname is only valid in the tls.defaults and tls.internal_rpc stanzas",
  ],
  [
    "tls.https.use_auto_cert",
    client({ tls: { https: { use_auto_cert: true } } }),
    "use_auto_cert is only valid in the tls.grpc stanza",
  ],
  ...["defaults", "internal_rpc", "https", "grpc"].map((block): [string, Given, string] => [
    `a TLS version in tls.${block}`,
    client({ tls: { [block]: { tls_min_version: "tls13" } } }),
    `tls.${block}.tls_min_version: invalid TLS version: no matching TLS version found for tls13, please specify one of [TLS_AUTO, TLSv1_0, TLSv1_1, TLSv1_2, TLSv1_3]`,
  ]),
  [
    "an invalid cipher suite",
    client({ tls: { defaults: { tls_cipher_suites: "X,Y" } } }),
    "tls.defaults.tls_cipher_suites: invalid TLS cipher suites: no matching Consul Agent TLS cipher suite found for X,Y",
  ],
  [
    "a cipher suite list for TLS 1.3",
    client({ tls: { https: { tls_min_version: "TLSv1_3", tls_cipher_suites: "X" } } }),
    "tls.https.tls_cipher_suites: TLS 1.3 cipher suites are not configurable",
  ],
  [
    "a service without name",
    client({ service: {} }),
    'failed to parse a.json: service "": Missing service name (line 1, column 27)',
  ],
  [
    "an invalid service meta entry",
    client({ service: { name: "a", meta: { "b c": "d" } } }),
    `failed to parse a.json: service "a": invalid meta: Couldn't load metadata pair ('b c', 'd'): Key contains invalid characters (line 1, column 27)`,
  ],
  [
    "an invalid service weight",
    client({ service: { name: "a", weights: { passing: 0 } } }),
    'failed to parse a.json: service "a": Invalid weight definition: Passing must be greater than 0 (line 1, column 27)',
  ],
  [
    "an invalid service check",
    client({ service: { name: "a", check: { name: "c", http: "x" } } }),
    'failed to parse a.json: service "a": check "c": Interval must be > 0 for Script, HTTP, H2PING, TCP, UDP or OSService checks (line 1, column 47)',
  ],
  [
    "an unknown service field",
    client({ service: { name: "a", prot: 1 } }),
    'failed to parse a.json: service "a": unknown field "prot" (line 1, column 39)',
  ],
  [
    "a service with both a socket and a port",
    client({ service: { name: "a", port: 1, socket_path: "/x" } }),
    'failed to parse a.json: service "a": cannot have both socket path /x and address/port (line 1, column 27)',
  ],
  [
    "a sidecar with an id",
    client({ service: { name: "a", connect: { sidecar_service: { id: "x" } } } }),
    `failed to parse a.json: service "a": sidecar_service can't specify an ID (line 1, column 27)`,
  ],
  [
    "a sidecar in a sidecar",
    client({ service: { name: "a", connect: { sidecar_service: { connect: { sidecar_service: {} } } } } }),
    `failed to parse a.json: service "a": sidecar_service can't have a nested sidecar_service (line 1, column 27)`,
  ],
  [
    "an invalid check",
    client({ check: { name: "c", os_service: "x" } }),
    'failed to parse a.json: check "c": Interval must be > 0 for Script, HTTP, H2PING, TCP, UDP or OSService checks (line 1, column 25)',
  ],
  [
    "a script check while scripts are disabled",
    client({ check: { name: "c", args: ["x"], interval: "1s" } }),
    `failed to parse a.json: check "c": Scripts are disabled on this agent; to enable, configure 'enable_script_checks' or 'enable_local_script_checks' to true (line 1, column 25)`,
  ],
  [
    "a service's script check while scripts are disabled",
    client({ service: { name: "a", check: { args: ["x"], interval: "1s" } } }),
    `failed to parse a.json: service "a": Scripts are disabled on this agent; to enable, configure 'enable_script_checks' or 'enable_local_script_checks' to true (line 1, column 47)`,
  ],
  [
    "an invalid check duration",
    client({ check: { name: "c", ttl: "x" } }),
    'failed to parse a.json: check "c": time: invalid duration "x" (line 1, column 37)',
  ],
  [
    "a connect_roots watch",
    client({ watches: [{ type: "connect_roots", args: ["x"] }] }),
    'failed to parse a.json: watch "connect_roots": Watch type connect_roots is not allowed in agent config (line 1, column 28)',
  ],
];

for (const [name, given, message] of refusals) {
  test(`agent config: ${name} is refused`, () => assert.deepEqual(errorsOf(given), [message]));
}

const hclOf = (value: unknown): string =>
  typeof value === "object"
    ? `{ ${Object.entries(value as object)
        .map(([key, inner]) => `${key} = ${hclOf(inner)}`)
        .join("\n")} }`
    : JSON.stringify(value);

test("agent config: errors inside services, checks and watches name the file and the line", () => {
  const hcl = (text: string): string[] =>
    errorsOf({
      json: { data_dir: "d", services: [{ name: "good" }] },
      sources: [{ name: "first.hcl", format: "hcl", text: 'service { name = "one" }' }],
      hcl: text,
    });
  const rows: readonly [string, RegExp][] = [
    [
      'service {\n  name = "web"\n  prot = 1\n}',
      /^failed to parse a\.hcl: service "web": .+"prot" \(line 3, column 3\)$/,
    ],
    ["service {\n}", /^failed to parse a\.hcl: service "": Missing service name \(line 1, column 1\)$/],
    [
      'service {\n  name = "web"\n  tags = [\n    "a", 1]\n}',
      /^failed to parse a\.hcl: service "web": .+ \(line 3, column 3\)$/,
    ],
    [
      'service {\n  name = "web"\n  checks = [\n    { ttl = "1s" },\n    { http = "x", interval = 10 }]\n}',
      /^failed to parse a\.hcl: service "web": checks\.interval .+write "10s" \(line 5, column 19\)$/,
    ],
    [
      'service {\n  name = "web"\n  connect {\n    sidecar_service {\n      port = "x"\n    }\n  }\n}',
      /^failed to parse a\.hcl: service "web": .+ \(line 5, column 7\)$/,
    ],
    [
      'service {\n  name = "web"\n  checks { ttl = "1s" }\n  checks { name = "c" }\n}',
      /^failed to parse a\.hcl: service "web": check "c": TTL must be > 0 for TTL checks \(line 4, column 3\)$/,
    ],
    ['check {\n  id = "c"\n  ttl = "x"\n}', /^failed to parse a\.hcl: check "c": .+ \(line 3, column 3\)$/],
    [
      'watches = [\n  { type = "nodes", args = ["x"] },\n  { type = "key", args = ["x"] }]',
      /^failed to parse a\.hcl: watch "key": Must specify a single key to watch \(line 3, column 3\)$/,
    ],
  ];
  for (const [text, says] of rows) {
    const errors = hcl(text);
    assert.equal(errors.length, 1, errors.join("\n"));
    assert.match(errors[0] ?? "", says);
  }
});

test("agent config: a service in a file may have any address, as in Consul", () => {
  for (const address of ["0.0.0.0", "::"])
    assert.deepEqual(errorsOf(client({ service: { name: "web", address } })), []);
});

test("agent config: durations in services, checks and watches cannot be bare numbers", () => {
  const check = { name: "c", http: "http://localhost", interval: "1s" };
  for (const key of ["interval", "timeout", "ttl", "deregister_critical_service_after"]) {
    const faulty = { ...check, [key]: 86_400 };
    for (const given of [
      { check: faulty },
      { service: { name: "web", check: faulty } },
      { service: { name: "web", connect: { sidecar_service: { check: faulty } } } },
    ])
      for (const source of [
        { json: { data_dir: "d", ...given } },
        { hcl: `data_dir = "d"\n${hclOf(given).slice(1, -1)}` },
      ]) {
        const errors = errorsOf(source);
        assert.equal(errors.length, 1);
        assert.ok(
          errors[0]?.includes(`${key} expected a duration such as "10s", got 86400, which has no unit: write "86400s"`),
          errors[0],
        );
      }
  }
  const watch = { type: "nodes", handler_type: "http", http_handler_config: { path: "http://localhost", timeout: 10 } };
  assert.match(
    errorsOf(client({ watches: [watch] }))[0] ?? "",
    /http_handler_config\.timeout expected .+: write "10s"/,
  );
});

test("agent config: enabling both a custom UI and the built-in UI is refused, except with -dev", () => {
  const json = { data_dir: "d", ui_config: { enabled: true, dir: "x" } };
  assert.match(errorsOf({ json })[0] ?? "", /^Both the ui_config\.enabled and ui_config\.dir .+ were specified/);
  assert.deepEqual(errorsOf({ json, flags: ["-dev"] }), []);
});

test("agent config: all errors are reported at once", () => {
  assert.deepEqual(errorsOf({ json: { datacenter: "%", log_level: "x", bootstrap: true } }).length, 4);
});

const doubts: readonly [string, Given, string[]][] = [
  ["nothing", client({}), []],
  [
    "bootstrap_expect = 1",
    server({ bootstrap_expect: 1 }),
    [
      "BootstrapExpect is set to 1; this is the same as Bootstrap mode.",
      "bootstrap = true: do not enable unless necessary",
    ],
  ],
  [
    "bootstrap_expect = 2",
    server({ bootstrap_expect: 2 }),
    [
      "bootstrap_expect = 2: A cluster with 2 servers will provide no failure tolerance.",
      "bootstrap_expect > 0: expecting 2 servers",
    ],
  ],
  ["bootstrap_expect = 3", server({ bootstrap_expect: 3 }), ["bootstrap_expect > 0: expecting 3 servers"]],
  [
    "bootstrap_expect = 4",
    server({ bootstrap_expect: 4 }),
    [
      "bootstrap_expect is even number: A cluster with an even number of servers does not achieve optimum fault tolerance.",
      "bootstrap_expect > 0: expecting 4 servers",
    ],
  ],
  [
    "a datacenter name that is invalid in certificates",
    client({ datacenter: "a_b" }),
    [
      'Datacenter : "a_b" will not be PKI X.509 compatible due to invalid characters. Valid characters include lowercase alphanumeric characters with dashes in between.',
    ],
  ],
  [
    "a node name that is invalid in DNS",
    client({ node_name: "a.b" }),
    [
      'Node name "a.b" will not be discoverable via DNS due to invalid characters. Valid characters include all alpha-numerics and dashes.',
    ],
  ],
  [
    "a long node name",
    client({ node_name: "n".repeat(64) }),
    [
      `Node name "${"n".repeat(64)}" will not be discoverable via DNS due to it being too long. Valid lengths are between 1 and 63 bytes.`,
    ],
  ],
  [
    "filter rules",
    client({ telemetry: { prefix_filter: ["", "nix"] } }),
    ["Cannot have empty filter rule in prefix_filter", `Filter rule must begin with either '+' or '-': "nix"`],
  ],
  [
    "no client address",
    client({ client_addr: "" }),
    ["client_addr is empty, client services (DNS, HTTP, HTTPS, GRPC) will not be listening for connections"],
  ],
  [
    "keys without effect",
    client({
      xds: { update_max_per_second: 5 },
      connect: { enabled: true },
      peering: { enabled: false },
      telemetry: { circonus_api_app: "x" },
    }),
    ["these configuration keys have no effect in this build: telemetry.circonus_api_app, xds.update_max_per_second"],
  ],
  [
    "an unused key beside a used one",
    client({ auto_reload_config: true, raft_prevote_disabled: true }),
    ["these configuration keys have no effect in this build: raft_prevote_disabled"],
  ],
  [
    "metrics in the web page",
    client({ ui_config: { enabled: true, content_path: "/ui/", metrics_provider_files: ["a.js"] } }),
    ["these configuration keys have no effect in this build: ui_config.metrics_provider_files"],
  ],
  [
    "nothing for remote execution, or for an update check that is off",
    client({ disable_remote_exec: false, disable_update_check: true }),
    [],
  ],
];

for (const [name, given, warnings] of doubts) {
  test(`the agent config warns of ${name}`, () => assert.deepEqual(warningsOf(given), warnings));
}

test("the agent config warns if script checks can be registered without access control", () => {
  const given = client({ enable_script_checks: true });
  assert.match(warningsOf(given)[0] ?? "", /^using enable-script-checks without ACLs .+ is DANGEROUS/);
  const fenced = client({ enable_script_checks: true, http_config: { allow_write_http_from: ["127.0.0.0/8"] } });
  assert.deepEqual(warningsOf(fenced), []);
});

test("agent config: Enterprise keys cause a warning", () => {
  const json = { data_dir: "d", partition: "p" };
  assert.deepEqual(warningsOf({ json }), ['"partition" is a Consul Enterprise configuration and will have no effect']);
});

test("agent config: an unknown initial check status is only a warning", () => {
  const check = (status: string): object => ({ name: "c", ttl: "1s", status });
  const json = { data_dir: "d", check: check("odd"), service: { name: "s", check: check("Passing") } };
  const { checks, services } = built({ json });
  assert.deepEqual([checks[0]?.status, services[0]?.checks[0]?.status], ["critical", "passing"]);
  assert.deepEqual(warningsOf({ json }), [
    'the check status "Passing" is read as passing',
    'the check status "odd" is read as critical',
  ]);
});

test("agent config: hostile input gives validation errors, never exceptions", () => {
  for (const text of ["\u0000", "{".repeat(10_000), '{"a":'.repeat(10_000), '"', "a = <<", "[", "null", "\ud800 = 1"]) {
    for (const format of ["json", "hcl"] as const) {
      const result = build({ sources: [{ name: "x", format, text }] });
      assert.ok("errors" in result && result.errors.length > 0, `${format} ${text.slice(0, 10)}`);
    }
  }
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { hideSecrets } from "../../src/config/definitions/definition-display.ts";
import { sanitise } from "../../src/config/debug-config.ts";
import { configKeys } from "../../src/config/schema.ts";
import { build, built } from "./build.ts";
import { hideInCommand, hideInText } from "../../src/config/definitions/definition-display.ts";

const facts = { version: "2.0.0", versionPrerelease: "", versionMetadata: "", revision: "r", buildDate: "b" };

/** The fields that Consul's own object has at the top level. */
const consulFields = `
  ACLEnableKeyListPolicy ACLInitialManagementToken ACLResolverSettings ACLTokenReplication ACLTokens ACLsEnabled
  AEInterval AdvertiseAddrLAN AdvertiseAddrWAN AdvertiseReconnectTimeout AllowWriteHTTPFrom AutoConfig
  AutoEncryptAllowTLS AutoEncryptDNSSAN AutoEncryptIPSAN AutoEncryptTLS AutoReloadConfig
  AutoReloadConfigCoalesceInterval AutopilotCleanupDeadServers AutopilotDisableUpgradeMigration
  AutopilotLastContactThreshold AutopilotMaxTrailingLogs AutopilotMinQuorum AutopilotRedundancyZoneTag
  AutopilotServerStabilizationTime AutopilotUpgradeVersionTag BindAddr Bootstrap BootstrapExpect BuildDate Cache
  CheckDeregisterIntervalMin CheckOutputMaxSize CheckReapInterval CheckUpdateInterval Checks ClientAddrs
  ConfigEntryBootstrap ConnectCAConfig ConnectCAProvider ConnectEnabled ConnectMeshGatewayWANFederationEnabled
  ConnectSidecarMaxPort ConnectSidecarMinPort ConnectVirtualIPCIDRv4 ConnectVirtualIPCIDRv6
  ConsulCoordinateUpdateBatchSize ConsulCoordinateUpdateMaxBatches ConsulCoordinateUpdatePeriod
  ConsulRaftElectionTimeout ConsulRaftHeartbeatTimeout ConsulRaftLeaderLeaseTimeout ConsulServerHealthInterval
  DNSARecordLimit DNSAddrs DNSAllowStale DNSAltDomain DNSCacheMaxAge DNSDisableCompression DNSDomain
  DNSEnableTruncate DNSMaxStale DNSNodeMetaTXT DNSNodeTTL DNSOnlyPassing DNSPort DNSRecursorStrategy
  DNSRecursorTimeout DNSRecursors DNSSOA DNSServiceTTL DNSUDPAnswerLimit DNSUseCache DataDir Datacenter
  DefaultIntentionPolicy DefaultQueryTime DevMode DisableAnonymousSignature DisableCoordinates
  DisableHTTPUnprintableCharFilter DisableHostNodeID DisableKVKeyValidation DisableKeyringFile DisableRemoteExec
  DisableUpdateCheck DiscardCheckOutput DiscoveryMaxStale EnableAgentTLSForChecks EnableCentralServiceConfig
  EnableDebug EnableLocalScriptChecks EnableRemoteScriptChecks EnableXDSLoadBalancing EncryptKey Experiments
  ExposeMaxPort ExposeMinPort GRPCAddrs GRPCKeepaliveInterval GRPCKeepaliveTimeout GRPCPort GRPCTLSAddrs
  GRPCTLSPort GossipLANGossipInterval GossipLANGossipNodes GossipLANProbeInterval GossipLANProbeTimeout
  GossipLANRetransmitMult GossipLANSuspicionMult GossipWANGossipInterval GossipWANGossipNodes
  GossipWANProbeInterval GossipWANProbeTimeout GossipWANRetransmitMult GossipWANSuspicionMult HTTPAddrs
  HTTPBlockEndpoints HTTPIdleTimeout HTTPMaxConnsPerClient HTTPMaxHeaderBytes HTTPPort HTTPReadHeaderTimeout
  HTTPReadTimeout HTTPResponseHeaders HTTPSAddrs HTTPSHandshakeTimeout HTTPSPort HTTPUseCache HTTPWriteTimeout
  KVMaxValueSize LeaveDrainTime LeaveOnTerm Locality Logging MaxQueryTime NodeID NodeMeta NodeName PeeringEnabled
  PidFile PrimaryDatacenter PrimaryGateways PrimaryGatewaysInterval RPCAdvertiseAddr RPCBindAddr RPCClientTimeout
  RPCConfig RPCHandshakeTimeout RPCHoldTimeout RPCMaxBurst RPCMaxConnsPerClient RPCProtocol RPCRateLimit
  RaftLogStoreConfig RaftPreVoteDisabled RaftProtocol RaftSnapshotInterval RaftSnapshotThreshold RaftTrailingLogs
  ReadReplica ReconnectTimeoutLAN ReconnectTimeoutWAN RejoinAfterLeave RequestLimitsMode RequestLimitsReadRate
  RequestLimitsWriteRate RetryJoinIntervalLAN RetryJoinIntervalWAN RetryJoinLAN RetryJoinMaxAttemptsLAN
  RetryJoinMaxAttemptsWAN RetryJoinWAN Revision SegmentName Segments SerfAdvertiseAddrLAN SerfAdvertiseAddrWAN
  SerfAllowedCIDRsLAN SerfAllowedCIDRsWAN SerfBindAddrLAN SerfBindAddrWAN SerfPortLAN SerfPortWAN ServerMode
  ServerName ServerPort ServerRejoinAgeMax Services SessionTTLMin SkipLeaveOnInt StaticRuntimeConfig
  SyncCoordinateIntervalMin SyncCoordinateRateTarget TLS TaggedAddresses Telemetry TranslateWANAddrs TxnMaxReqLen
  UIConfig UnixSocketGroup UnixSocketMode UnixSocketUser UseStreamingBackend Version VersionMetadata
  VersionPrerelease Watches XDSUpdateRateLimit`
  .trim()
  .split(/\s+/);

test("DebugConfig has Consul's fields, and is plain JSON", () => {
  const shown = sanitise(built({ flags: ["-dev"] }), facts);
  for (const field of consulFields) assert.ok(field in shown, field);
  assert.deepEqual(Object.keys(shown).sort(), consulFields.toSorted());
  assert.deepEqual(JSON.parse(JSON.stringify(shown)), structuredClone(shown));
});

test("DebugConfig formats values as Consul does", () => {
  const shown = sanitise(
    built({
      flags: ["-dev", "-node=n1"],
      json: { serf_lan_allowed_cidrs: ["10.0.0.0/8"], addresses: { http: "1.2.3.4 unix:///run/x" }, log_level: "err" },
    }),
    facts,
  );
  assert.deepEqual(shown["DNSAddrs"], ["tcp://127.0.0.1:8600", "udp://127.0.0.1:8600"]);
  assert.deepEqual(shown["HTTPAddrs"], ["tcp://1.2.3.4:8500", "unix:///run/x"]);
  assert.equal(shown["SerfAdvertiseAddrLAN"], "tcp://127.0.0.1:8301");
  assert.deepEqual(shown["SerfAllowedCIDRsLAN"], ["10.0.0.0/8"]);
  assert.equal(shown["ServerRejoinAgeMax"], "0s");
  assert.equal(shown["DNSMaxStale"], "87600h0m0s");
  assert.equal(shown["ConsulRaftElectionTimeout"], "52ms");
  assert.equal(shown["NodeName"], "n1");
  assert.equal((shown["Logging"] as { LogLevel: string }).LogLevel, "ERR");
});

const secret = "f00dcafe";
const config = built({
  hcl: `
    data_dir = "d"
    encrypt = "AAAAAAAAAAAAAAAAAAAAAA=="
    acl { tokens { default = "${secret}" agent = "${secret}" initial_management = "${secret}" dns = "${secret}" } }
    tls { defaults { cert_file = "c" key_file = "${secret}" } https { key_file = "${secret}" } }
    retry_join = ["provider=digitalocean api_token=${secret} tag_name=eu"]
    retry_join_wan = ["provider=hcloud api_token=${secret}"]
    node_meta { api_key = "${secret}" rack = "r1" }
    http_config { response_headers { X-Secret = "${secret}" } }
    telemetry { circonus_api_token = "${secret}" otlp_endpoint = "http://a" otlp_headers { key = "${secret}" } }
    ui_config { metrics_proxy { add_headers = [{ name = "Authorization" value = "${secret}" }] } }
    connect { ca_config { token = "${secret}" address = "vault" } }
    auto_config { intro_token = "${secret}" }
    service { name = "a" token = "${secret}" meta { key = "${secret}" }
      check { name = "c" http = "x" interval = "1s" token = "${secret}" header { X-Consul-Token = ["${secret}"] } }
      connect { sidecar_service { token = "${secret}" proxy { config { secret_id = "${secret}" } } } } }
    check { name = "n" ttl = "1s" token = "${secret}" }
    watches = [{ type = "nodes" token = "${secret}" args = ["x"] }]
  `,
});

test("DebugConfig shows no secret", () => {
  const text = JSON.stringify(sanitise(config, facts));
  assert.ok(!text.includes(secret), text.slice(text.indexOf(secret) - 80, text.indexOf(secret) + 20));
  assert.ok(!text.includes("AAAAAAAA"));
});

test("DebugConfig still shows values that are not secret", () => {
  const shown = sanitise(config, facts);
  assert.deepEqual(shown["RetryJoinLAN"], ["provider=digitalocean api_token=hidden tag_name=eu"]);
  assert.deepEqual(shown["NodeMeta"], { api_key: "hidden", rack: "r1" });
  assert.deepEqual(shown["ConnectCAConfig"], { token: "hidden", address: "vault" });
  const [service] = shown["Services"] as {
    Name: string;
    Token: string;
    Checks: { Interval: string; Header: unknown }[];
  }[];
  assert.deepEqual([service?.Name, service?.Token, service?.Checks[0]?.Interval], ["a", "hidden", "1s"]);
  assert.deepEqual(service?.Checks[0]?.Header, { "X-Consul-Token": ["hidden"] });
});

test("DebugConfig does not show the credentials of checks and watches", () => {
  const shown = JSON.stringify([
    hideSecrets("Header", { Authorization: ["Bearer abc"], Cookie: ["abc"], Accept: ["text/plain"] }),
    hideSecrets("path", "https://user:abc@hook.example/a?b=c@d"),
  ]);
  assert.equal(
    shown,
    '[{"Authorization":["hidden"],"Cookie":["hidden"],"Accept":["text/plain"]},"https://user:hidden@hook.example/a?b=c@d"]',
  );
});

/** What an operator gets to see of some settings: the errors, or the warnings and `DebugConfig`. */
function shownOf(json: object): string {
  const result = build({ json: { data_dir: "d", bind_addr: "127.0.0.1", ...json } });
  return JSON.stringify("errors" in result ? result.errors : [result.warnings, sanitise(result.config, facts)]);
}

test("no setting that may be given a URL shows its password, whether it is accepted or refused", () => {
  const paths = [...configKeys.keys()].filter((path) => /url|address$|statsd_addr|endpoint|join|json|\.to$/.test(path));
  const leaks = paths.flatMap((path) =>
    [`https://me:${secret}@a.test/`, `htp://me:${secret}@a.test/?api_key=${secret}`]
      .flatMap((url) => [url, [url], { service: url }])
      .map((value) => shownOf(path.split(".").reduceRight((inner, name) => ({ [name]: inner }), value as object)))
      .flatMap((shown) => new RegExp(`.{0,80}${secret}`).exec(shown)?.map((leak) => `${path}: ${leak}`) ?? []),
  );
  assert.deepEqual(leaks, []);
});

test("secrets are hidden in JSON within a string, in commands, and in mistyped headers", () => {
  const options = (text: string) => ({ ui_config: { metrics_provider_options_json: text } });
  const json = JSON.stringify({
    user: "visible",
    password: secret,
    auth: { value: secret },
    url: `https://me:${secret}@a.test`,
    headers: [{ name: "Authorization", value: secret }],
  });
  const args = ["visible", "--password", secret, "-H", `Authorization: Bearer ${secret}`, `-token=${secret}`];
  for (const settings of [
    options(json),
    { node_meta: { db: json } },
    { check: { name: "a", interval: "1s", http: "http://a.test", body: json } },
    { check: { name: "a", interval: "1s", args }, enable_local_script_checks: true },
    { watches: [{ type: "nodes", args }] },
    { service: { name: "a", connect: { sidecar_service: { proxy: { config: { envoy_tracing_json: json } } } } } },
    { connect: { ca_config: json } },
  ]) {
    const shown = shownOf(settings);
    assert.deepEqual([shown.includes(secret), shown.includes("visible")], [false, true], JSON.stringify(settings));
  }
  for (const settings of [
    options(json.slice(1)),
    { telemetry: { otlp_headers: `a=${secret}` } },
    { acl: { tokens: secret } },
  ])
    assert.ok(!shownOf(settings).includes(secret), JSON.stringify(settings));
  assert.ok(shownOf(options('{ "a": 1.0 }')).includes(JSON.stringify('{ "a": 1.0 }')));
});

test("switches and counts stay visible, even if their names mention a secret", () => {
  const harmless = '{"max_tokens": 5, "token_ttl": 5, "secret": false}';
  assert.equal(hideInText(harmless), harmless);
  assert.equal(hideInText('{"password":1234}'), '{"password":"hidden"}');
  const args = ["psql", "--no-password", "dbhost", "--password"];
  assert.deepEqual(hideInCommand([...args, "x"]), [...args, "hidden"]);
});

test("large numbers beside a secret, and the user of an SSH address, are shown as they were written", () => {
  assert.equal(hideInText('{"pwd":"x","n":12345678901234567890}'), '{"pwd":"hidden","n":12345678901234567890}');
  assert.equal(hideInText("ssh://git@h ssh://git:x@h https://x@h"), "ssh://git@h ssh://git:hidden@h https://hidden@h");
});

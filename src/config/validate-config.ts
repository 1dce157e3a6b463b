// Validates settings against each other: required keys, conflicts, and combinations that deserve a warning.
import { utf8 } from "../util/bytes.ts";
import { parseCidr } from "../util/ip-address.ts";
import { quote } from "../util/quote.ts";
import { hidden } from "../util/secrets.ts";
import { FORMAT_VERSIONS } from "../version.ts";
import { hubRules } from "./join-by-url.ts";
import { connectRules } from "./ca-settings.ts";
import { cloudJoinRules } from "./cloud-join.ts";
import type { AgentConfig } from "./config-types.ts";
import { enrolmentRules } from "./auto-encrypt-and-config.ts";
import { metadataFault } from "./metadata-rules.ts";
import { tokenFaults } from "./remote-datacenters.ts";
import type { SettingReader } from "./setting-reader.ts";
import { tlsRules } from "./tls-config.ts";

/** Appends to the reader's errors and to `warnings`. Well-known messages keep Consul's wording. */
export function validateConfig(config: AgentConfig, reader: SettingReader, warnings: string[]): void {
  const { errors } = reader;
  identity(config, reader, warnings);
  ports(config, errors);
  bootstrap(config, reader, warnings);
  ui(config, errors);
  numbers(config, errors);
  mesh(config, errors, warnings);
  gatewayRules(config, errors, warnings);
  cloudJoinRules(config, errors);
  hubRules(config, errors, warnings);
  tlsRules(config, errors, warnings);
  witnessRules(config, warnings);
  formatVersion(config, errors, warnings);
  if (config.server && config.advertiseReconnectTimeoutMs !== 0) {
    errors.push("advertise_reconnect_timeout can only be used on a client");
  }
  if (config.enableScriptChecks && !config.acl.enabled && config.httpConfig.allowWriteHttpFrom.length === 0) {
    warnings.push(
      "using enable-script-checks without ACLs and without allow_write_http_from is DANGEROUS, " +
        "use enable-local-script-checks instead: anyone who can reach the HTTP port can run programs here",
    );
  }
}

function formatVersion(config: AgentConfig, errors: string[], warnings: string[]): void {
  const { maxFormatVersion: limit, minFormatVersion: least } = config;
  if (least < 0 || least > FORMAT_VERSIONS.max)
    errors.push(`min_format_version must be between 0 and ${FORMAT_VERSIONS.max}`);
  if (limit < 0) errors.push("max_format_version cannot be negative");
  if (limit > 0 && !config.server)
    warnings.push("max_format_version has no effect on a client agent: set it on the servers");
}

/** Returns an error message if the name is empty or has invalid characters, otherwise null. */
function basicNameFault(field: string, value: string): string | null {
  if (value === "") return `${field} cannot be empty`;
  if (/^[a-z0-9_-]+$/.test(value)) return null;
  return `${field} can only contain lowercase alphanumeric, - or _ characters. received: ${quote(value)}`;
}

function identity(config: AgentConfig, reader: SettingReader, warnings: string[]): void {
  const { errors } = reader;
  const { datacenter, nodeName } = config;
  const add = (fault: string | null): void => {
    if (fault !== null) errors.push(fault);
  };
  if (config.raft.protocol !== 3) {
    errors.push(`raft_protocol version ${config.raft.protocol} is not supported by this version of Consul`);
  }
  if (config.protocolVersion < 2 || config.protocolVersion > 3) {
    const wrong = config.protocolVersion < 2 ? "low" : "high";
    errors.push(`Protocol version '${config.protocolVersion}' too ${wrong}. Must be in range: [2, 3]`);
  }
  add(basicNameFault("datacenter", datacenter));
  if (datacenter !== "" && !/^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/.test(datacenter)) {
    warnings.push(
      `Datacenter : ${quote(datacenter)} will not be PKI X.509 compatible due to invalid characters. ` +
        "Valid characters include lowercase alphanumeric characters with dashes in between.",
    );
  }
  if (config.dataDir === "" && !config.dev) reader.refuse("data_dir cannot be empty", "no-data-dir");
  if (config.primaryDatacenter !== datacenter) add(basicNameFault("primary_datacenter", config.primaryDatacenter));
  if (nodeName === "") {
    errors.push("node_name cannot be empty");
  } else if (/[^A-Za-z0-9\\-]/.test(nodeName)) {
    warnings.push(
      `Node name ${quote(nodeName)} will not be discoverable via DNS due to invalid characters. ` +
        "Valid characters include all alpha-numerics and dashes.",
    );
  } else if (utf8(nodeName).length > 63) {
    warnings.push(
      `Node name ${quote(nodeName)} will not be discoverable via DNS due to it being too long. ` +
        "Valid lengths are between 1 and 63 bytes.",
    );
  }
  const meta = metadataFault(config.nodeMeta);
  if (meta !== null) errors.push(`node_meta invalid: ${meta}`);
  const [first = "", ...rest] = config.altDomain.split(".");
  if (rest.length > 0 && ["service", "connect", "node", "query", "addr", datacenter].includes(first)) {
    errors.push(`alt_domain cannot start with {service,connect,node,query,addr,${datacenter}}`);
  }
}

function ports({ ports: each, settings, server }: AgentConfig, errors: string[]): void {
  if (each.server <= 0) errors.push("server-port must be greater than zero");
  // A client agent without this port is a spoke: it makes only outbound calls.
  if (each.serfLan <= 0 && (server || each.serfLan !== -1))
    errors.push("serf-lan-port must be greater than zero (a client may use -1 to accept no incoming calls)");
  const ranges = [
    ["proxy", Number(settings.get("ports.proxy_min_port")), Number(settings.get("ports.proxy_max_port"))],
    ["sidecar", each.sidecarMin, each.sidecarMax],
    ["expose", each.exposeMin, each.exposeMax],
  ] as const;
  for (const [name, min, max] of ranges) {
    if (max >= min) continue;
    errors.push(`${name}_min_port must be less than ${name}_max_port. To disable, set both to zero.`);
  }
}

function bootstrap(config: AgentConfig, reader: SettingReader, warnings: string[]): void {
  const { errors } = reader;
  const { server, dev, bootstrapExpect: expect } = config;
  if (config.bootstrap && !server)
    reader.refuse("'bootstrap = true' requires 'server = true'", "bootstrap-without-server");
  if (expect < 0) errors.push(`bootstrap_expect cannot be ${expect}. Must be greater than or equal to zero`);
  if (expect > 0 && !server)
    reader.refuse("'bootstrap_expect > 0' requires 'server = true'", "bootstrap-without-server");
  if (expect > 0 && dev) errors.push("'bootstrap_expect > 0' not allowed in dev mode");
  if (expect > 0 && config.bootstrap) {
    errors.push("'bootstrap_expect > 0' and 'bootstrap = true' are mutually exclusive");
  }
  if (config.readReplica && expect > 0)
    warnings.push("bootstrap_expect has no effect on a read replica: it waits until other servers have formed a group");
  if (!server || config.readReplica) return;
  if (expect === 2 && config.witness === null)
    warnings.push("bootstrap_expect = 2: A cluster with 2 servers will provide no failure tolerance.");
  if (expect > 2 && expect % 2 === 0) {
    warnings.push(
      "bootstrap_expect is even number: A cluster with an even number of servers does not achieve " +
        "optimum fault tolerance.",
    );
  }
  if (config.bootstrap && expect === 0) warnings.push("bootstrap = true: do not enable unless necessary");
  if (expect > 1) warnings.push(`bootstrap_expect > 0: expecting ${expect} servers`);
}

function ui({ uiConfig, dev }: AgentConfig, errors: string[]): void {
  const { contentPath, metricsProvider, metricsProxy } = uiConfig;
  if (!/^[A-Za-z0-9/_-]+$/.test(contentPath)) {
    errors.push(`ui-content-path can only contain alphanumeric, -, _, or /. received: ${quote(contentPath)}`);
  }
  if (/^\/v\d+\/$/.test(contentPath)) {
    errors.push(`ui-content-path cannot have 'v[0-9]'. received: ${quote(contentPath)}`);
  }
  if (uiConfig.enabled && uiConfig.dir !== "" && !dev) {
    errors.push(
      "Both the ui_config.enabled and ui_config.dir (or -ui and -ui-dir) were specified, please provide only one. " +
        "The first serves the built-in web UI, and the second serves your own.",
    );
  }
  const provider = metricsProvider === "" ? null : basicNameFault("ui_config.metrics_provider", metricsProvider);
  if (provider !== null) errors.push(provider);
  const options = uiConfig.metricsProviderOptionsJson;
  if (!isJsonObject(options)) {
    // The value may hold a password, and in broken JSON it cannot be found. So text with `:` or `=` is hidden whole.
    errors.push(
      "ui_config.metrics_provider_options_json must be empty or a string containing a valid JSON object. " +
        `received: ${quote(/[:=]/.test(options) ? hidden : options)}`,
    );
  }
  if (metricsProxy.baseUrl !== "" && !isWebUrl(metricsProxy.baseUrl)) {
    errors.push(
      `ui_config.metrics_proxy.base_url must be a valid http or https URL. received: ${quote(metricsProxy.baseUrl)}`,
    );
  }
  for (const path of metricsProxy.pathAllowlist) {
    if (!/^\/[^?#]*$/.test(path)) {
      errors.push(`ui_config.metrics_proxy.path_allowlist: path ${quote(path)} is not an absolute path`);
    }
  }
  for (const [name, url] of Object.entries(uiConfig.dashboardUrlTemplates)) {
    const fault = basicNameFault("ui_config.dashboard_url_templates key names", name);
    if (fault !== null) errors.push(fault);
    if (!isWebUrl(url)) {
      errors.push(
        `ui_config.dashboard_url_templates values must be a valid http or https URL. received: ${quote(url)}`,
      );
    }
  }
}

function isWebUrl(text: string): boolean {
  return /^https?:/i.test(text);
}

function isJsonObject(text: string): boolean {
  if (text === "") return true;
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" && !Array.isArray(value);
  } catch {
    return false;
  }
}

function numbers(config: AgentConfig, errors: string[]): void {
  if (config.checkOutputBytesMax < 1) {
    errors.push("check_output_max_size must be positive, to discard check output use the discard_check_output flag");
  }
  for (const [key, value] of [
    ["autopilot.max_trailing_logs", config.autopilot.maxTrailingLogs],
    ["autopilot.min_quorum", config.autopilot.minQuorum],
    ["dns_config.udp_answer_limit", config.dns.udpAnswerLimit],
    ["dns_config.a_record_limit", config.dns.aRecordLimit],
    ["raft_snapshot_threshold", config.raft.snapshotThreshold],
    ["raft_trailing_logs", config.raft.trailingLogs],
  ] as const) {
    if (value < 0) errors.push(`${key} cannot be ${value}. Must be greater than or equal to zero`);
  }
  // A timer with a zero interval would starve everything else.
  const pools = config.gossipWan === null ? [] : ([["gossip_wan", config.gossipWan]] as const);
  for (const [pool, timing] of [["gossip_lan", config.gossipLan] as const, ...pools]) {
    for (const [key, value] of [
      ["gossip_interval", timing.gossipIntervalMs],
      ["probe_interval", timing.probeIntervalMs],
      ["probe_timeout", timing.probeTimeoutMs],
      ["gossip_nodes", timing.gossipNodes],
      ["suspicion_mult", timing.suspicionMult],
      ["retransmit_mult", timing.retransmitMult],
    ] as const) {
      if (value <= 0) errors.push(`${pool}.${key} must be greater than zero`);
    }
  }
  logStore(config, errors);
  if (config.raft.snapshotIntervalMs <= 0) errors.push("raft_snapshot_interval must be greater than zero");
  const { settings } = config;
  const burst = settings.get("cache.entry_fetch_max_burst");
  if (Number(burst) <= 0) errors.push(`cache.entry_fetch_max_burst must be strictly positive, was: ${String(burst)}`);
  if (settings.get("cache.entry_fetch_rate") === 0) {
    errors.push("cache.entry_fetch_rate must be strictly positive, was: 0");
  }
}

function logStore({ server, settings }: AgentConfig, errors: string[]): void {
  if (!server) return;
  const backend = settings.get("raft_logstore.backend");
  if (backend !== undefined && !["", "default", "boltdb", "wal"].includes(String(backend))) {
    errors.push("raft_logstore.backend must be one of 'boltdb' or 'wal'");
  }
  const segmentMb = Number(settings.get("raft_logstore.wal.segment_size_mb"));
  if (segmentMb < 1) errors.push("raft_logstore.wal.segment_size_mb cannot be less than 1MB");
  if (segmentMb > 1024) errors.push("raft_logstore.wal.segment_size_mb cannot be greater than 1024 (1GiB)");
}

/** Validates the mesh and auto-config keys. */
function mesh(config: AgentConfig, errors: string[], warnings: string[]): void {
  const { server, settings } = config;
  const on = (key: string): boolean => settings.get(key) === true;
  const gateways = settings.get("primary_gateways");
  if (on("connect.enable_mesh_gateway_wan_federation")) {
    const key = "connect.enable_mesh_gateway_wan_federation";
    if (settings.get("connect.enabled") === false) errors.push(`'${key}=true' requires 'connect.enabled=true'`);
    if (!server) errors.push(`'${key} = true' requires 'server = true'`);
    if (config.nodeName.includes("/")) {
      errors.push(`'${key} = true' requires that 'node_name' not contain '/' characters`);
    }
    if (config.retryJoinWan.addresses.length > 0) errors.push(`'retry_join_wan' is incompatible with '${key} = true'`);
  }
  if (Array.isArray(gateways) && gateways.length > 0) {
    if (!server) errors.push("'primary_gateways' requires 'server = true'");
    else if (config.primaryDatacenter === config.datacenter) {
      errors.push("'primary_gateways' should only be configured in a secondary datacenter");
    }
  }
  const provider = settings.get("connect.ca_provider");
  if (provider !== undefined && !["", "consul", "vault", "aws-pca"].includes(String(provider))) {
    errors.push(`${String(provider)} is not a valid CA provider`);
  }
  connectRules(config.connect, errors, warnings);
  for (const family of [4, 6]) {
    const key = `virtual_ip_cidr_v${family}`;
    const cidr = settings.get(`connect.${key}`) ?? "";
    if (cidr !== "" && parseCidr(String(cidr))?.network.family !== family) {
      errors.push(`invalid ${key}: ${quote(String(cidr))} is not an IPv${family} network`);
    }
  }
  if (server && on("auto_encrypt.tls")) errors.push("auto_encrypt.tls can only be used on a client.");
  if (!server && on("auto_encrypt.allow_tls")) errors.push("auto_encrypt.allow_tls can only be used on a server.");
  if (on("auto_config.enabled") && on("auto_encrypt.tls")) {
    errors.push("both auto_encrypt.tls and auto_config.enabled cannot be set to true.");
  }
  if (server && on("auto_config.enabled")) {
    errors.push("auto_config.enabled cannot be set to true for server agents.");
  }
  if (on("auto_encrypt.allow_tls") && !config.tls.internalRpc.verifyIncoming) {
    warnings.push(
      "if auto_encrypt.allow_tls is turned on, tls.internal_rpc.verify_incoming should be enabled " +
        "(either explicitly or via tls.defaults.verify_incoming), except while TLS is being introduced",
    );
  }
  enrolmentRules(config, errors, warnings);
  const streaming = settings.get("rpc.enable_streaming");
  if (server && streaming === false && on("use_streaming_backend")) {
    warnings.push("use_streaming_backend = true requires rpc.enable_streaming on servers to work properly");
  }
  if (!server && streaming === true) {
    warnings.push("rpc.enable_streaming = true has no effect when not running in server mode");
  }
}

/** Validates the remote datacenters and the gateway against the other settings. */
function gatewayRules(config: AgentConfig, faults: string[], warnings: string[]): void {
  const { datacenter, server, ports, remoteDatacenters: remote, gatewayToken } = config;
  const seen = new Set<string>();
  for (const { name } of remote) {
    if (name === datacenter) faults.push(`remote_datacenters: ${quote(name)} is this agent's own datacenter`);
    if (seen.has(name)) faults.push(`remote_datacenters: ${quote(name)} appears twice`);
    seen.add(name);
  }
  for (const { name, address } of remote)
    if (config.encrypt !== "" && address.startsWith("http:"))
      warnings.push(
        `remote_datacenters: traffic to ${quote(name)} goes in the clear, because the encrypt key does not apply to gateways: use https://`,
      );
  if (remote.length > 0 && !server)
    warnings.push(
      "remote_datacenters has no effect on a client: its requests for other datacenters go through its servers",
    );
  if (ports.gateway > 0 && !server) faults.push("ports.gateway is for servers: they answer for their datacenter");
  if (ports.gateway > 0 && gatewayToken === "")
    faults.push("ports.gateway needs gateway_token: anyone who can reach that port could read and write everything");
  if (gatewayToken !== "") faults.push(...tokenFaults("gateway_token", gatewayToken));
}

/** Warns if the other settings leave the witness unused. */
function witnessRules({ witness, server, bootstrap, bootstrapExpect }: AgentConfig, warnings: string[]): void {
  if (witness === null) return;
  if (!server) warnings.push("witness has no effect on a client: it is for the two servers of a datacenter");
  else if (bootstrap || bootstrapExpect > 2)
    warnings.push(
      "witness is for a datacenter with two servers (bootstrap_expect = 2): with another number it is not used",
    );
}

// Builds an agent's configuration from files, flags and host information. All errors are collected, starting with the
// one that Consul would report. Well-known messages keep Consul's wording.
// https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file
import { decodeBase64 } from "../util/base64.ts";
import { isUuid } from "../util/bytes.ts";
import { quote } from "../util/quote.ts";
import { acceptedKeysWarning } from "./accepted-keys.ts";
import type { InterfaceAddress } from "./address-template/network-interface.ts";
import { AddressResolver, type AgentAddresses } from "./agent-addresses.ts";
import type { AgentFlags } from "./agent-flags.ts";
import { anchorOf, withAnchor } from "./anchor.ts";
import { auditSinksOf } from "./audit.ts";
import { backupOf } from "./backup.ts";
import {
  aclConfig,
  defaultIntentionPolicy,
  dnsConfig,
  gossipPool,
  hourMs,
  httpConfig,
  internalTimings,
  limitsOf,
  raftConfig,
  uiConfig,
} from "./config-sections.ts";
import { connectConfig } from "./connect.ts";
import { definitionsOf } from "./definitions/definitions.ts";
import { enrolmentConfig } from "./enrolment.ts";
import { journalConfig } from "./journal.ts";
import { kvReplicationOf } from "./kv-replication.ts";
import { parseLogLevel } from "./log-level.ts";
import { type ConfigSource, mergeSources } from "./merge.ts";
import { migrationOf } from "./migration.ts";
import { remoteDatacenters } from "./remote-datacenters.ts";
import { SettingReader } from "./setting-reader.ts";
import type { RawObject } from "./syntax/raw-value.ts";
import { syslogConfig } from "./syslog.ts";
import { telemetryConfig } from "./telemetry.ts";
import { tlsConfig } from "./tls-config.ts";
import { validateConfig } from "./validate-config.ts";
import { witnessOf } from "./witness.ts";
import type * as types from "./config-types.ts";

export type * from "./config-types.ts";
export type { InterfaceAddress } from "./address-template/network-interface.ts";

/** The inputs to `buildConfig`. */
export interface ConfigInput {
  /** The files, in order (see `orderConfigDir`). */
  sources: readonly ConfigSource[];
  /** The result of `parseAgentFlags`, or null if there are no flags, as in `validate`. */
  flags: AgentFlags | null;
  /** The default node name. */
  hostname: string;
  /** The addresses of the interfaces that are up, or null if the runtime does not expose them. */
  interfaces: readonly InterfaceAddress[] | null;
}

export type ConfigResult = { config: types.AgentConfig; warnings: string[] } | { errors: string[] };

/** Builds and validates the configuration. The caller must check that `data_dir` is usable. */
export function buildConfig(input: ConfigInput): ConfigResult {
  const merged = mergeSources(input);
  if ("errors" in merged) return merged;
  const errors: string[] = [];
  const { warnings } = merged;
  const reader = new SettingReader(merged.settings, errors, merged.places);
  const dev = input.flags?.dev ?? false;
  const ports = portsOf(reader);
  const resolver = new AddressResolver(reader, input.interfaces);
  const addresses = resolver.resolve(ports, warnings);
  const config = assemble({ reader, hostname: input.hostname, dev, ports, addresses, resolver, warnings });
  config.takeOverDir = input.flags?.values.string("take-over") ?? "";
  if (config.bootstrapExpect === 1) {
    config.bootstrap = true;
    config.bootstrapExpect = 0;
    warnings.push("BootstrapExpect is set to 1; this is the same as Bootstrap mode.");
  }
  validateConfig(config, errors, warnings);
  if (errors.length > 0) return { errors };
  const accepted = acceptedKeysWarning(merged.settings, merged.userKeys);
  if (accepted !== null) warnings.push(accepted);
  return { config: withAnchor(config), warnings };
}

interface Parts {
  reader: SettingReader;
  hostname: string;
  dev: boolean;
  ports: types.AgentConfig["ports"];
  addresses: AgentAddresses;
  resolver: AddressResolver;
  warnings: string[];
}

function assemble({ reader, hostname, dev, ports, addresses: resolved, resolver, warnings }: Parts): types.AgentConfig {
  const { serfLanBind, serfWanBind, ...addresses } = resolved;
  const server = reader.bool("server");
  const datacenter = reader.string("datacenter").toLowerCase();
  const scripts = reader.bool("enable_script_checks");
  const joined = resolver.expandList("retry_join");
  return {
    datacenter,
    primaryDatacenter: reader.string("primary_datacenter").toLowerCase() || datacenter,
    nodeName: (reader.string("node_name") || hostname).trim(),
    nodeId: nodeId(reader),
    nodeMeta: reader.stringMap("node_meta"),
    disableHostNodeId: reader.bool("disable_host_node_id"),
    locality: localityOf(reader),

    server,
    bootstrap: reader.bool("bootstrap"),
    bootstrapExpect: reader.number("bootstrap_expect"),
    dev,
    dataDir: reader.string("data_dir"),
    takeOverDir: "",

    ...addresses,
    ports,
    unixSockets: {
      user: reader.string("unix_sockets.user"),
      group: reader.string("unix_sockets.group"),
      mode: reader.string("unix_sockets.mode"),
    },
    translateWanAddrs: reader.bool("translate_wan_addrs"),

    domain: reader.string("domain"),
    altDomain: reader.string("alt_domain"),
    dns: dnsConfig(reader),
    httpConfig: httpConfig(reader),
    uiConfig: uiConfig(reader),

    logLevel: logLevel(reader),
    logJson: reader.bool("log_json"),
    logFile: reader.string("log_file"),
    logRotateBytes: reader.number("log_rotate_bytes"),
    logRotateDurationMs: reader.durationMs("log_rotate_duration"),
    logRotateMaxFiles: reader.number("log_rotate_max_files"),
    enableSyslog: reader.bool("enable_syslog"),
    syslogFacility: reader.string("syslog_facility"),
    syslog: syslogConfig(reader, warnings),
    pidFile: reader.string("pid_file"),
    telemetry: telemetryConfig(reader, warnings),
    enableDebug: reader.bool("enable_debug"),
    autoReloadConfig: reader.bool("auto_reload_config"),

    limits: limitsOf(reader),
    kvMaxValueBytes: reader.number("limits.kv_max_value_size"),
    // A transaction must be able to write the largest value.
    txnMaxRequestBytes: Math.max(reader.number("limits.txn_max_req_len"), reader.number("limits.kv_max_value_size")),
    disableKvKeyValidation: reader.bool("disable_kv_key_validation"),
    disableHttpUnprintableCharFilter: reader.bool("disable_http_unprintable_char_filter"),
    defaultQueryTimeMs: reader.durationMs("default_query_time"),
    maxQueryTimeMs: reader.durationMs("max_query_time"),
    discoveryMaxStaleMs: reader.durationMs("discovery_max_stale"),
    performance: {
      rpcHoldTimeoutMs: reader.durationMs("performance.rpc_hold_timeout"),
      leaveDrainTimeMs: reader.durationMs("performance.leave_drain_time"),
    },

    raft: raftConfig(reader, dev),
    protocolVersion: reader.number("protocol"),
    autopilot: {
      cleanupDeadServers: reader.bool("autopilot.cleanup_dead_servers"),
      lastContactThresholdMs: reader.durationMs("autopilot.last_contact_threshold"),
      maxTrailingLogs: reader.number("autopilot.max_trailing_logs"),
      minQuorum: reader.number("autopilot.min_quorum"),
      serverStabilizationTimeMs: reader.durationMs("autopilot.server_stabilization_time"),
    },
    gossipLan: gossipPool(reader, "lan", serfLanBind, addresses.advertiseAddress, ports.serfLan),
    gossipWan:
      ports.serfWan > 0 ? gossipPool(reader, "wan", serfWanBind, addresses.advertiseAddressWan, ports.serfWan) : null,
    retryJoin: {
      addresses: joined,
      intervalMs: reader.durationMs("retry_interval"),
      attemptsMax: reader.number("retry_max"),
    },
    retryJoinWan: {
      addresses: resolver.expandList("retry_join_wan"),
      intervalMs: reader.durationMs("retry_interval_wan"),
      attemptsMax: reader.number("retry_max_wan"),
    },
    anchor: anchorOf(joined),
    remoteDatacenters: remoteDatacenters(reader),
    backup: backupOf(reader),
    witness: witnessOf(reader, datacenter),
    migration: migrationOf(reader),
    gatewayToken: reader.string("gateway_token"),
    rejoinAfterLeave: reader.bool("rejoin_after_leave"),
    leaveOnTerminate: reader.bool("leave_on_terminate", !server),
    skipLeaveOnInterrupt: reader.bool("skip_leave_on_interrupt", server),
    serverRejoinAgeMaxMs: reader.durationMs("server_rejoin_age_max", 0, 6 * hourMs),
    advertiseReconnectTimeoutMs: reader.durationMs("advertise_reconnect_timeout"),
    encrypt: encryptKey(reader),
    encryptVerifyIncoming: reader.bool("encrypt_verify_incoming"),
    encryptVerifyOutgoing: reader.bool("encrypt_verify_outgoing"),
    disableKeyringFile: reader.bool("disable_keyring_file"),
    enableCentralServiceConfig: reader.bool("enable_central_service_config"),
    disableCoordinates: reader.bool("disable_coordinates"),

    ...definitionsOf(reader, warnings),
    checkOutputBytesMax: reader.number("check_output_max_size"),
    checkUpdateIntervalMs: reader.durationMs("check_update_interval"),
    discardCheckOutput: reader.bool("discard_check_output"),
    enableScriptChecks: scripts,
    enableLocalScriptChecks: reader.bool("enable_local_script_checks", scripts),
    sessionTtlMinMs: reader.durationMs("session_ttl_min") || 10_000,
    disableRemoteExec: reader.bool("disable_remote_exec"),

    acl: aclConfig(reader),
    journal: journalConfig(reader, dev),
    auditSinks: auditSinksOf(reader),
    tls: tlsConfig(reader),
    serverName: reader.string("server_name"),
    connect: connectConfig(reader),
    enrolment: enrolmentConfig(reader),
    defaultIntentionPolicy: defaultIntentionPolicy(reader),
    configEntries: [...reader.objects("config_entries.bootstrap")] as RawObject[],
    kvReplication: kvReplicationOf(reader.objects("kv_replication"), datacenter, reader.errors),
    timings: internalTimings(dev),
    settings: reader.settings,
  };
}

function portsOf(reader: SettingReader): types.AgentConfig["ports"] {
  const grpcTls = reader.has("ports.grpc_tls") || !reader.bool("server") ? reader.port("ports.grpc_tls") : 8503;
  return {
    dns: reader.port("ports.dns"),
    http: reader.port("ports.http"),
    https: reader.port("ports.https"),
    grpc: reader.port("ports.grpc"),
    grpcTls,
    dnsTls: reader.port("ports.dns_tls"),
    server: reader.port("ports.server"),
    serfLan: reader.port("ports.serf_lan"),
    serfWan: reader.port("ports.serf_wan"),
    gateway: reader.port("ports.gateway"),
    sidecarMin: reader.port("ports.sidecar_min_port"),
    sidecarMax: reader.port("ports.sidecar_max_port"),
    exposeMin: reader.port("ports.expose_min_port"),
    exposeMax: reader.port("ports.expose_max_port"),
  };
}

function nodeId(reader: SettingReader): string {
  const id = reader.string("node_id").toLowerCase();
  if (id !== "" && !isUuid(id)) reader.errors.push(`node_id ${quote(reader.string("node_id"))} is not a valid UUID`);
  return id;
}

function localityOf(reader: SettingReader): types.AgentConfig["locality"] {
  const [region, zone] = [reader.string("locality.region"), reader.string("locality.zone")];
  if (region === "" && zone !== "") reader.errors.push("locality is invalid: zone cannot be set without region");
  return region === "" ? null : { region, zone };
}

function logLevel(reader: SettingReader): types.AgentConfig["logLevel"] {
  const name = reader.string("log_level");
  const level = parseLogLevel(name);
  if (level === null) {
    reader.errors.push(`Invalid log level: ${name}. Valid log levels are: [TRACE DEBUG INFO WARN ERR ERROR]`);
  }
  return level ?? "info";
}

function encryptKey(reader: SettingReader): string {
  const key = reader.string("encrypt");
  if (key === "") return key;
  try {
    if (![16, 24, 32].includes(decodeBase64(key).length)) {
      reader.errors.push("encrypt has invalid key: key size must be 16, 24 or 32 bytes");
    }
  } catch (error) {
    reader.errors.push(`encrypt has invalid key: ${(error as Error).message}`);
  }
  return key;
}

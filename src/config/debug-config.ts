// Formats the configuration as `DebugConfig` for /v1/agent/self. It uses Consul's field names, writes durations and
// addresses as strings, and replaces possible secrets with "hidden".
// https://developer.hashicorp.com/consul/api-docs/agent#read-configuration
import { formatDuration, nsPerMs } from "../util/duration.ts";
import { formatCidr, type IpNetwork, joinHostPort } from "../util/ip-address.ts";
import { hideJoinSecrets } from "./cloud-join.ts";
import { shownUrl } from "./backup.ts";
import type { AgentConfig, GossipPoolConfig, ListenAddress, TlsListener } from "./config-types.ts";
import { hidden } from "../util/secrets.ts";
import { checkDisplay, hideSecrets, serviceDisplay } from "./definitions/definition-display.ts";
import { ignoredRows } from "./settings/ignored.ts";
import type { NamedRows, DebugFormat, SettingRow } from "./settings/row.ts";
import { agentFields, configKeys } from "./schema.ts";
import { SettingReader } from "./setting-reader.ts";

type Shown = Record<string, unknown>;

/** The build information included in `DebugConfig`. */
export interface BuildFacts {
  version: string;
  versionPrerelease: string;
  versionMetadata: string;
  revision: string;
  /** As Go prints a time: `2026-01-02 03:04:05 +0000 UTC`. */
  buildDate: string;
}

/** Returns `DebugConfig` as a plain object, ready for JSON. Its names are sorted, as in Consul. */
export function sanitise(
  config: AgentConfig,
  build: BuildFacts,
  grpc: readonly ListenAddress[] = [],
  grpcTls: readonly ListenAddress[] = [],
): Shown {
  const reader = new SettingReader(configKeys, config.settings, []);
  const shown: Shown = {
    Version: build.version,
    VersionPrerelease: build.versionPrerelease,
    VersionMetadata: build.versionMetadata,
    Revision: build.revision,
    BuildDate: build.buildDate,
    ...addresses(config),
    // Only the gRPC ports that really listen, because Nomad sends sidecars to them.
    GRPCAddrs: listen(grpc),
    GRPCTLSAddrs: listen(grpcTls),
    GRPCPort: grpc.length > 0 ? config.ports.grpc : -1,
    GRPCTLSPort: grpcTls.length > 0 ? config.ports.grpcTls : -1,
    ...gateways(config),
    ...aclAndTls(config),
    ...reshaped(config, reader),
    ...CONSTANTS,
  };
  showFields(shown, agentFields, config, reader);
  showKeys(shown, ignoredRows, reader);
  return Object.fromEntries(Object.entries(shown).sort(([a], [b]) => (a < b ? -1 : 1)));
}

/**
 * Adds the fields whose row in `settings/` has `shown` set. `values` is null for a block that is off, whose fields show
 * as zeros.
 */
export function showFields(
  into: Shown,
  fields: NamedRows,
  values: object | null,
  reader: SettingReader,
  prefix: string = "",
): void {
  for (const [name, { shown, form, block, sources = [] }] of fields) {
    const value = values === null ? (form === "cidrs" ? [] : 0) : (values as Shown)[name];
    if (block !== undefined) showFields(into, block.fields, value as object | null, reader, block.prefix);
    if (shown !== undefined) put(into, shown === true ? prefix + goName(name) : shown, value, form);
    showKeys(into, sources, reader);
  }
}

/** Adds the keys of a file that have no field in `AgentConfig`. They are shown as they were given. */
function showKeys(into: Shown, rows: readonly SettingRow[], reader: SettingReader): void {
  for (const { key, shown, form } of rows)
    if (key !== undefined && typeof shown === "string") put(into, shown, key.read(reader, key.path), form);
}

/** `maxStaleMs` becomes `MaxStale`. */
const goName = (field: string): string => field.charAt(0).toUpperCase() + field.slice(1).replace(/Ms$/, "");

function put(into: Shown, path: string, value: unknown, form: DebugFormat = "plain"): void {
  const names = path.split(".");
  const name = names.pop() as string;
  const parent = names.reduce((outer, each) => (outer[each] ??= {}) as Shown, into);
  parent[name] = FORMS[form](value as never, name);
}

const text = (ms: number): string => formatDuration(ms * nsPerMs);

const FORMS: Record<DebugFormat, (value: never, name: string) => unknown> = {
  // Any text may hold a URL or JSON, whatever the name of its setting.
  plain: (value) => (typeof value === "string" || Array.isArray(value) ? hideSecrets("", value) : value),
  duration: text,
  // An unlimited rate is -1, as in files. Go uses the largest float.
  rate: (perSecond: number) => (Number.isFinite(perSecond) ? perSecond : -1),
  cidrs: (networks: IpNetwork[]) => networks.map(formatCidr),
  masked: (value, name) => hideSecrets(name, value),
  secret: () => hidden,
};

/** Fields of Consul that never change here. */
const CONSTANTS = {
  SegmentName: "",
  Segments: [],
  AutopilotRedundancyZoneTag: "",
  AutopilotDisableUpgradeMigration: false,
  AutopilotUpgradeVersionTag: "",
  AutoReloadConfigCoalesceInterval: "1s",
};

function listen(list: readonly ListenAddress[], scheme: string = "tcp"): string[] {
  return list.map((each) =>
    each.type === "unix" ? `unix://${each.path}` : `${scheme}://${joinHostPort(each.host, each.port)}`,
  );
}

function tcp(host: string, port: number): string {
  return port > 0 ? `tcp://${joinHostPort(host, port)}` : "";
}

function addresses({ addresses: all, ports, ...config }: AgentConfig): Shown {
  return {
    DNSAddrs: [...listen(all.dns), ...listen(all.dns, "udp")],
    HTTPAddrs: listen(all.http),
    HTTPSAddrs: listen(all.https),
    RPCAdvertiseAddr: tcp(config.advertiseAddress, ports.server),
    RPCBindAddr: tcp(config.bindAddress, ports.server),
    ...pool("LAN", config.gossipLan),
    ...pool("WAN", config.gossipWan),
    RetryJoinLAN: config.retryJoin.addresses.map(hideJoinSecrets),
    RetryJoinWAN: config.retryJoinWan.addresses.map(hideJoinSecrets),
  };
}

function pool(name: "LAN" | "WAN", each: GossipPoolConfig | null): Shown {
  return {
    [`SerfBindAddr${name}`]: each === null ? "" : tcp(each.bindAddress, each.port),
    [`SerfAdvertiseAddr${name}`]: each === null ? "" : tcp(each.advertiseAddress, each.port),
  };
}

/** Settings that Consul lacks are shown only when set. */
function gateways({ remoteDatacenters, gatewayToken, ports, witness, migration, backup }: AgentConfig): Shown {
  const shown = remoteDatacenters.map(({ name, address, token, sleeps = false }) => ({
    Name: name,
    Address: address,
    Token: token === "" ? "" : hidden,
    ...(sleeps ? { Sleeps: true } : {}),
  }));
  return {
    ...(shown.length === 0 ? {} : { RemoteDatacenters: shown }),
    ...(witness === null ? {} : { Witness: { Address: witness.address, Token: witness.token === "" ? "" : hidden } }),
    ...(migration === null ? {} : { Migration: { ConsulAddress: migration.address, ConsulToken: hidden } }),
    ...(ports.gateway > 0 ? { GatewayPort: ports.gateway } : {}),
    ...(gatewayToken === "" ? {} : { GatewayToken: hidden }),
    ...(backup && { Backup: { To: shownUrl(backup.to) } }),
  };
}

/** Consul repeats some settings in these blocks. */
function aclAndTls({ acl, tls, nodeName: NodeName, ...config }: AgentConfig): Shown {
  return {
    ACLResolverSettings: { ACLsEnabled: acl.enabled, Datacenter: config.datacenter, NodeName, EnterpriseMeta: {} },
    ACLTokens: { DataDir: config.dataDir, EnterpriseConfig: {} },
    TLS: {
      InternalRPC: tlsListener(tls.internalRpc),
      HTTPS: tlsListener(tls.https),
      GRPC: tlsListener(tls.grpc),
      ServerName: config.serverName,
      ServerMode: config.server,
      NodeName,
      Domain: config.domain,
    },
  };
}

function tlsListener(listener: TlsListener): Shown {
  return {
    CAFile: listener.caFile,
    CAPath: listener.caPath,
    CertFile: listener.certFile,
    KeyFile: hidden,
    CipherSuites: listener.cipherSuites,
    TLSMinVersion: listener.minVersion,
    VerifyIncoming: listener.verifyIncoming,
    VerifyOutgoing: listener.verifyOutgoing,
    VerifyServerHostname: listener.verifyServerHostname,
    UseAutoCert: listener.useAutoCert,
  };
}

const LOG_LEVELS = { trace: "TRACE", debug: "DEBUG", info: "INFO", warn: "WARN", error: "ERR" } as const;
const LIMIT_MODES = { disabled: 0, permissive: 1, enforcing: 2 } as const;

/** Settings whose form in Consul is not that of their field. */
function reshaped(config: AgentConfig, reader: SettingReader): Shown {
  const { locality, dns, uiConfig } = config;
  return {
    DevMode: config.dev,
    Locality: locality === null ? null : { Region: locality.region, Zone: locality.zone },
    DNSServiceTTL: Object.fromEntries(Object.entries(dns.serviceTtlMs).map(([name, ms]) => [name, text(ms)])),
    Logging: { LogLevel: LOG_LEVELS[config.logLevel], Name: "" },
    RequestLimitsMode: LIMIT_MODES[config.limits.requestLimits.mode],
    Telemetry: { Disable: false, PrometheusOpts: { Name: config.telemetry.metricsPrefix } },
    UIConfig: {
      MetricsProxy: { AddHeaders: uiConfig.metricsProxy.addHeaders.map(({ name }) => ({ Name: name, Value: hidden })) },
    },
    ConnectCAProvider: reader.string("connect.ca_provider"),
    RPCConfig: { EnableStreaming: reader.bool("rpc.enable_streaming", reader.bool("server")) },
    Services: config.services.map(serviceDisplay),
    Checks: config.checks.map((check) => ({
      ...checkDisplay(check),
      ID: check.id,
      ServiceID: check.serviceId,
      Token: hidden,
    })),
  };
}

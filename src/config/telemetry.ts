// The `telemetry` block.
import { quote } from "../util/quote.ts";
import type { StatsdAddress, StatsdSink, TelemetryConfig } from "./config-types.ts";
import type { SettingReader } from "./setting-reader.ts";

const STATSD_KEYS = [
  ["statsd", "telemetry.statsd_address"],
  ["statsite", "telemetry.statsite_address"],
  ["dogstatsd", "telemetry.dogstatsd_addr"],
] as const;
const HOST_PORT = /^(?:\[([\da-f:.]+)\]|([\w.-]*)):(\d{1,5})$/i;
const UNIX_SOCKET = /^(unix|unixgram|unixstream):\/\/(\/.+)$/;
const HTTP_URL = /^(https?:\/\/(?:\[[\da-f:.]+\]|[\w.-]+)(?::\d{1,5})?)(\/[^\s?#]*)?$/i;

/** Invalid filter rules and statsd addresses only produce warnings, so that the agent still starts. */
export function telemetryConfig(reader: SettingReader, warnings: string[]): TelemetryConfig {
  const allowedPrefixes: string[] = [];
  const blockedPrefixes: string[] = [];
  for (const rule of reader.strings("telemetry.prefix_filter")) {
    if (rule === "") warnings.push("Cannot have empty filter rule in prefix_filter");
    else if (rule[0] === "+") allowedPrefixes.push(rule.slice(1));
    else if (rule[0] === "-") blockedPrefixes.push(rule.slice(1));
    else warnings.push(`Filter rule must begin with either '+' or '-': ${quote(rule)}`);
  }
  return {
    metricsPrefix: reader.string("telemetry.metrics_prefix"),
    disableHostname: reader.bool("telemetry.disable_hostname"),
    filterDefault: reader.bool("telemetry.filter_default"),
    allowedPrefixes,
    blockedPrefixes,
    prometheusRetentionMs: reader.durationMs("telemetry.prometheus_retention_time"),
    statsdSinks: statsdSinks(reader, warnings),
    dogstatsdTags: reader.strings("telemetry.dogstatsd_tags"),
    otlp: otlpOf(reader),
    retryFailedConnection: reader.bool("telemetry.retry_failed_connection"),
    enableHostMetrics: reader.bool("telemetry.enable_host_metrics"),
    certificate: {
      enabled: reader.bool("telemetry.certificate.enabled"),
      excludeAutoRenewable: reader.bool("telemetry.certificate.exclude_auto_renewable"),
      criticalDays: reader.number("telemetry.certificate.critical_threshold_days"),
      warningDays: reader.number("telemetry.certificate.warning_threshold_days"),
      infoDays: reader.number("telemetry.certificate.info_threshold_days"),
    },
  };
}

function statsdSinks(reader: SettingReader, warnings: string[]): StatsdSink[] {
  return STATSD_KEYS.flatMap(([name, key]) => {
    const written = reader.string(key);
    if (written === "") return [];
    const address = statsdAddress(name, written);
    if (address !== null) return [{ name, address }];
    warnings.push(
      `${key} ${quote(written)} is ignored: use host:port${name === "dogstatsd" ? " or unix:///path" : ""}`,
    );
    return [];
  });
}

function statsdAddress(name: StatsdSink["name"], written: string): StatsdAddress | null {
  const [, network, path] = UNIX_SOCKET.exec(written) ?? [];
  if (name === "dogstatsd" && path !== undefined) return { network, path } as StatsdAddress;
  const [, ipv6, host, digits = "0"] = HOST_PORT.exec(written) ?? [];
  const port = Number(digits);
  if (port < 1 || port > 65_535) return null;
  return { network: name === "statsite" ? "tcp" : "udp", host: ipv6 || host || "localhost", port };
}

/** The errors quote no values, because those may hold credentials. */
function otlpOf(reader: SettingReader): TelemetryConfig["otlp"] {
  const endpoint = reader.string("telemetry.otlp_endpoint");
  const headers = reader.stringMap("telemetry.otlp_headers");
  if (endpoint === "") {
    if (Object.keys(headers).length > 0) reader.errors.push("telemetry.otlp_headers needs telemetry.otlp_endpoint");
    return null;
  }
  const [, origin, path = "/"] = HTTP_URL.exec(endpoint) ?? [];
  if (origin === undefined)
    reader.errors.push("telemetry.otlp_endpoint must be http[s]://host[:port][/path]; put credentials in otlp_headers");
  if (Object.entries(headers).some(([name, value]) => !/^[\w.-]+$/.test(name) || /[^ -~]/.test(value)))
    reader.errors.push("telemetry.otlp_headers must map header names to printable ASCII");
  return {
    url: `${origin}${path === "/" ? "/v1/metrics" : path}`,
    headers,
    hasUnits: reader.bool("telemetry.otlp_units"),
  };
}

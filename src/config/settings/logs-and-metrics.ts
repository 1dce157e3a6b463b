// The rows of logs and metrics.
import { quote } from "../../util/quote.ts";
import { type ConfiguredLogLevel, parseLogLevel } from "../log-level.ts";
import { type SyslogConfig, syslogConfig } from "../syslog.ts";
import { type OtlpConfig, otlpOf, type StatsdSink, statsdSinks } from "../telemetry.ts";
import type { RowGroup, SettingRow, RowContext } from "./row.ts";
import { block, bool, computed, duration, int, reload, shown, string, stringMap, strings } from "./row.ts";

/** Logs and metrics. */
export class LogRows {
  // ---- Logs and metrics
  /** `trace`, `debug`, `info`, `warn` or `error`. */
  logLevel: SettingRow<ConfiguredLogLevel> = string("log_level", {
    default: "INFO",
    dev: "DEBUG",
    reload,
    map: logLevel,
  });
  /** Logs JSON lines. */
  logJson: SettingRow<boolean> = bool("log_json", { default: false, shown: "Logging.LogJSON" });
  /** Also writes the log to this file or directory. */
  logFile: SettingRow<string> = string("log_file", { shown: "Logging.LogFilePath" });
  /** The age at which a new log file starts. Default: 24 hours. */
  logRotateDurationMs: SettingRow<number> = duration("log_rotate_duration", { shown: "Logging.LogRotateDuration" });
  /** The size at which a new log file starts. */
  logRotateBytes: SettingRow<number> = int("log_rotate_bytes", { shown: "Logging.LogRotateBytes" });
  /** The number of old log files to keep. 0 keeps all, and -1 none. */
  logRotateMaxFiles: SettingRow<number> = int("log_rotate_max_files", { shown: "Logging.LogRotateMaxFiles" });
  /** Also sends the log to [syslog](../operating/monitoring.md#log-to-syslog). */
  enableSyslog: SettingRow<boolean> = bool("enable_syslog", { default: false, shown: "Logging.EnableSyslog" });
  /** The facility of those messages. */
  syslogFacility: SettingRow<string> = string("syslog_facility", {
    default: "LOCAL0",
    shown: "Logging.SyslogFacility",
  });
  /** Null while syslog is off. */
  syslog: SettingRow<SyslogConfig | null> = computed(syslogConfig, [
    // Not in Consul, which always uses the local daemon.
    /** Where they go: `unix://<path>` or `udp://<host>:<port>`. */
    string("syslog_address", { default: "unix:///dev/log" }),
  ]);
  /** Serves [profiles](../operating/troubleshooting.md#profile-an-agent) while ACLs are off. */
  enableDebug: SettingRow<boolean> = bool("enable_debug", { default: false, dev: true, reload, shown });
  telemetry: RowGroup<TelemetryRows> = block(new TelemetryRows(), "Telemetry.");
}

/** `telemetry` */
class TelemetryRows {
  /** The prefix of metric names. */
  metricsPrefix: SettingRow<string> = string("telemetry.metrics_prefix", { default: "consul", shown });
  /** Prefixes to include (`+consul.raft`) or exclude (`-consul.fsm`). */
  allowedPrefixes: SettingRow<string[]> = strings("telemetry.prefix_filter", { reload, shown, map: allowedPrefixes });
  blockedPrefixes: SettingRow<string[]> = { read: (context) => prefixesAfter("-", context), shown };
  /** Includes metrics that match no prefix filter. */
  filterDefault: SettingRow<boolean> = bool("telemetry.filter_default", { default: true, shown });
  /** Leaves the host name out of gauge names in JSON, statsd and statsite. */
  disableHostname: SettingRow<boolean> = bool("telemetry.disable_hostname", { default: false, shown });
  /** How long an idle labelled series is kept. Default: forever. */
  prometheusRetentionMs: SettingRow<number> = duration("telemetry.prometheus_retention_time", {
    shown: "Telemetry.PrometheusOpts.Expiration",
  });
  statsdSinks: SettingRow<StatsdSink[]> = computed(statsdSinks, [
    /** [Sends metrics](../operating/monitoring.md#push-metrics) to this statsd server over UDP. */
    string("telemetry.statsd_address", { shown: "Telemetry.StatsdAddr" }),
    /** Sends metrics to this statsite server over TCP. */
    string("telemetry.statsite_address", { shown: "Telemetry.StatsiteAddr" }),
    /** Sends metrics to DogStatsD, at `host:port` or `unix:///path`. */
    string("telemetry.dogstatsd_addr", { shown: "Telemetry.DogstatsdAddr" }),
  ]);
  /** Tags added to every DogStatsD metric, such as `env:prod`. */
  dogstatsdTags: SettingRow<string[]> = strings("telemetry.dogstatsd_tags", { shown });
  /** Starts the agent even if the name in `dogstatsd_addr` does not resolve. */
  retryFailedConnection: SettingRow<boolean> = bool("telemetry.retry_failed_connection", {
    default: true,
    shown: "Telemetry.RetryFailedConfiguration",
  });
  otlp: SettingRow<OtlpConfig | null> = computed(otlpOf, [
    /** Sends metrics to this OpenTelemetry URL. The default path is `/v1/metrics`. */
    string("telemetry.otlp_endpoint"),
    /** HTTP headers for that URL, such as an API key. */
    stringMap("telemetry.otlp_headers"),
    /** Sends each metric's unit. Prometheus then adds the unit to the metric's name. */
    bool("telemetry.otlp_units"),
  ]);
  /** Reports the machine's CPU, memory and disk usage. */
  enableHostMetrics: SettingRow<boolean> = bool("telemetry.enable_host_metrics", { default: false, shown });
  certificate: RowGroup<ExpiryRows> = block(new ExpiryRows());
}

class ExpiryRows {
  /** Reports when certificates expire, in metrics and in the log. */
  enabled: SettingRow<boolean> = bool("telemetry.certificate.enabled", { default: true });
  /** How many days before expiry a certificate is logged at this severity. */
  criticalDays: SettingRow<number> = int("telemetry.certificate.critical_threshold_days", { default: 7 });
  /** How many days before expiry a certificate is logged at this severity. */
  warningDays: SettingRow<number> = int("telemetry.certificate.warning_threshold_days", { default: 30 });
  /** How many days before expiry a certificate is logged at this severity. */
  infoDays: SettingRow<number> = int("telemetry.certificate.info_threshold_days", { default: 90 });
  /** Does not report a certificate that the servers renew. */
  excludeAutoRenewable: SettingRow<boolean> = bool("telemetry.certificate.exclude_auto_renewable", { default: false });
}

function logLevel(name: string, { reader }: RowContext): ConfiguredLogLevel {
  const level = parseLogLevel(name);
  if (level === null)
    reader.errors.push(`Invalid log level: ${name}. Valid log levels are: [TRACE DEBUG INFO WARN ERR ERROR]`);
  return level ?? "info";
}

/** An invalid rule only produces a warning, so that the agent still starts. */
function allowedPrefixes(rules: string[], context: RowContext): string[] {
  for (const rule of rules) {
    if (rule === "") context.warnings.push("Cannot have empty filter rule in prefix_filter");
    else if (!/^[+-]/.test(rule))
      context.warnings.push(`Filter rule must begin with either '+' or '-': ${quote(rule)}`);
  }
  return prefixesAfter("+", context);
}

function prefixesAfter(sign: string, { reader }: RowContext): string[] {
  return reader.strings("telemetry.prefix_filter").flatMap((rule) => (rule[0] === sign ? [rule.slice(1)] : []));
}

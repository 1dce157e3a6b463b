// The flags of `agent` (https://developer.hashicorp.com/consul/commands/agent). Each sets one configuration key, except
// for the few that select configuration sources.
import { type FlagSpec, type FlagType, type FlagValues, parseFlags, usageText } from "./flag-parser.ts";
import { configKeys, type KeyType } from "./schema.ts";
import type { Settings, SettingValue } from "./parse-settings.ts";
import type { RawObject } from "./syntax/raw-value.ts";

interface AgentFlag {
  name: string;
  /** The key it sets; null for the flags that `parseAgentFlags` itself reads. */
  key: string | null;
  /** The type of a flag without a key. Other flags take the type of their key. */
  type?: FlagType;
  sameAs?: string;
  usage: string;
}

const table: readonly AgentFlag[] = [
  { name: "advertise", key: "advertise_addr", usage: "Address to advertise to other agents." },
  { name: "advertise-wan", key: "advertise_addr_wan", usage: "Address to advertise to other datacenters." },
  { name: "bind", key: "bind_addr", usage: "Address to listen on for other agents." },
  { name: "server-port", key: "ports.server", usage: "Port on which a server accepts calls from other agents." },
  { name: "bootstrap", key: "bootstrap", usage: "Lets this server elect itself leader without others." },
  {
    name: "bootstrap-expect",
    key: "bootstrap_expect",
    usage: "Number of servers to wait for before the first election.",
  },
  {
    name: "client",
    key: "client_addr",
    usage: "Address to listen on for clients: HTTP, HTTPS and DNS.",
  },
  {
    name: "check_output_max_size",
    key: "check_output_max_size",
    usage: "Maximum bytes of output to keep per check.",
  },
  {
    name: "config-dir",
    key: null,
    type: "strings",
    // Files and directories share one list, because their relative order matters.
    sameAs: "config-file",
    usage: "Directory whose .hcl and .json files are read in the order of their names. May be given repeatedly.",
  },
  {
    name: "config-file",
    key: null,
    type: "strings",
    usage: "Configuration file in HCL or JSON, depending on its extension. May be given repeatedly.",
  },
  {
    name: "config-format",
    key: null,
    type: "string",
    usage: "Format of all configuration files whatever their extension: 'hcl' or 'json'.",
  },
  { name: "data-dir", key: "data_dir", usage: "Directory for the agent's state." },
  { name: "datacenter", key: "datacenter", usage: "Datacenter of the agent." },
  {
    name: "default-query-time",
    key: "default_query_time",
    usage: "How long a blocking query waits by default.",
  },
  {
    name: "dev",
    key: null,
    type: "bool",
    usage: "Runs a server for development: alone, on loopback, and in memory unless -data-dir is set.",
  },
  {
    name: "disable-host-node-id",
    key: "disable_host_node_id",
    usage: "True by default. If false, a new node ID is derived from the machine's ID, on Linux.",
  },
  { name: "disable-keyring-file", key: "disable_keyring_file", usage: "Does not keep the gossip keys on disk." },
  { name: "dns-port", key: "ports.dns", usage: "Port for DNS." },
  { name: "domain", key: "domain", usage: "Domain that DNS answers for." },
  { name: "alt-domain", key: "alt_domain", usage: "A second domain that DNS answers for." },
  { name: "enable-script-checks", key: "enable_script_checks", usage: "Allows checks that run programs." },
  {
    name: "enable-local-script-checks",
    key: "enable_local_script_checks",
    usage: "Allows checks that run programs when a configuration file defines them.",
  },
  {
    name: "allow-write-http-from",
    key: "http_config.allow_write_http_from",
    usage: "Network (CIDR) from which the HTTP interface may be written to. May be given repeatedly.",
  },
  { name: "encrypt", key: "encrypt", usage: "Key that encrypts all traffic between agents, in base64." },
  {
    name: "grpc-port",
    key: "ports.grpc",
    usage: "Port for xDS, which configures Envoy and gRPC clients. -1 disables it.",
  },
  { name: "grpc-tls-port", key: "ports.grpc_tls", usage: "Port for xDS with TLS. -1 disables it." },
  { name: "http-port", key: "ports.http", usage: "Port for HTTP." },
  { name: "https-port", key: "ports.https", usage: "Port for HTTPS." },
  { name: "log-level", key: "log_level", usage: "Minimum log level: trace, debug, info, warn, err." },
  { name: "log-json", key: "log_json", usage: "Writes log lines as JSON." },
  { name: "log-file", key: "log_file", usage: "File that log lines are written to." },
  { name: "log-rotate-bytes", key: "log_rotate_bytes", usage: "Size at which the log file is rotated." },
  { name: "log-rotate-duration", key: "log_rotate_duration", usage: "Time after which the log file is rotated." },
  { name: "log-rotate-max-files", key: "log_rotate_max_files", usage: "Number of old log files that are kept." },
  {
    name: "max-query-time",
    key: "max_query_time",
    usage: "Maximum time that a blocking query may wait, before jitter.",
  },
  { name: "node", key: "node_name", usage: "Name of this node, unique in its datacenter." },
  {
    name: "node-id",
    key: "node_id",
    usage: "UUID of this node. Generated once and stored in the data directory by default.",
  },
  {
    name: "node-meta",
    key: "node_meta",
    usage: "Metadata of this node, of the form key:value. May be given repeatedly.",
  },
  { name: "non-voting-server", key: "read_replica", sameAs: "read-replica", usage: "Old name of -read-replica." },
  { name: "read-replica", key: "read_replica", usage: "Makes this server a read replica, which never votes." },
  { name: "pid-file", key: "pid_file", usage: "File that the process id is written to." },
  { name: "protocol", key: "protocol", usage: "Version of the protocol between agents." },
  { name: "raft-protocol", key: "raft_protocol", usage: "Version of the Raft protocol." },
  { name: "recursor", key: "recursors", usage: "DNS server to ask about other domains. May be given repeatedly." },
  {
    name: "primary-gateway",
    key: "primary_gateways",
    usage: "No effect: mesh gateways are not supported. See docs/way-in.md.",
  },
  { name: "rejoin", key: "rejoin_after_leave", usage: "Joins again even if the agent left on purpose before." },
  { name: "auto-reload-config", key: "auto_reload_config", usage: "Reloads configuration files when they change." },
  { name: "retry-interval", key: "retry_interval", usage: "Time between attempts to join." },
  { name: "retry-interval-wan", key: "retry_interval_wan", usage: "Time between attempts to join other datacenters." },
  {
    name: "retry-join",
    key: "retry_join",
    usage: 'Agent to join at the start, with retries, or "provider=..." to ask a cloud. May be given repeatedly.',
  },
  {
    name: "retry-join-wan",
    key: "retry_join_wan",
    usage: "Server of another datacenter to join, with retries. May be given repeatedly.",
  },
  { name: "retry-max", key: "retry_max", usage: "Attempts to join before the agent gives up; 0 for no limit." },
  { name: "retry-max-wan", key: "retry_max_wan", usage: "Like -retry-max, for joining other datacenters." },
  {
    name: "serf-lan-allowed-cidrs",
    key: "serf_lan_allowed_cidrs",
    usage: "Network (CIDR) whose agents may join. May be given repeatedly.",
  },
  {
    name: "serf-wan-allowed-cidrs",
    key: "serf_wan_allowed_cidrs",
    usage: "Network (CIDR) from which servers of other datacenters may join. May be given repeatedly.",
  },
  { name: "serf-lan-bind", key: "serf_lan", usage: "Address to listen on for the datacenter's gossip." },
  { name: "serf-lan-port", key: "ports.serf_lan", usage: "Port for the datacenter's gossip." },
  { name: "segment", key: "segment", usage: "Consul Enterprise: network segment to join." },
  { name: "serf-wan-bind", key: "serf_wan", usage: "Address to listen on for gossip between datacenters." },
  { name: "serf-wan-port", key: "ports.serf_wan", usage: "Port for gossip between datacenters." },
  { name: "server", key: "server", usage: "Runs a server rather than a client." },
  { name: "syslog", key: "enable_syslog", usage: "Also send the log to syslog." },
  {
    name: "take-over",
    key: null,
    type: "string",
    usage: "A Consul agent's data directory, from which to copy services, checks, tokens and the node ID.",
  },
  { name: "ui", key: "ui_config.enabled", usage: "Serves the web UI." },
  { name: "ui-content-path", key: "ui_config.content_path", usage: "Path that the web UI is served under: /ui/." },
  { name: "ui-dir", key: "ui_config.dir", usage: "Directory with a web UI to serve in place of the built-in one." },
  {
    name: "hcl",
    key: null,
    type: "strings",
    usage: "A piece of configuration in HCL. May be given repeatedly.",
  },
  // These append to the retry-join lists, so they must come after those flags.
  { name: "join", key: "start_join", usage: "Old name of -retry-join." },
  { name: "join-wan", key: "start_join_wan", usage: "Old name of -retry-join-wan." },
];

const flagTypes: Partial<Record<KeyType, FlagType>> = {
  bool: "bool",
  int: "int",
  string: "string",
  // Parsed later with the durations from files, so that an error names the key.
  duration: "string",
  strings: "strings",
  "string-map": "string-map",
};

/** The flags of `agent`, for the parser and the help. */
export const agentFlagSpecs: readonly FlagSpec[] = table.map(({ name, key, type, sameAs, usage }) => ({
  name,
  type: type ?? flagTypes[configKeys.get(key ?? "")?.type ?? "string"] ?? "string",
  usage,
  separator: ":",
  ...(sameAs === undefined ? {} : { sameAs }),
}));

/** The flags that set a port, each with its key in `ports`. */
export const portFlags = (): [flag: string, key: string][] =>
  table.flatMap(({ name, key }) => (key?.startsWith("ports.") ? [[name, key.slice("ports.".length)]] : []));

/** The parsed flags of `agent`. */
export interface AgentFlags {
  values: FlagValues;
  settings: FlagSettings;
  dev: boolean;
  /** The paths from `-config-file` and `-config-dir`, in the order given. */
  configPaths: readonly string[];
  configFormat: ConfigFormat | null;
  /** The `-hcl` fragments. */
  hcl: readonly string[];
  /** In the container image: `CONSUL_LOCAL_CONFIG`, and the folder in which it counts as `local.json`. */
  localConfig?: { text: string; dir: string };
  /** These two identify the `PROCONSUL_SECRET` that the agent was started with, and its management token. */
  secretDigest?: string;
  secretTokenHash?: string;
}

/** Parses the arguments after `agent`. `help` is true if the user only asked for help. */
export function parseAgentFlags(words: readonly string[]): AgentFlags | { error: string; help: boolean } {
  const result = parseFlags(agentFlagSpecs, words);
  if ("error" in result) return result;
  const { flags } = result;
  const format = flags.string("config-format");
  if (format !== "" && format !== "json" && format !== "hcl") {
    return { error: "config: -config-format must be either 'hcl' or 'json'", help: false };
  }
  return {
    values: flags,
    settings: flagSettings(flags),
    dev: flags.bool("dev"),
    configPaths: flags.strings("config-file"),
    configFormat: format === "" ? null : format,
    hcl: flags.strings("hcl"),
  };
}

/** The flags that set configuration keys, as settings. */
export interface FlagSettings {
  /** Top-level lists. Their items come before those from files. */
  lists: Settings;
  /** All other values. They override files. */
  values: Settings;
  warnings: string[];
}

/** Converts flags to settings, ordering lists as Consul does. */
function flagSettings(flags: FlagValues): FlagSettings {
  const result: FlagSettings = { lists: new Map(), values: new Map(), warnings: [] };
  for (const { name, key } of table) {
    const given = flags.get(name);
    if (given === undefined || key === null) continue;
    const value = given instanceof Map ? mapSetting(given) : (given as SettingValue);
    if (name === "join" || name === "join-wan") {
      addToList(result.lists, name === "join" ? "retry_join" : "retry_join_wan", value as readonly string[]);
      result.warnings.push(`The flag '-${name}' is deprecated. Use the '-retry-${name}' flag instead.`);
    } else if (Array.isArray(value) && !key.includes(".")) {
      addToList(result.lists, key, value as readonly string[]);
    } else {
      result.values.set(key, value);
    }
  }
  return result;
}

function addToList(settings: Settings, key: string, more: readonly string[]): void {
  settings.set(key, [...((settings.get(key) ?? []) as readonly string[]), ...more]);
}

function mapSetting(map: ReadonlyMap<string, string>): RawObject {
  return Object.assign(Object.create(null) as RawObject, Object.fromEntries(map));
}

/** The help for `agent`. `program` is the executable's name. */
export function agentUsage(program: string): string {
  return usageText(
    `Usage: ${program} agent [options]\n\n  Starts the agent and runs until it is interrupted.`,
    agentFlagSpecs,
  );
}

export type ConfigFormat = "json" | "hcl";

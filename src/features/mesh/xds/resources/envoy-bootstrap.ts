// The file with which a sidecar's Envoy starts: how to reach the agent, and where its own statistics go.
// https://developer.hashicorp.com/consul/docs/reference/proxy/envoy#bootstrap-configuration
import { invalid } from "../../../../types/error.ts";
import { parseDuration } from "../../../../util/duration.ts";
import { parseIp } from "../../../../util/ip-address.ts";
import { quote } from "../../../../util/quote.ts";
import { configValue } from "../../config-entry/opaque-config.ts";
import { type RawKey, rawObjects } from "./raw-json.ts";
import type { EnvoyJson } from "./source.ts";

/** A host and a port, or a Unix socket. */
export type EnvoyAddress = { readonly host: string; readonly port: number } | { readonly path: string };

/** The paths of a certificate and its key. */
export interface PairFiles {
  readonly cert: string;
  readonly key: string;
}

/** All that a bootstrap depends on. */
export interface BootstrapInput {
  readonly proxyId: string;
  readonly service: string;
  readonly datacenter: string;
  readonly token: string;
  readonly agent: EnvoyAddress;
  /** `ca` is PEM. The agent's certificate must have one of `names`, unless there are none. */
  readonly tls: { readonly ca: string; readonly names: readonly string[]; readonly own: PairFiles | null } | null;
  readonly admin: { readonly host: string; readonly port: number };
  /** "" for none. */
  readonly adminLogPath: string;
  /** The proxy's `Config`. Its raw JSON must be trusted. */
  readonly config: Readonly<Record<string, unknown>>;
  /** For variables in the address of a statistics sink. */
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly prometheus: {
    readonly path: string;
    /** A port on 127.0.0.1 that has the metrics in Envoy's place, or 0. */
    readonly backendPort: number;
    readonly tls: { readonly ca: string; readonly own: PairFiles } | null;
  };
}

const AGENT = "local_agent";
const ADMIN = "self_admin";
const BACKEND = "prometheus_backend";
const IGNORED = ["envoy_bootstrap_json_tpl", "envoy_telemetry_collector_bind_socket_dir"];
/** The names of an upstream's cluster and listener, as statistics have them. Each `<part>` becomes a tag. */
const NAME_FORMS = [
  [
    "destination",
    "cluster",
    String.raw`(?:<custom_hash>~)?(?:<service_subset>\.)?<service>\.<namespace>\.<datacenter>\.<routing_type>\.<trust_domain>\.consul\.`,
  ],
  ["upstream", "(?:tcp|http)\\.upstream", String.raw`<service>\.<namespace>\.<partition>\.<datacenter>\.`],
] as const;

const typed = (type: string, fields: object): EnvoyJson => ({
  "@type": `type.googleapis.com/envoy.${type}`,
  ...fields,
});

/** Splits `host:port`. `localhost` becomes an IP address. @throws OperationalError that names `what` */
export function hostAndPort(what: string, text: string): { host: string; port: number } {
  const [, bracketed, name, port] = /^(?:\[(.+)\]|([^:/\s]+)):(\d{1,5})$/.exec(text) ?? [];
  if (!(Number(port) <= 65_535))
    throw invalid(`${what} must be a host and a port, such as 127.0.0.1:9000, not ${quote(text)}`);
  return { host: bracketed ?? (name === "localhost" ? "127.0.0.1" : name!), port: Number(port) };
}

/** The same for an address that Envoy does not resolve. */
export function ipAndPort(what: string, text: string): { host: string; port: number } {
  const at = hostAndPort(what, text);
  if (parseIp(at.host) === null) throw invalid(`${what} must have an IP address, not ${quote(at.host)}`);
  return at;
}

/** @throws OperationalError that names a setting with a wrong value */
export function envoyBootstrap(input: BootstrapInput): { bootstrap: EnvoyJson; warnings: string[] } {
  const { config, token, admin, adminLogPath, prometheus } = input;
  const listeners = statsListeners(input);
  const adminHost = admin.host === "0.0.0.0" ? "127.0.0.1" : admin.host === "::" ? "::1" : admin.host;
  const clusters = [
    agentCluster(input),
    ...(listeners.length === 0 ? [] : [clusterAt(ADMIN, { ...admin, host: adminHost })]),
    ...(prometheus.backendPort === 0 ? [] : [clusterAt(BACKEND, { host: "127.0.0.1", port: prometheus.backendPort })]),
  ];
  // Envoy waits for the agent without a limit, so it never reports that it is ready with nothing to serve.
  const fromAgent = { ads: {}, resource_api_version: "V3", initial_fetch_timeout: "0s" };
  const initial_metadata = token === "" ? [] : [{ key: "x-consul-token", value: token }];
  const fileLog = typed("extensions.access_loggers.file.v3.FileAccessLog", { path: adminLogPath });
  const [tracing] = rawObjects(config, "envoy_tracing_json");
  const metadata = { "proconsul.sidecar": true, ...(tracing && { "proconsul.tracer": true }) };
  const bootstrap = {
    node: { id: input.proxyId, cluster: input.service, metadata },
    admin: {
      address: addressOf(admin),
      access_log: adminLogPath === "" ? [] : [{ name: "envoy.access_loggers.file", typed_config: fileLog }],
    },
    // Envoy's default refuses ordinary regular expressions of routes and intentions.
    layered_runtime: { layers: [{ name: "base", static_layer: { "re2.max_program_size.error_level": 1_048_576 } }] },
    static_resources: {
      clusters: withExtra(clusters, config, "envoy_extra_static_clusters_json"),
      listeners: withExtra(listeners, config, "envoy_extra_static_listeners_json"),
    },
    tracing,
    dynamic_resources: {
      lds_config: fromAgent,
      cds_config: fromAgent,
      ads_config: {
        api_type: "GRPC",
        transport_api_version: "V3",
        set_node_on_first_message_only: true,
        grpc_services: [{ envoy_grpc: { cluster_name: AGENT }, initial_metadata }],
      },
    },
    stats_config: rawObjects(config, "envoy_stats_config_json")[0] ?? { stats_tags: statsTags(input) },
    stats_sinks: [
      ...sink(input, "envoy_statsd_url", "statsd", "StatsdSink"),
      ...sink(input, "envoy_dogstatsd_url", "dog_statsd", "DogStatsdSink"),
      ...rawObjects(config, "envoy_extra_stats_sinks_json"),
    ],
    stats_flush_interval: flushInterval(textOf(config, "envoy_stats_flush_interval")),
  };
  const warnings = IGNORED.filter((key) => configValue(config, key)).map(
    (key) => `${key} is not supported, and is ignored`,
  );
  return { bootstrap, warnings };
}

function withExtra(own: readonly EnvoyJson[], config: BootstrapInput["config"], key: RawKey): EnvoyJson[] {
  const all = [...own, ...rawObjects(config, key)];
  const names = new Set<unknown>();
  for (const { name } of all) {
    if (name && names.has(name)) throw invalid(`${key} has the name ${quote(String(name))}, which is taken: rename it`);
    names.add(name);
  }
  return all;
}

function textOf(config: BootstrapInput["config"], key: string): string {
  const value = configValue(config, key) ?? "";
  if (typeof value !== "string") throw invalid(`${key} must be a string`);
  return value;
}

const addressOf = (at: EnvoyAddress): EnvoyJson =>
  "path" in at ? { pipe: { path: at.path } } : { socket_address: { address: at.host, port_value: at.port } };

function clusterAt(name: string, at: EnvoyAddress): EnvoyJson {
  const isName = "host" in at && parseIp(at.host) === null;
  return {
    name,
    ...(isName ? { type: "LOGICAL_DNS", dns_lookup_family: "V4_PREFERRED" } : { type: "STATIC" }),
    connect_timeout: "5s",
    load_assignment: { cluster_name: name, endpoints: [{ lb_endpoints: [{ endpoint: { address: addressOf(at) } }] }] },
  };
}

function agentCluster({ agent, tls }: BootstrapInput): EnvoyJson {
  const type = "extensions.upstreams.http.v3.HttpProtocolOptions";
  // Without pings, Envoy would wait for ever on an agent whose machine has gone.
  const http2_protocol_options = { connection_keepalive: { interval: "30s", timeout: "20s" } };
  const names = tls?.names.map((exact) => ({ san_type: parseIp(exact) ? "IP_ADDRESS" : "DNS", matcher: { exact } }));
  return {
    ...clusterAt(AGENT, agent),
    typed_extension_protocol_options: {
      [`envoy.${type}`]: typed(type, { explicit_http_config: { http2_protocol_options } }),
    },
    ...(tls && { transport_socket: tlsSocket("Upstream", tls, { alpn_protocols: ["h2"] }, names) }),
  };
}

function tlsSocket(
  side: "Upstream" | "Downstream",
  { ca, own }: { ca: string; own: PairFiles | null },
  more: object = {},
  names: readonly object[] = [],
): EnvoyJson {
  const common_tls_context = {
    ...more,
    tls_params: { tls_minimum_protocol_version: "TLSv1_2", tls_maximum_protocol_version: "TLSv1_3" },
    tls_certificates: own ? [{ certificate_chain: { filename: own.cert }, private_key: { filename: own.key } }] : [],
    validation_context: { trusted_ca: { inline_string: ca }, match_typed_subject_alt_names: names },
  };
  const typed_config = typed(`extensions.transport_sockets.tls.v3.${side}TlsContext`, {
    common_tls_context,
    // As in Consul, a scraper needs no certificate. Envoy's default is about to change.
    require_client_certificate: side === "Downstream" ? false : undefined,
  });
  return { name: "tls", typed_config };
}

/** Each listener passes one part of the admin port on, and only for reading. */
function statsListeners({ config, prometheus: { path, backendPort, tls } }: BootstrapInput): EnvoyJson[] {
  const listener = (key: string, name: string, match: object, route: object, socket?: EnvoyJson): EnvoyJson[] => {
    const address = textOf(config, key);
    if (address === "") return [];
    const headers = [{ name: ":method", string_match: { safe_regex: { regex: "GET|HEAD" } } }];
    const routes = [{ match: { ...match, headers }, route: { cluster: ADMIN, ...route } }];
    const typed_config = typed("extensions.filters.network.http_connection_manager.v3.HttpConnectionManager", {
      stat_prefix: name,
      normalize_path: true,
      route_config: { virtual_hosts: [{ name, domains: ["*"], routes }] },
      http_filters: [{ name: "router", typed_config: typed("extensions.filters.http.router.v3.Router", {}) }],
    });
    const filter_chains = [{ filters: [{ name: "http", typed_config }], transport_socket: socket }];
    return [{ name: `${name}_listener`, address: addressOf(ipAndPort(key, address)), filter_chains }];
  };
  const scrape = { prefix_rewrite: "/stats/prometheus", ...(backendPort > 0 && { cluster: BACKEND }) };
  const socket = tls === null ? undefined : tlsSocket("Downstream", tls);
  return [
    ...listener("envoy_prometheus_bind_addr", "envoy_prometheus_metrics", { path }, scrape, socket),
    ...listener("envoy_stats_bind_addr", "envoy_metrics", { prefix: "/stats" }, {}),
    ...listener("envoy_ready_bind_addr", "envoy_ready", { path: "/ready" }, {}),
  ];
}

function sink({ config, env }: BootstrapInput, key: string, name: string, type: string): EnvoyJson[] {
  const given = textOf(config, key);
  if (given === "") return [];
  // As in Consul, the whole address may be any variable, but a part of it only HOST_IP.
  const variable = /^\$(\w+)$/.exec(given)?.[1];
  const url = variable ? (env[variable] ?? "") : given.replace(/\$\{HOST_IP\}|\$HOST_IP\b/g, () => env.HOST_IP ?? "");
  const [, scheme, rest = ""] = /^(udp|unix):\/\/(.+?)\/?$/.exec(url) ?? [];
  if (scheme === undefined)
    throw invalid(`${key} must give udp://IP:PORT or unix://PATH, which ${quote(given)} does not`);
  const address = addressOf(scheme === "unix" ? { path: rest } : ipAndPort(key, rest));
  return [{ name: `envoy.stat_sinks.${name}`, typed_config: typed(`config.metrics.v3.${type}`, { address }) }];
}

function flushInterval(text: string): string | undefined {
  if (text === "") return undefined;
  const seconds = (() => {
    try {
      return parseDuration(text) / 1e9;
    } catch {
      return 0;
    }
  })();
  if (seconds >= 0.001 && seconds < 300) return `${seconds.toFixed(3)}s`;
  throw invalid(`envoy_stats_flush_interval must be a duration from 1ms to below 5m, not ${quote(text)}`);
}

/** The tags have Consul's names, so dashboards keep working. */
function statsTags({ config, service, datacenter }: BootstrapInput): EnvoyJson[] {
  const fixed = new Map([
    ["local_cluster", service],
    ["consul.source.service", service],
    ["consul.source.namespace", "default"],
    ["consul.source.partition", "default"],
    ["consul.source.datacenter", datacenter],
  ]);
  for (const tag of [configValue(config, "envoy_stats_tags") ?? []].flat()) {
    const [, name, value = "1"] = (typeof tag === "string" && /^([^=]+)(?:=(.*))?$/s.exec(tag)) || [];
    if (name === undefined) throw invalid('envoy_stats_tags must be a list such as ["team=shop", "canary"]');
    fixed.set(name.toLowerCase(), value);
  }
  return [
    ...[...fixed].flatMap(([tag_name, fixed_value]) => (fixed_value === "" ? [] : { tag_name, fixed_value })),
    ...NAME_FORMS.flatMap(([prefix, start, form]) =>
      Array.from(form.matchAll(/<(\w+)>/g), ([, part]) => ({
        tag_name: `consul.${prefix}.${part}`,
        // Envoy removes the first group from the statistic's name, and takes the second as the tag's value.
        regex: `^${start}\\.(${form.replace(/<(\w+)>/g, (_, each) => (each === part ? "([^.~]+)" : "[^.~]+"))})`,
      })),
    ).filter(({ tag_name }) => !fixed.has(tag_name)),
  ];
}

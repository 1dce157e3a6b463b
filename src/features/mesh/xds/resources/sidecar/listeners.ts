// What all listeners of a sidecar share: addresses, the HTTP and TCP filters, and access logs.
// https://www.envoyproxy.io/docs/envoy/latest/api-v3/config/listener/v3/listener.proto
import type { ProxyDefinition } from "../../../../../config/definitions/proxy-definition.ts";
import { utf8 } from "../../../../../util/bytes.ts";
import { formatIp, type IpAddress, isUnspecified, joinHostPort, parseIp } from "../../../../../util/ip-address.ts";
import { isJson } from "../../../../../util/json.ts";
import { quote } from "../../../../../util/quote.ts";
import type { EnvoyJson, XdsResource } from "../source.ts";
import type { SidecarWarnings } from "./settings.ts";

/** Where to listen or to connect. A path wins. */
export interface SocketAddress {
  readonly host: string;
  readonly port: number;
  readonly path?: string | undefined;
  /** In octal. */
  readonly mode?: string | undefined;
}

interface Role {
  readonly isInbound?: boolean;
  /** True if connections are spread evenly over the threads of Envoy. */
  readonly isBalanced?: boolean;
}

/** The shortest limit of the systems that run Envoy. */
const SOCKET_PATH_BYTES_MAX = 103;

/** A sidecar continues the traces of its service, and starts none. */
export const USUAL_TRACING: EnvoyJson = { random_sampling: { value: 0 } };

/** An extension's configuration. `type` is its name below `envoy.extensions`. */
const typed = (type: string, fields: EnvoyJson = {}): EnvoyJson => ({
  "@type": `type.googleapis.com/envoy.extensions.${type}`,
  ...fields,
});

/** A filter, such as "http.router" with the message "Router". */
export const filter = (name: string, message: string, fields?: EnvoyJson): EnvoyJson => ({
  name: `envoy.filters.${name}`,
  typed_config: typed(`filters.${name}.v3.${message}`, fields),
});

/** True for the protocols that run over HTTP/2. */
export const isHttp2 = (protocol: string): boolean => protocol === "http2" || protocol === "grpc";

/** The fields of a cluster that speaks HTTP/2, or the version of each request. */
export const http2Options = (followsClient: boolean): EnvoyJson => ({
  typed_extension_protocol_options: {
    "envoy.extensions.upstreams.http.v3.HttpProtocolOptions": typed(
      "upstreams.http.v3.HttpProtocolOptions",
      followsClient
        ? { use_downstream_protocol_config: { http_protocol_options: {}, http2_protocol_options: {} } }
        : { explicit_http_config: { http2_protocol_options: {} } },
    ),
  },
});

/** Envoy's form of an address, or a text that says what is wrong with it. */
export function addressOf({ host, port, path, mode = "0" }: SocketAddress): EnvoyJson | string {
  if (path) {
    if (utf8(path).length > SOCKET_PATH_BYTES_MAX || path.includes("\0"))
      return `has a socket path of more than ${SOCKET_PATH_BYTES_MAX} bytes, or with a null byte`;
    if (!/^0*[0-7]{1,3}$/.test(mode)) return `has the socket mode ${quote(mode)}, which is not from 0 to 777`;
    return { pipe: { path, mode: path.startsWith("@") ? 0 : Number.parseInt(mode, 8) } };
  }
  const ip = parseIp(host);
  if (ip === null) return `has the address ${quote(host)}, which is not an IP address`;
  if (!(port >= 1 && port <= 65_535)) return `has the port ${port}, which is not from 1 to 65535`;
  return { socket_address: { address: formatIp(ip), port_value: port } };
}

const overlaps = (a: IpAddress, b: IpAddress): boolean =>
  formatIp(a) === formatIp(b) || (a.bytes.length === b.bytes.length && (isUnspecified(a) || isUnspecified(b)));

/** Makes the listeners of one sidecar. It leaves out any whose address Envoy would reject. */
export class Listeners {
  readonly resources: XdsResource[] = [];
  /** By port or by path. */
  readonly #taken = new Map<number | string, { ip: IpAddress | null; name: string }[]>();
  readonly #logs: EnvoyJson[];
  readonly #logsConnections: boolean;
  readonly #headersKb: number | undefined;

  constructor(logs: Partial<ProxyDefinition["AccessLogs"]>, headersKb: number | undefined, report: SidecarWarnings) {
    this.#logs = logs.Enabled ? accessLogs(logs, report.at("AccessLogs.")) : [];
    this.#logsConnections = logs.DisableListenerLogs !== true;
    this.#headersKb = headersKb || undefined;
  }

  /** Adds a listener with one filter chain. Returns why it cannot be added, or null. */
  add(
    label: string,
    place: SocketAddress,
    chain: EnvoyJson,
    { isInbound = false, isBalanced = false }: Role,
  ): string | null {
    const address = addressOf(place);
    if (typeof address === "string") return address;
    const [key, ip] = place.path ? [place.path, null] : [place.port, parseIp(place.host)!];
    const others = this.#taken.get(key) ?? [];
    const rival = others.find((other) => ip === null || overlaps(ip, other.ip!));
    if (rival !== undefined) return `has the same address as the listener ${quote(rival.name)}`;
    const name = `${label}:${place.path || joinHostPort(place.host, place.port)}`;
    this.#taken.set(key, [...others, { ip, name }]);
    // The filters log all else, so the listener logs only the connections that reach none.
    const unmatched = { filter: { response_flag_filter: { flags: ["NR"] } } };
    const body = {
      name,
      address,
      traffic_direction: isInbound ? "INBOUND" : "OUTBOUND",
      filter_chains: [chain],
      access_log: this.#logsConnections ? this.#logs.map((log) => ({ ...log, ...unmatched })) : [],
      ...(isBalanced && { connection_balance_config: { exact_balance: {} } }),
    };
    this.resources.push({ kind: "listener", name, body });
    return null;
  }

  tcpProxy(stat_prefix: string, cluster: string): EnvoyJson {
    return filter("network.tcp_proxy", "TcpProxy", { stat_prefix, cluster, access_log: this.#logs });
  }

  /** `fields` must name the routes. */
  httpProxy(stat_prefix: string, protocol: string, fields: EnvoyJson, guards: EnvoyJson[] = []): EnvoyJson {
    const ofGrpc = [
      filter("http.grpc_stats", "FilterConfig", { stats_for_all_methods: true }),
      filter("http.grpc_http1_bridge", "Config"),
    ];
    return filter("network.http_connection_manager", "HttpConnectionManager", {
      stat_prefix,
      // The guards come first, so that a denied client cannot fill the statistics with methods that it invents.
      http_filters: [...guards, ...(protocol === "grpc" ? ofGrpc : []), filter("http.router", "Router")],
      tracing: USUAL_TRACING,
      upgrade_configs: [{ upgrade_type: "websocket" }],
      max_request_headers_kb: this.#headersKb,
      access_log: this.#logs,
      ...fields,
    });
  }
}

/** The routes of a listener that serves any host name. */
export const routeTable = (name: string, routes: readonly EnvoyJson[]): EnvoyJson => ({
  name,
  virtual_hosts: [{ name: "all", domains: ["*"], routes }],
});

/** The fields of Consul's default format. */
const LOG_FIELDS = Object.fromEntries([
  ...`start_time route_name protocol response_code response_flags response_code_details connection_termination_details
  bytes_received bytes_sent duration upstream_host upstream_cluster upstream_local_address downstream_local_address
  downstream_remote_address requested_server_name upstream_transport_failure_reason`
    .split(/\s+/)
    .map((field) => [field, `%${field.toUpperCase()}%`]),
  ["method", "%REQ(:METHOD)%"],
  ["path", "%REQ(X-ENVOY-ORIGINAL-PATH?:PATH)%"],
  ["authority", "%REQ(:AUTHORITY)%"],
  ["upstream_service_time", "%RESP(X-ENVOY-UPSTREAM-SERVICE-TIME)%"],
  ["x_forwarded_for", "%REQ(X-FORWARDED-FOR)%"],
  ["user_agent", "%REQ(USER-AGENT)%"],
  ["request_id", "%REQ(X-REQUEST-ID)%"],
]) as EnvoyJson;

function accessLogs(logs: Partial<ProxyDefinition["AccessLogs"]>, report: SidecarWarnings): EnvoyJson[] {
  const { Type = "stdout", Path: path, JSONFormat = "", TextFormat = "" } = logs;
  let log_format: EnvoyJson = { json_format: LOG_FIELDS };
  if (/^\s*\{/.test(JSONFormat) && isJson(JSONFormat)) log_format = { json_format: JSON.parse(JSONFormat) };
  else if (JSONFormat !== "") report.warn("JSONFormat", "is ignored: it must be a JSON object");
  else if (TextFormat !== "") log_format = { text_format_source: { inline_string: TextFormat.replace(/\n?$/, "\n") } };
  const log = (type: string, more?: EnvoyJson): EnvoyJson[] => [
    { name: "access_log", typed_config: typed(`access_loggers.${type}AccessLog`, { log_format, ...more }) },
  ];
  if (Type === "stdout") return log("stream.v3.Stdout");
  if (Type === "stderr") return log("stream.v3.Stderr");
  if (Type === "file" && path) return log("file.v3.File", { path });
  report.warn("Type", 'must be "stdout", "stderr", or "file" with a Path, so nothing is logged');
  return [];
}

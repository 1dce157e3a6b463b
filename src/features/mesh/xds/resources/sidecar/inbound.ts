// The way into a service: the public listener, the exposed paths, and the clusters of the local application.
import type { Work } from "../../../../../util/interruptible-work.ts";
import { formatIp, isUnspecified, parseIp } from "../../../../../util/ip-address.ts";
import { quote } from "../../../../../util/quote.ts";
import { MARK_HEADER, proxyMark } from "../proxy-mark.ts";
import type { EnvoyJson } from "../source.ts";
import { type Destination, intentionsSource, RBAC_FILTERS } from "./intentions.ts";
import { addressOf, filter, http2Options, isHttp2, routeTable } from "./listeners.ts";
import type { Sidecar } from "./registration.ts";
import { CLIENTS, clientsSource, tlsParameters, tlsSocket } from "./tls.ts";

/** Consul's names, which dashboards know. */
const PUBLIC = "public_listener";
const APP = "local_app";
/** Exposing a path takes about as long as handling this many rows. */
const PATH_ROWS = 4;

/** Adds the inbound side of a sidecar. With `isClosed`, the public listener lets nobody in. */
export function* addInbound(sidecar: Sidecar, isClosed: boolean): Work<void> {
  const { instance, proxy, config, report, stream } = sidecar;
  const protocol = config.protocol() ?? "tcp";
  const kind = protocol === "tcp" ? "tcp" : "http";
  const destination: Destination = { service: proxy.DestinationServiceName!, isHttp: kind === "http", isClosed };
  for (const part of [intentionsSource(destination), clientsSource(destination)]) sidecar.parts.set(part.key, part);

  const max_connections = config.count("max_inbound_connections");
  const fault = addApp(sidecar, APP, proxy.LocalServicePort ?? 0, {
    ...(isHttp2(protocol) && http2Options(true)),
    ...(max_connections && { circuit_breakers: { thresholds: [{ max_connections }] } }),
  });
  // A service that only calls others has no port.
  if (fault !== null && (proxy.LocalServicePort || proxy.LocalServiceSocketPath))
    report.deny("LocalServiceAddress, with its port or socket path,", `${fault}, so the service cannot be reached`);

  // The filter has no default, so Envoy refuses all traffic until it has the intentions.
  const { name, type } = RBAC_FILTERS[kind];
  const guard = { name, config_discovery: { config_source: stream, type_urls: [type] } };
  const limit = { stat_prefix: "inbound_connection_limit", max_connections };
  const limits = max_connections ? [filter("network.connection_limit", "ConnectionLimit", limit)] : [];
  const http = httpFields(sidecar, protocol);
  const filters =
    kind === "tcp"
      ? [guard, ...limits, sidecar.listeners.tcpProxy(PUBLIC, APP)]
      : [...limits, sidecar.listeners.httpProxy(PUBLIC, protocol, http, [guard])];
  const parameters = tlsParameters(sidecar.meshEntry.TLS, "Incoming", sidecar.meshReport);
  const alpn = isHttp2(protocol) ? ["h2", "http/1.1"] : kind === "http" ? ["http/1.1"] : [];
  const tls = { peers: CLIENTS[kind], stream, parameters, alpn };
  const transport_socket = tlsSocket("Downstream", tls, { require_client_certificate: true });

  const host = config.text("bind_address") ?? (instance.Address || "0.0.0.0");
  const port = config.count("bind_port", 65_535) || instance.Port;
  const isBalanced = config.oneOf("balance_inbound_connections", ["exact_balance"]) !== undefined;
  const refusal = sidecar.listeners.add(
    PUBLIC,
    { host, port },
    { filters, transport_socket },
    { isInbound: true, isBalanced },
  );
  if (refusal !== null)
    config.report.deny("bind_address", `and bind_port must be set for inbound traffic, because the proxy ${refusal}`);
  yield* addExposedPaths(sidecar, host);
}

/** Adds a cluster of the local application. Returns what is wrong with its address, or null. */
function addApp({ proxy, config, resources }: Sidecar, name: string, port: number, more: EnvoyJson): string | null {
  const address = addressOf({
    host: proxy.LocalServiceAddress ?? "127.0.0.1",
    port,
    path: proxy.LocalServiceSocketPath,
  });
  const timeout = config.milliseconds("local_connect_timeout_ms");
  const lb_endpoints = typeof address === "string" ? [] : [{ endpoint: { address } }];
  const body = {
    name,
    type: "STATIC",
    connect_timeout: timeout === undefined || timeout === "0s" ? "5s" : timeout,
    load_assignment: { cluster_name: name, endpoints: [{ lb_endpoints }] },
    ...more,
  };
  resources.set(`cluster ${name}`, { kind: "cluster", name, body });
  return typeof address === "string" ? address : null;
}

function httpFields({ config, tracing, meshEntry: { HTTP = {} } }: Sidecar, protocol: string): EnvoyJson {
  const normalization = HTTP.Incoming?.RequestNormalization ?? {};
  const route = {
    cluster: APP,
    timeout: config.milliseconds("local_request_timeout_ms"),
    idle_timeout: config.milliseconds("local_idle_timeout_ms"),
  };
  return {
    route_config: routeTable(PUBLIC, [{ match: { prefix: "/" }, route }]),
    ...(tracing && { tracing }),
    // Envoy does this before any filter runs. Otherwise "/public/../admin" would pass a permission on "/admin".
    normalize_path: normalization.InsecureDisablePathNormalization !== true,
    merge_slashes: normalization.MergeSlashes,
    path_with_escaped_slashes_action: normalization.PathWithEscapedSlashesAction || undefined,
    common_http_protocol_options: {
      headers_with_underscores_action: normalization.HeadersWithUnderscoresAction || undefined,
    },
    // A header that the client sends is always dropped, so that the service can trust what it gets.
    ...(protocol !== "grpc" &&
      HTTP.SanitizeXForwardedClientCert !== true && {
        forward_client_cert_details: "SANITIZE_SET",
        set_current_client_cert_details: { subject: true, cert: true, chain: true, dns: true, uri: true },
      }),
  };
}

/** Each path gets a listener without TLS or intentions, for health checks and metrics. */
function* addExposedPaths(sidecar: Sidecar, host: string): Work<void> {
  const { instance, proxy, report, listeners, resources, exposure } = sidecar;
  const listed = proxy.Expose?.Paths ?? [];
  const ofChecks = (exposure?.paths ?? []).map((path) => ({ ...path, ParsedFromCheck: true }));
  const onlyAgent = { filter_chain_match: { source_prefix_ranges: agentRanges(sidecar, host) } };
  const notOwn = { name: MARK_HEADER, string_match: { exact: proxyMark(instance.ID ?? "") }, invert_match: true };
  // Refuses a check whose header names another sidecar: its port has gone to another service, but this Envoy has not
  // heard of that.
  const ofOthers = {
    match: { prefix: "/", headers: [{ name: MARK_HEADER, present_match: true }, notOwn] },
    direct_response: { status: 503, body: { inline_string: "The sidecar of another service still has this port" } },
  };
  for (const check of exposure?.direct ?? []) report.warn("Expose.Checks", `leaves out ${check}. It runs directly`);
  for (const [at, exposed] of [...listed, ...ofChecks].entries()) {
    const { Path: path = "", ListenerPort: port = 0, LocalPathPort = 0, Protocol = "http" } = exposed;
    const protocol = Protocol.toLowerCase();
    const cluster = `exposed_cluster_${LocalPathPort}${protocol === "http2" ? "_http2" : ""}`;
    const label = `exposed_path_${path.replace(/[^a-zA-Z\d]+/g, "")}`;
    const add = (): string | null => {
      if (!path.startsWith("/")) return 'has a Path that does not start with "/"';
      if (protocol !== "http" && protocol !== "http2") return `has the Protocol ${quote(Protocol)}`;
      // A check has its own time limit, which may be longer than Envoy's.
      const route = { cluster, ...(exposed.ParsedFromCheck && { timeout: "0s" }) };
      const own = { match: { path }, route };
      const routes = exposed.ParsedFromCheck ? [ofOthers, { ...own, request_headers_to_remove: [MARK_HEADER] }] : [own];
      const route_config = routeTable(label, routes);
      const filters = [listeners.httpProxy(`${label}_${port}`, protocol, { route_config })];
      const fault = addApp(sidecar, cluster, LocalPathPort, protocol === "http2" ? http2Options(false) : {});
      if (fault !== null) resources.delete(`cluster ${cluster}`);
      const chain = { filters, ...(exposed.ParsedFromCheck && onlyAgent) };
      return fault ?? listeners.add(label, { host, port }, chain, { isInbound: true });
    };
    yield PATH_ROWS;
    const refusal = add();
    const field = at < listed.length ? `Expose.Paths[${at}]` : `Expose.Checks: the check of ${quote(path)}`;
    if (refusal !== null) report.deny(field, `${refusal}, so it is not exposed`);
  }
}

/**
 * Where the agent's calls come from. A call within one machine has the address that it goes to, or that of loopback.
 */
function agentRanges({ mesh, exposure }: Sidecar, host: string): EnvoyJson[] {
  const ips = ["127.0.0.1", "::1", mesh.agentAddress, exposure?.host, host].flatMap(
    (each) => parseIp(each ?? "") ?? [],
  );
  const lengths = new Map(ips.filter((ip) => !isUnspecified(ip)).map((ip) => [formatIp(ip), ip.bytes.length * 8]));
  return Array.from(lengths, ([address_prefix, prefix_len]) => ({ address_prefix, prefix_len }));
}

// Fills the gaps in a proxy's registration from `proxy-defaults` and `service-defaults`. The most specific value wins.
// https://developer.hashicorp.com/consul/docs/reference/config-entry/service-defaults
import type { NodeService, UserMap } from "../../types/records.ts";
import { toUserMap } from "../../util/user-map.ts";

type Block = UserMap<unknown>;

/** The names whose entries apply to a proxy. */
export interface ProxyNames {
  /** A sidecar's destination, or a gateway's own name. */
  service: string;
  upstreams: string[];
}

/** What the config entries say about a proxy. */
export interface ProxyDefaults {
  global: Block | null;
  own: Block | null;
  /** The upstreams whose own `service-defaults` set a protocol. */
  protocols: (readonly [service: string, protocol: string])[];
}

/** The key in a proxy's `Config` for each field of `service-defaults`. */
const PROXY_KEYS = {
  Protocol: "protocol",
  MaxInboundConnections: "max_inbound_connections",
  LocalConnectTimeoutMs: "local_connect_timeout_ms",
  LocalRequestTimeoutMs: "local_request_timeout_ms",
  MaxRequestHeadersKB: "max_request_headers_kb",
  BalanceInboundConnections: "balance_inbound_connections",
};

/** The key in an upstream's `Config` for each field of `UpstreamConfig`. */
const UPSTREAM_KEYS = {
  Protocol: "protocol",
  ConnectTimeoutMs: "connect_timeout_ms",
  EnvoyListenerJSON: "envoy_listener_json",
  EnvoyClusterJSON: "envoy_cluster_json",
  Limits: "limits",
  PassiveHealthCheck: "passive_health_check",
  BalanceOutboundConnections: "balance_outbound_connections",
};

const block = (value: unknown): Block => (value ?? {}) as Block;
const blocks = (value: unknown): Block[] => (Array.isArray(value) ? value.map(block) : []);
const isSet = (value: unknown): boolean =>
  Boolean(value) && (typeof value !== "object" || Object.keys(block(value)).length > 0);
const setFields = (fields: Block): Block => toUserMap(Object.entries(fields).filter(([, value]) => isSet(value)));
/** Later layers override earlier ones. */
const layered = (...layers: unknown[]): Block => toUserMap(layers.flatMap((layer) => Object.entries(block(layer))));
const renamed = (fields: Block, keys: UserMap): Block =>
  setFields(Object.fromEntries(Object.entries(keys).map(([field, key]) => [key, fields[field]])));
const isService = ({ DestinationType }: Block): boolean => DestinationType !== "prepared_query";

/** Null for an instance that is neither a proxy nor a gateway. */
export function proxyNames({ Kind, Service, Proxy }: NodeService): ProxyNames | null {
  if (Kind.endsWith("-gateway")) return { service: Service, upstreams: [] };
  if (Kind !== "connect-proxy") return null;
  const upstreams = blocks(Proxy.Upstreams)
    .filter(isService)
    .map(({ DestinationName }) => String(DestinationName));
  return { service: String(Proxy.DestinationServiceName), upstreams };
}

/** The `UpstreamConfig.Overrides` of a `service-defaults` entry. */
export const upstreamOverrides = (entry: Block | null): Block[] => blocks(block(entry?.UpstreamConfig).Overrides);

/** Returns a copy of the proxy or gateway with the defaults applied. */
export function withProxyDefaults(instance: NodeService, defaults: ProxyDefaults): NodeService {
  const [global, own, given] = [block(defaults.global), block(defaults.own), instance.Proxy];
  const each = (field: string): unknown[] => [global[field], own[field], given[field]];
  const Mode = each("Mode").findLast(isSet);
  const merged = setFields({
    Mode,
    MutualTLSMode: each("MutualTLSMode").findLast(isSet),
    AccessLogs: each("AccessLogs").findLast(isSet),
    Config: layered(global.Config, renamed(own, PROXY_KEYS), given.Config),
    MeshGateway: layered(...each("MeshGateway")),
    Expose: layered(...each("Expose")),
    TransparentProxy: layered(...each("TransparentProxy")),
    EnvoyExtensions: each("EnvoyExtensions").flatMap(blocks),
    Upstreams: instance.Kind === "connect-proxy" && upstreamsOf(given, defaults, Mode === "transparent"),
  });
  return { ...instance, Proxy: layered(given, merged) };
}

function upstreamsOf(proxy: Block, { global, own, protocols }: ProxyDefaults, isTransparent: boolean): Block[] {
  const common = block(block(own?.UpstreamConfig).Defaults);
  const overrides = upstreamOverrides(own);
  const listed = blocks(proxy.Upstreams);
  const protocolOf = new Map<unknown, string>(protocols);
  const merged = (upstream: Block): Block => {
    if (!isService(upstream)) return upstream;
    const override = block(overrides.find((each) => appliesTo(each, upstream)));
    const protocol =
      (!upstream.DestinationPeer && protocolOf.get(upstream.DestinationName)) || block(global?.Config).protocol;
    const Config = layered(
      setFields({ protocol }),
      renamed(common, UPSTREAM_KEYS),
      renamed(override, UPSTREAM_KEYS),
      upstream.Config,
    );
    const MeshGateway = layered(...[global, own, common, proxy, override, upstream].map((layer) => layer?.MeshGateway));
    return layered(upstream, setFields({ Config }), { MeshGateway });
  };
  if (!isTransparent) return listed.map(merged);
  // A transparent proxy also reaches services that it does not list. "*" carries the defaults for all of those.
  const unlisted = [...overrides, { Name: "*" } as Block]
    .filter((override) => !listed.some((upstream) => appliesTo(override, upstream)))
    .map(({ Name, Peer }) =>
      merged(setFields({ DestinationName: Name, DestinationPeer: Peer, CentrallyConfigured: true })),
    )
    .filter(({ Config, MeshGateway }) => isSet(Config) || isSet(MeshGateway));
  return [...listed.map(merged), ...unlisted];
}

const appliesTo = ({ Name, Peer }: Block, upstream: Block): boolean =>
  isService(upstream) && Name === upstream.DestinationName && Peer === upstream.DestinationPeer;

// Fills the gaps in a proxy's registration from `proxy-defaults` and `service-defaults`. The most specific value wins.
// https://developer.hashicorp.com/consul/docs/reference/config-entry/service-defaults
import { OperationalError } from "../../../types/error.ts";
import type { NodeService, UserMap } from "../../../types/records.ts";
import { stringifyJson } from "../../../util/json.ts";
import { toUserMap } from "../../../util/user-map.ts";
import { defaultProtocol, layeredConfig } from "./opaque-config.ts";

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

/** The fields of an upstream that only the config entries name. */
const UNLISTED = {
  DestinationType: "",
  DestinationNamespace: "default",
  DestinationPartition: "default",
  Datacenter: "",
  CentrallyConfigured: true,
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

const MIB = 1024 * 1024;
const PROXY_BYTES_MAX = 8 * MIB;
const READ_BYTES_MAX = 128 * MIB;

/** Limits what the defaults add to one read. They repeat in each proxy and upstream, so they can become huge. */
export class MergeBudget {
  readonly #sizes = new Map<unknown, number>();
  #readBytes = 0;
  #proxyBytes = 0;

  nextProxy(): void {
    this.#proxyBytes = 0;
  }

  /** Counts one copy of each value. @throws OperationalError if that exceeds a limit. */
  spend(...values: unknown[]): void {
    for (const value of values) {
      let size = this.#sizes.get(value);
      if (size === undefined) this.#sizes.set(value, (size = stringifyJson(value ?? null, false).length));
      this.#readBytes += size;
      this.#proxyBytes += size;
    }
    if (this.#proxyBytes <= PROXY_BYTES_MAX && this.#readBytes <= READ_BYTES_MAX) return;
    throw new OperationalError(
      "refused",
      `Central defaults would add more than ${PROXY_BYTES_MAX / MIB} MiB to one proxy, or ${READ_BYTES_MAX / MIB} MiB to the reply: make the config entries smaller`,
    );
  }
}

/** Returns a copy of the proxy or gateway with the defaults applied. @throws OperationalError if it is too large. */
export function withProxyDefaults(
  instance: NodeService,
  defaults: ProxyDefaults,
  budget: MergeBudget = new MergeBudget(),
): NodeService {
  budget.nextProxy();
  budget.spend(defaults.global, defaults.own);
  const global = block(defaults.global);
  const own = block(defaults.own);
  const given = instance.Proxy;
  const each = (field: string): unknown[] => [global[field], own[field], given[field]];
  const Mode = each("Mode").findLast(isSet);
  const merged = setFields({
    Mode,
    MutualTLSMode: each("MutualTLSMode").findLast(isSet),
    AccessLogs: each("AccessLogs").findLast(isSet),
    Config: layeredConfig(global.Config, renamed(own, PROXY_KEYS), given.Config),
    MeshGateway: layered(...each("MeshGateway")),
    Expose: layered(...each("Expose")),
    TransparentProxy: layered(...each("TransparentProxy")),
    EnvoyExtensions: each("EnvoyExtensions").flatMap(blocks),
    Upstreams: instance.Kind === "connect-proxy" && upstreamsOf(given, defaults, Mode === "transparent", budget),
  });
  return { ...instance, Proxy: layered(given, merged) };
}

/** The overrides of each entry, by destination. All proxies of a service share them. */
const indexed = new WeakMap<Block, ReadonlyMap<string, Block>>();
const NO_ENTRY: Block = {};

function upstreamsOf(
  proxy: Block,
  { global, own, protocols }: ProxyDefaults,
  isTransparent: boolean,
  budget: MergeBudget,
): Block[] {
  const common = block(block(own?.UpstreamConfig).Defaults);
  const overrides = upstreamOverrides(own);
  // The first override of a destination wins.
  const overrideOf =
    indexed.get(own ?? NO_ENTRY) ?? new Map(overrides.map((each) => [overrideKey(each), each] as const).reverse());
  indexed.set(own ?? NO_ENTRY, overrideOf);
  const listed = blocks(proxy.Upstreams);
  const protocolOf = new Map<unknown, string>(protocols);
  const merged = (upstream: Block): Block => {
    if (!isService(upstream)) return upstream;
    const override = overrideOf.get(upstreamKey(upstream));
    // The global protocol on "*" would override the protocol that each service sets for itself.
    const protocol =
      (!upstream.DestinationPeer && protocolOf.get(upstream.DestinationName)) ||
      (upstream.DestinationName !== "*" && defaultProtocol(global));
    budget.spend(protocol, common, override, global?.MeshGateway, own?.MeshGateway, proxy.MeshGateway);
    const central = layered(
      setFields({ protocol }),
      renamed(common, UPSTREAM_KEYS),
      renamed(block(override), UPSTREAM_KEYS),
    );
    // A peer decides the protocol of its own services.
    if (upstream.DestinationPeer && !upstream.CentrallyConfigured) delete central.protocol;
    const Config = layeredConfig(central, upstream.Config);
    const MeshGateway = layered(...[global, own, common, proxy, override, upstream].map((layer) => layer?.MeshGateway));
    return layered(upstream, setFields({ Config }), { MeshGateway });
  };
  if (!isTransparent) return listed.map(merged);
  const listedKeys = new Set(listed.filter(isService).map(upstreamKey));
  // A transparent proxy also reaches services that it does not list. "*" carries the defaults for all of those.
  const unlisted = [...overrides, { Name: "*" } as Block]
    .filter((override) => !listedKeys.has(overrideKey(override)))
    .map(({ Name, Peer }) => merged(layered(UNLISTED, setFields({ DestinationName: Name, DestinationPeer: Peer }))))
    .filter(({ Config, MeshGateway }) => isSet(Config) || isSet(MeshGateway));
  return [...listed.map(merged), ...unlisted];
}

const overrideKey = ({ Name, Peer }: Block): string => stringifyJson([Name ?? "", Peer ?? ""], false);
const upstreamKey = ({ DestinationName: Name, DestinationPeer: Peer }: Block): string => overrideKey({ Name, Peer });

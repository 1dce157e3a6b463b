// The ways out of a service. Each upstream is a local listener that leads through its discovery chain, or a prepared
// query, to other sidecars. An upstream that cannot be served is left out alone.
import type { DiscoveryChain, ResolverNode } from "../../../../../types/discovery-chain.ts";
import { utf8 } from "../../../../../util/bytes.ts";
import { fnv1a64 } from "../../../../../util/fnv.ts";
import type { Work } from "../../../../../util/interruptible-work.ts";
import { quote } from "../../../../../util/quote.ts";
import { clusterOf, resolversOf, sizeWrittenOut, targetsOf, TOO_LARGE, WRITTEN_OUT_MAX } from "../clusters.ts";
import { assignmentOf, endpointsOf, type EndpointsTarget } from "../endpoints.ts";
import { routesOf } from "../routes.ts";
import type { EnvoyJson, XdsSource } from "../source.ts";
import { shared } from "../steps.ts";
import { http2Options, isHttp2, routeTable } from "./listeners.ts";
import { DIRECTLY, isGatewayMode, type Sidecar, type SidecarUpstream } from "./registration.ts";
import { SidecarWarnings, SidecarSettings } from "./settings.ts";
import { type SidecarIdentity, serversOf, tlsParameters, tlsSocket } from "./tls.ts";

const SNI_BYTES_MAX = 255;
/** An upstream or a cluster takes about as long to build as handling this many rows. */
const PART_ROWS = 16;

/** Adds all upstreams. Returns false if one is still loading, because Envoy would close a listener that is left out. */
export function* addUpstreams(sidecar: Sidecar): Work<boolean> {
  const parameters = tlsParameters(sidecar.meshEntry.TLS, "Outgoing", sidecar.meshReport);
  // A transparent proxy has upstreams without an address.
  const listed = (sidecar.proxy.Upstreams ?? []).filter((each) => each.LocalBindPort || each.LocalBindSocketPath);
  const room = { chars: WRITTEN_OUT_MAX };
  let isLoaded = true;
  for (const upstream of listed) {
    yield PART_ROWS;
    if (!(yield* addUpstream(sidecar, upstream, parameters, room))) isLoaded = false;
  }
  return isLoaded;
}

/**
 * Adds one upstream, or reports why it is left out. Returns false only while its chain is loading.
 * @param room how many characters are left for the chains of all upstreams.
 */
function* addUpstream(
  sidecar: Sidecar,
  upstream: SidecarUpstream,
  parameters: EnvoyJson,
  room: { chars: number },
): Work<boolean> {
  const { mesh, listeners, stream, tracing } = sidecar;
  const { DestinationName: service = "", DestinationType: type } = upstream;
  const datacenter = upstream.Datacenter || mesh.datacenter;
  const isQuery = type === "prepared_query";
  const id = `${isQuery ? "prepared_query:" : ""}${service}${upstream.Datacenter ? `?dc=${datacenter}` : ""}`;
  const report = sidecar.report.at(`Upstreams ${quote(id)}: `);
  const config = new SidecarSettings(upstream.Config, report.at("Config."));
  const refuse = (field: string, why: string): true => {
    report.deny(field, `${why}, so the upstream has no listener`);
    return true;
  };
  const unsupported = unsupportedField(upstream, config);
  if (unsupported !== undefined) return refuse(unsupported, "is not supported");
  if (datacenter !== mesh.datacenter && isGatewayMode(upstream.MeshGateway?.Mode))
    report.warn("MeshGateway.Mode", DIRECTLY);

  const protocol = config.protocol();
  const timeout = config.milliseconds("connect_timeout_ms");
  const overrides = {
    ...(protocol && { OverrideProtocol: protocol }),
    ...(timeout && timeout !== "0s" && { OverrideConnectTimeout: timeout }),
  };
  const reading = isQuery ? null : mesh.chain(service, datacenter, overrides);
  if (reading?.state === "loading") return false;
  if (reading?.state === "failed") return refuse("its discovery chain", `cannot be read (${reading.error.message})`);
  const chain = reading?.value ?? chainOfQuery(service, datacenter, protocol, overrides.OverrideConnectTimeout);
  // This extension works in the caller's sidecar. All other extensions are left to the destination's own sidecar.
  if (chain.EnvoyExtensions?.some(({ Name }) => Name === "builtin/aws-lambda"))
    return refuse('EnvoyExtensions "builtin/aws-lambda"', "is not supported");
  const size = yield* sizeWrittenOut(chain);
  if (size > room.chars) return refuse("its discovery chain,", `with those of earlier upstreams, ${TOO_LARGE}`);
  room.chars -= size;

  const common = { ...limitsOf(config), ...(isHttp2(chain.Protocol) && http2Options(false)) };
  const isBalanced = config.oneOf("balance_outbound_connections", ["exact_balance"]) !== undefined;
  config.finish();
  const clusters = new Map<string, string>();
  for (const [key, node] of resolversOf(chain)) {
    clusters.set(key, clusterFor(sidecar, { id, chain, node, isQuery, common, parameters }));
    yield PART_ROWS + (node.Resolver.Failover?.Targets?.length ?? 0);
  }
  const isTcp = !["http", "http2", "grpc"].includes(chain.Protocol);
  const statPrefix = `upstream.${service}.default.default.${datacenter}`.replaceAll(":", "_");
  // The routes are a resource of their own, so that a change to them closes no connection.
  const proxy = isTcp
    ? listeners.tcpProxy(statPrefix, clusters.get(chain.StartNode)!)
    : listeners.httpProxy(statPrefix, chain.Protocol, {
        rds: { route_config_name: id, config_source: stream },
        ...(tracing && { tracing }),
      });
  const place = {
    host: upstream.LocalBindAddress ?? "127.0.0.1",
    port: upstream.LocalBindPort ?? 0,
    path: upstream.LocalBindSocketPath,
    mode: upstream.LocalBindSocketMode,
  };
  const refusal = listeners.add(id, place, { filters: [proxy] }, { isBalanced });
  if (refusal !== null) return refuse("LocalBindAddress, with its port or socket path,", refusal);
  if (isTcp) return true;
  const { body, problems } = yield* shared(mesh, JSON.stringify([id, ...clusters.values()]), [chain], function* () {
    const built = yield* routesOf(chain, (key) => clusters.get(key)!, "envoy");
    return { body: routeTable(id, built.routes), problems: built.problems };
  });
  report.add(...problems);
  sidecar.resources.set(`route ${id}`, { kind: "route", name: id, body });
  return true;
}

/**
 * Returns a field that is set but not supported. If it were ignored, the traffic would go elsewhere or be less
 * protected than was asked for.
 */
function unsupportedField(upstream: SidecarUpstream, config: SidecarSettings): string | undefined {
  if (upstream.DestinationPeer) return "DestinationPeer";
  for (const field of ["DestinationNamespace", "DestinationPartition"] as const)
    if ((upstream[field] || "default") !== "default") return field;
  const raw = ["envoy_listener_json", "envoy_cluster_json"].find((key) => config.value(key) !== undefined);
  return raw && `Config.${raw}`;
}

/** A prepared query, as a chain with one target. */
function chainOfQuery(query: string, Datacenter: string, Protocol = "tcp", ConnectTimeout = "5s"): DiscoveryChain {
  const Name = `${query}.default.${Datacenter}.query.consul`;
  return {
    ServiceName: query,
    Datacenter,
    Protocol,
    StartNode: "query",
    Nodes: { query: { Type: "resolver", Name, Resolver: { ConnectTimeout, Target: "query" } } },
    Targets: {
      query: { ID: Name, Service: query, Datacenter, MeshGateway: {}, Subset: {}, ConnectTimeout, Name, SNI: Name },
    },
  };
}

interface ClusterPlan {
  /** Of the upstream. */
  readonly id: string;
  readonly chain: DiscoveryChain;
  readonly node: ResolverNode;
  readonly isQuery: boolean;
  readonly common: EnvoyJson;
  readonly parameters: EnvoyJson;
}

/** Adds the cluster of a resolver with its endpoints and its secret, and returns its name. */
function clusterFor(sidecar: Sidecar, { id, chain, node, isQuery, common, parameters }: ClusterPlan): string {
  const { mesh, resources, parts, stream } = sidecar;
  const targets = targetsOf(chain, node);
  const { ID, Name = ID, SNI = "", Service, Datacenter = mesh.datacenter } = targets[0]!;
  const servers = targets.flatMap((target): SidecarIdentity[] =>
    target.Peer ? [] : [[target.Service, target.Datacenter!]],
  );
  // Subsets of one service share a secret, so that a new split needs no new one.
  const peers = isQuery ? `servers.${Name}` : `servers.${hashOf(JSON.stringify(servers))}.${Service.slice(0, 64)}`;
  const sni = /^[!-~]+$/.test(SNI) && SNI.length <= SNI_BYTES_MAX ? SNI : undefined;
  const { cluster, problems } = clusterOf(Name, chain, node, "envoy");
  const body = {
    ...cluster,
    eds_cluster_config: { eds_config: stream },
    ...common,
    // Consul's own proxy and its library for Go check no intention when a session is resumed.
    transport_socket: tlsSocket("Upstream", { peers, stream, parameters }, { sni, max_session_keys: 0 }),
  };
  // Two upstreams may reach one target with different settings.
  const rival = resources.get(`cluster ${Name}`);
  const name =
    rival === undefined || JSON.stringify(rival.body) === JSON.stringify(body) ? Name : `${hashOf(id)}~${Name}`;
  resources.set(`cluster ${name}`, { kind: "cluster", name, body: { ...body, name } });
  sidecar.report.add(...problems);
  if (node.Resolver.Failover?.Policy?.Regions?.length)
    sidecar.report.warn(`Upstreams ${quote(id)}: Failover.Policy.Regions`, "is not supported, and has no effect");
  const own = isQuery
    ? [querySource(name, peers, Service, Datacenter)]
    : [sidecarsSource(name, targets), serversSource(peers, servers)];
  for (const part of own) parts.set(part.key, part);
  sidecar.partsOf.set(name, own);
  return name;
}

const hashOf = (text: string): string => fnv1a64(utf8(text)).toString(16).padStart(16, "0");

/** Only what decides its instances, because a resolver may have thousands of targets. */
const keyOfTarget = ({ ID, Service, Datacenter, Peer, MeshGateway, Subset }: EndpointsTarget): unknown => [
  ID,
  Service,
  Datacenter,
  Peer,
  MeshGateway.Mode,
  Subset,
];

/**
 * The endpoints of a cluster. Envoy opens no listener while a cluster lacks its endpoints, so targets that cannot be
 * read get an empty list as a stand-in.
 */
const sidecarsSource = (name: string, targets: readonly EndpointsTarget[]): XdsSource => ({
  key: JSON.stringify(["sidecars", name, targets.map(keyOfTarget)]),
  *build(mesh) {
    const built = yield* endpointsOf(mesh, name, targets, { connect: true });
    if (built === null || built.resources.length > 0) return built;
    return {
      ...built,
      resources: (yield* assignmentOf(name, [])).resources.map((each) => ({ ...each, isStandIn: true })),
    };
  },
});

const serversSource = (name: string, servers: readonly SidecarIdentity[]): XdsSource => ({
  key: JSON.stringify(["servers", name, servers]),
  *build(mesh) {
    const report = new SidecarWarnings();
    const resources = yield* serversOf(mesh, name, servers, report);
    return resources && { resources, problems: report.problems, parts: [] };
  },
});

/** Only the result of a query says which service it finds, and in which datacenter. */
const querySource = (name: string, peers: string, query: string, datacenter: string): XdsSource => ({
  key: JSON.stringify(["query", name, query, datacenter]),
  *build(mesh) {
    const report = new SidecarWarnings();
    const result = mesh.preparedQuery(query, datacenter);
    if (result.state === "loading") return null;
    if (result.state === "failed") {
      report.deny(`The prepared query ${quote(query)}`, `fails: ${result.error.message}`);
      const nobody = yield* serversOf(mesh, peers, [], report);
      if (nobody === null) return null;
      // An outage of another datacenter must not take away the instances that Envoy has.
      const isStandIn = !["not-found", "permission-denied"].includes(result.error.code);
      const resources = [...nobody, ...(yield* assignmentOf(name, [])).resources].map((each) => ({
        ...each,
        isStandIn,
      }));
      return { resources, problems: report.problems, parts: [] };
    }
    const { Service, Datacenter, Nodes } = result.value;
    const secrets = yield* serversOf(mesh, peers, [[Service, Datacenter]], report);
    if (secrets === null) return null;
    const group = { id: query, instances: Nodes, ...(Datacenter !== mesh.datacenter && { seenFrom: mesh.datacenter }) };
    const { resources, problems } = yield* assignmentOf(name, [group]);
    return { resources: [...secrets, ...resources], problems: [...report.problems, ...problems], parts: [] };
  },
});

/** The circuit breakers and the outlier detection. As in Consul, the latter is on with Envoy's defaults. */
function limitsOf(config: SidecarSettings): EnvoyJson {
  const limits = config.block("limits");
  const threshold = {
    max_connections: limits.count("max_connections"),
    max_pending_requests: limits.count("max_pending_requests"),
    max_requests: limits.count("max_concurrent_requests"),
  };
  const check = config.block("passive_health_check");
  const failures = check.count("max_failures") || undefined;
  const outlier_detection = {
    interval: check.duration("interval"),
    base_ejection_time: check.duration("base_ejection_time"),
    consecutive_5xx: check.count("consecutive_5xx") || failures,
    consecutive_gateway_failure: check.count("consecutive_gateway_failure") || undefined,
    enforcing_consecutive_5xx: check.count("enforcing_consecutive_5xx", 100),
    enforcing_consecutive_gateway_failure: check.count("enforcing_consecutive_gateway_failure", 100),
    max_ejection_percent: check.count("max_ejection_percent", 100),
  };
  limits.finish();
  check.finish();
  return { circuit_breakers: { thresholds: [threshold] }, outlier_detection };
}

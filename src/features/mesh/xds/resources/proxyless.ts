// The resources of gRPC clients without a proxy, and of a person's own Envoy:
// https://github.com/grpc/proposal/blob/master/A27-xds-global-load-balancing.md
// Each name says all that is needed to build its resource. So a client that reconnects may ask in any order.
import type { DiscoveryChain, ResolverNode } from "../../../../types/discovery-chain.ts";
import type { OperationalError } from "../../../../types/error.ts";
import type { Work } from "../../../../util/interruptible-work.ts";
import { quote } from "../../../../util/quote.ts";
import { clusterOf, edsCluster, isHashed, sizeWrittenOut, targetsOf, TOO_LARGE, WRITTEN_OUT_MAX } from "./clusters.ts";
import { type Dialled, dialledService, meaningsOf, targetOf } from "./dialled-name.ts";
import { assignmentOf, type EndpointOptions, endpointsOf, serviceSource, type EndpointsTarget } from "./endpoints.ts";
import { SAME_STREAM } from "./envoy-values.ts";
import { routesOf } from "./routes.ts";
import type { Built, EnvoyJson, RuleProblem, ResourceKind, XdsSource } from "./source.ts";
import { mapped, shared } from "./steps.ts";

const EXTENSIONS = "type.googleapis.com/envoy.extensions.filters";
/**
 * A cluster's name, `proconsul/SERVICE/RESOLVER[/DATACENTER]`: the service that the client dialled, a resolver of its
 * chain, and the datacenter if the client named one. A cluster with an empty resolver has no instances.
 */
const CLUSTER_NAME = /^proconsul\/([^/]*)\/([^/]*)(?:\/([^/]+))?$/;
/** With xDS, gRPC would otherwise refuse the 1,025th concurrent call. */
const NO_LIMIT: EnvoyJson = { circuit_breakers: { thresholds: [{ max_requests: 2 ** 31 - 1 }] } };

/** The listener and the routes of `xds:///target`. */
const listenerSource = (listener: string): XdsSource => ({
  key: JSON.stringify(["grpc", listener]),
  *build(mesh, memory) {
    const dialled = dialledService(mesh, targetOf(listener), memory as Dialled | undefined);
    if (dialled === null) return null;
    const { service, datacenter } = dialled;
    const chain = mesh.chain(service, datacenter || undefined);
    if (chain.state === "loading" || (chain.state === "failed" && !isFinal(chain.error))) return null;
    if (chain.state === "failed") return yield* withRoutes(listener, noRoutes(service, chain.error.message));
    const built = yield* shared(mesh, `grpc ${listener}`, [chain.value], function* () {
      const isTooLarge = (yield* sizeWrittenOut(chain.value)) > WRITTEN_OUT_MAX;
      return yield* withRoutes(
        listener,
        isTooLarge ? noRoutes(service, `its chain ${TOO_LARGE}`) : yield* routesOfChain(chain.value, datacenter),
      );
    });
    return { ...built, memory: dialled };
  },
});

/** Routes, and the clusters that they name. A new route waits until their endpoints are read. */
interface Routes {
  readonly routes: EnvoyJson[];
  readonly problems: RuleProblem[];
  readonly clusters: Iterable<string>;
}

function* withRoutes(listener: string, { routes, problems, clusters }: Routes): Work<Built> {
  const target = targetOf(listener);
  const partsOf = new Map(yield* mapped(clusters, (name) => [name, [sourceOfName("endpoints", name)!]] as const));
  const api_listener = {
    "@type": `${EXTENSIONS}.network.http_connection_manager.v3.HttpConnectionManager`,
    stat_prefix: "grpc",
    rds: { route_config_name: target, config_source: SAME_STREAM },
    http_filters: [{ name: "router", typed_config: { "@type": `${EXTENSIONS}.http.router.v3.Router` } }],
  };
  const virtual_hosts = [{ name: target, domains: ["*"], routes }];
  return {
    resources: [
      { kind: "listener", name: listener, body: { name: listener, api_listener: { api_listener } } },
      { kind: "route", name: target, body: { name: target, virtual_hosts } },
    ],
    problems,
    parts: [...partsOf.values()].flat(),
    partsOf,
  };
}

/** A token must be able to read one of these services for this name. Null if there is no such resource. */
export function servicesOfName(kind: ResourceKind, name: string, domains: readonly string[]): string[] | null {
  if (kind === "secret" || kind === "extension") return null;
  if (kind === "listener" || kind === "route") return meaningsOf(targetOf(name), domains).map(({ service }) => service);
  const service = CLUSTER_NAME.exec(name)?.[1];
  return service !== undefined ? [unescaped(service)] : kind === "endpoints" ? [name] : null;
}

/** The source of a resource that any client but a sidecar asks for by name. Null if there is no such resource. */
export function sourceOfName(kind: ResourceKind, name: string): XdsSource | null {
  if (kind === "secret" || name === "" || name === "*") return null;
  if (kind === "listener" || kind === "route") return listenerSource(name);
  const [, service, resolver, datacenter] = CLUSTER_NAME.exec(name)?.map((part = "") => unescaped(part)) ?? [];
  if (service === undefined || resolver === undefined) return kind === "endpoints" ? serviceSource(name) : null;
  return {
    key: JSON.stringify(["grpc", kind, name]),
    *build(mesh, memory) {
      const reading = mesh.chain(service, datacenter || undefined);
      if (reading.state === "loading" || (reading.state === "failed" && !isFinal(reading.error))) return null;
      const chain = reading.state === "loaded" ? reading.value : null;
      const node = chain?.Nodes[`resolver:${resolver}`];
      const isNamed = chain !== null && node?.Type === "resolver";
      // If the chain no longer names this cluster, the client still uses it until it has the new routes. So it keeps
      // its last settings and targets, and is never removed or emptied while the client asks for it.
      if (kind === "cluster") {
        const last = { cluster: (memory as EnvoyJson | undefined) ?? edsCluster(name), problems: [] };
        const { cluster, problems } = isNamed ? clusterOf(name, chain, node, "grpc") : last;
        const body = { ...cluster, ...NO_LIMIT };
        return { resources: [{ kind, name, body }], problems, parts: [], memory: cluster };
      }
      const plan = isNamed ? planOf(chain, node) : (memory as Plan | undefined);
      if (plan === undefined)
        return resolver === "" ? yield* assignmentOf(name, []) : { resources: [], problems: [], parts: [] };
      const built = yield* endpointsOf(mesh, name, plan.targets, plan.options);
      return built && { ...built, memory: plan };
    },
  };
}

/** How the endpoints of a resolver are found. */
interface Plan {
  readonly targets: readonly EndpointsTarget[];
  readonly options: EndpointOptions;
}

const planOf = (chain: DiscoveryChain, node: ResolverNode): Plan => ({
  targets: targetsOf(chain, node),
  // A hash ring multiplies the weights of a locality and of an instance, so the weight would count twice.
  options: { connect: false, weighsLocalities: !isHashed(node.LoadBalancer) },
});

function* routesOfChain(chain: DiscoveryChain, datacenter: string): Work<Routes> {
  const clusters = new Set<string>();
  const nameOf = (key: string): string => {
    const name = clusterName(chain.ServiceName, chain.Nodes[key]!.Name) + (datacenter && `/${escaped(datacenter)}`);
    clusters.add(name);
    return name;
  };
  const built = yield* routesOf(chain, nameOf, "grpc");
  if (chain.EnvoyExtensions !== undefined) {
    const message = `service ${quote(chain.ServiceName)}: EnvoyExtensions is ignored, because there is no Envoy`;
    built.problems.push({ effect: "warning", message });
  }
  return { ...built, clusters };
}

/** Makes calls fail at once. Without routes, they would wait for their deadlines. */
const noRoutes = (service: string, why: string): Routes => ({
  routes: [{ match: { prefix: "/" }, route: { cluster: clusterName(service, "") } }],
  problems: [{ effect: "denied", message: `service ${quote(service)}: calls fail: ${why}` }],
  clusters: [clusterName(service, "")],
});

/** True if the servers answered, so that waiting would not help. */
const isFinal = ({ code }: OperationalError): boolean =>
  code === "permission-denied" || code === "refused" || code === "invalid-request";

const clusterName = (service: string, resolver: string): string => `proconsul/${escaped(service)}/${escaped(resolver)}`;

const escaped = (text: string): string =>
  text.replace(/[^\w.-]/g, (char) => `%${char.charCodeAt(0).toString(16).padStart(4, "0")}`);

const unescaped = (text: string): string =>
  text.replace(/%([\da-f]{4})/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 16)));

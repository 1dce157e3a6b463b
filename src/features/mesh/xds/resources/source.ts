// The interface between the pure functions that build xDS resources, and the feed that reads the data for them.
//
// A "source" is one such builder, for example of a sidecar's listeners or of one cluster's endpoints. It takes
// "readings" from `Mesh`: values that the feed follows with blocking requests. When one changes, the feed builds the
// source again. See ../DESIGN.md.
import type { InstanceHealth } from "../../../../state/reads/results.ts";
import type { CaRoots, LeafCertificate } from "../../../../types/ca.ts";
import type { DiscoveryChain } from "../../../../types/discovery-chain.ts";
import type { OperationalError } from "../../../../types/error.ts";
import type { Intention } from "../../../../types/intention.ts";
import type { ConfigEntry, NodeService } from "../../../../types/records.ts";
import type { Work } from "../../../../util/interruptible-work.ts";
import type { ChainOverrides } from "../../config-entry/chain-compiler.ts";

/** The type of each kind of resource, in the order in which they are sent. */
export const TYPE_URLS = {
  secret: "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.Secret",
  cluster: "type.googleapis.com/envoy.config.cluster.v3.Cluster",
  endpoints: "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment",
  listener: "type.googleapis.com/envoy.config.listener.v3.Listener",
  route: "type.googleapis.com/envoy.config.route.v3.RouteConfiguration",
  /** A sidecar's intentions. They are asked for by name, depend on no other resource, and must never wait for one. */
  extension: "type.googleapis.com/envoy.config.core.v3.TypedExtensionConfig",
} as const;

/** A key of `TYPE_URLS`. */
export type ResourceKind = keyof typeof TYPE_URLS;

/** A message in the JSON form of Envoy's own configuration, with names such as `connect_timeout`. */
export type EnvoyJson = { readonly [field: string]: unknown };

/** One resource. Its body has no `@type`. */
export interface XdsResource {
  readonly kind: ResourceKind;
  readonly name: string;
  readonly body: EnvoyJson;
  /**
   * Marks endpoints or a secret that lead nowhere, because a read has failed. Envoy would hold up everything else
   * while it waits for them. A client that may have the real ones from an earlier stream does not get them.
   */
  readonly isStandIn?: boolean;
  /**
   * Marks empty endpoints whose failover target cannot be read. They replace what this stream has sent. But a client
   * that has reconnected may have that target's instances, and keeps them.
   */
  readonly isIncomplete?: boolean;
}

/** A rule that is not obeyed as written. `xds status` shows it. */
export interface RuleProblem {
  /** "denied" if traffic is refused because of it. */
  readonly effect: "denied" | "warning";
  /** Names the entry and the field, and says what happens instead. */
  readonly message: string;
}

/** The state of one value that a source reads. A loaded value stays while the servers do not answer. */
export type Reading<T> =
  | { readonly state: "loaded"; readonly value: T }
  | { readonly state: "loading" }
  | { readonly state: "failed"; readonly error: OperationalError };

/** Instances of a service, of any health. */
export interface InstanceQuery {
  readonly service: string;
  readonly datacenter: string;
  readonly filter: string;
  /** True for its sidecars and its native instances, instead of the service itself. */
  readonly connect: boolean;
}

/** What a source may read, with the rights of the client's token. It is built again when a reading changes. */
export interface Mesh {
  readonly datacenter: string;
  /** Whether a connection that no intention matches is allowed. */
  allowsByDefault(): Reading<boolean>;
  chain(service: string, datacenter?: string, overrides?: ChainOverrides): Reading<DiscoveryChain>;
  instances(query: InstanceQuery): Reading<readonly InstanceHealth[]>;
  /** The sidecars and native instances that a prepared query finds. It is polled. */
  preparedQuery(name: string, datacenter: string): Reading<PreparedInstances>;
  /** A registration of this agent with its central defaults, or null. It needs `service:write` on the destination. */
  proxy(id: string): Reading<NodeService | null>;
  /** The intentions that apply to a destination, from the highest precedence down. */
  intentions(destination: string): Reading<readonly Intention[]>;
  entry(kind: string, name: string): Reading<ConfigEntry | null>;
  /** The names of all known datacenters, this one included. Each has its own roots. */
  datacenters(): Reading<readonly string[]>;
  roots(datacenter: string): Reading<CaRoots>;
  leaf(service: string): Reading<LeafCertificate>;
  /** The checks that go through a proxy of this agent, or null. */
  exposure?(proxyId: string): Reading<CheckExposure | null>;
  /** The address from which the agent calls other machines. */
  readonly agentAddress?: string;
  /**
   * Checks a person's JSON of an Envoy message, and returns it with the field names that the encoder needs. It is
   * absent where the descriptors are not loaded, and nothing is sent.
   */
  readonly canonical?: ((typeName: string, json: EnvoyJson) => EnvoyJson) | undefined;
  /** For choosing among the meanings of a gRPC target. */
  readonly names?: {
    /** The agent's DNS domains. */
    readonly domains: readonly string[];
    /** By this agent's view of the token. The servers still decide each read. */
    mayRead(service: string): boolean;
    /** True if it has an instance or a routing entry. Null while that is being read. */
    exists(service: string): boolean | null;
  };
  /** Does work once for all tokens that need it at about the same time. It may depend only on `key` and `inputs`. */
  share?<T>(key: string, inputs: readonly object[], work: () => Work<T>): Work<T>;
}

/** What `Expose.Checks` asks of one sidecar. */
export interface CheckExposure {
  /** Where the agent calls it. */
  readonly host: string;
  readonly paths: readonly { Path: string; LocalPathPort: number; ListenerPort: number; Protocol: string }[];
  /** Each names a check that does not go through it, and says why. */
  readonly direct: readonly string[];
}

/** The result of a prepared query, which may have failed over to another datacenter. */
export interface PreparedInstances {
  readonly Service: string;
  readonly Datacenter: string;
  readonly Nodes: readonly InstanceHealth[];
}

/** Who gets into a service. A grant is all, nothing, or a text that stands for `Permissions`. */
export interface AdmittedSources {
  readonly named: ReadonlyMap<string, boolean | string>;
  readonly others: boolean | string;
}

/** What a source gives. */
export interface Built {
  readonly resources: readonly XdsResource[];
  readonly problems: readonly RuleProblem[];
  /**
   * Further sources that the resources need, such as a cluster's endpoints. Each is built separately, when its own
   * readings change. They give no clusters and no listeners.
   */
  readonly parts: readonly XdsSource[];
  /** For listeners and routes: the parts that each of their clusters needs. They go on while an old route names it. */
  readonly partsOf?: ReadonlyMap<string, readonly XdsSource[]>;
  /** It is handed to the source's next build. */
  readonly memory?: unknown;
  /** Only for a sidecar's intentions. */
  readonly admitted?: AdmittedSources;
}

/** A pure recipe for resources. Streams with one token share the result of all sources with the same key. */
export interface XdsSource {
  readonly key: string;
  /** Intentions depend on it. If it throws, or is null after a failed read, the sidecar loses its inbound listeners. */
  readonly isGuard?: boolean;
  /** Returns null if it cannot be built yet. Its earlier result then stays in use. */
  build(mesh: Mesh, memory?: unknown): Work<Built | null>;
}

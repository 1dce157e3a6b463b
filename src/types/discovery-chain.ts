// A service's routers, splitters and resolvers, compiled into a graph that ends in targets:
// https://developer.hashicorp.com/consul/api-docs/discovery-chain
// Empty fields are left out. A duration is text such as "5s", unless its comment says otherwise.
import type { UserMap } from "./records.ts";

/** The `Chain` of `/v1/discovery-chain/:service`. */
export interface DiscoveryChain {
  ServiceName: string;
  Datacenter: string;
  /** Set if an upstream's own settings changed the chain. */
  CustomizationHash?: string;
  /** True if no entry affects the service. */
  Default?: boolean;
  Protocol: string;
  EnvoyExtensions?: { Name: string; Required: boolean }[];
  StartNode: string;
  Nodes: UserMap<ChainNode>;
  Targets: UserMap<ChainTarget>;
}

/** A router leads to splitters and resolvers, and a splitter only to resolvers. */
export type ChainNode = RouterNode | SplitterNode | ResolverNode;

/** The first route that matches wins. The last one matches everything. */
export interface RouterNode {
  Type: "router";
  Name: string;
  Routes: { Definition: ServiceRoute; NextNode: string }[];
}

/** Weights are percentages with two decimals. Those of nested splitters may not add up to exactly 100. */
export interface SplitterNode {
  Type: "splitter";
  Name: string;
  Splits: { Definition: HeaderEdits; Weight: number; NextNode: string }[];
  LoadBalancer?: ChainLoadBalancer;
}

/** Names one target, and those that take over in turn when it has no healthy instance. */
export interface ResolverNode {
  Type: "resolver";
  Name: string;
  Resolver: {
    ConnectTimeout: string;
    /** In nanoseconds. */
    RequestTimeout?: number;
    Default?: boolean;
    Target: string;
    Failover?: { Targets: string[]; Policy?: { Mode?: string; Regions?: string[] } };
  };
  LoadBalancer?: ChainLoadBalancer;
}

/** A set of instances. It has either a datacenter or a peer. */
export interface ChainTarget {
  ID: string;
  Service: string;
  ServiceSubset?: string;
  Datacenter?: string;
  Peer?: string;
  MeshGateway: { Mode?: string };
  Subset: { Filter?: string; OnlyPassing?: boolean };
  ConnectTimeout: string;
  /** True if the service is outside the mesh, and has an `ExternalSNI`. */
  External?: boolean;
  SNI?: string;
  Name?: string;
  PrioritizeByLocality?: { Mode?: string };
}

/** One route of a `service-router` entry. */
export interface ServiceRoute {
  Match?: { HTTP?: RouteMatch };
  Destination?: RouteDestination;
}

/** A request must meet every condition. */
export interface RouteMatch {
  PathExact?: string;
  PathPrefix?: string;
  PathRegex?: string;
  CaseInsensitive?: boolean;
  Header?: HeaderMatch[];
  QueryParam?: { Name: string; Present?: boolean; Exact?: string; Regex?: string }[];
  Methods?: string[];
}

/** One condition on a header. */
export interface HeaderMatch {
  Name: string;
  Present?: boolean;
  Exact?: string;
  Prefix?: string;
  Suffix?: string;
  Regex?: string;
  Invert?: boolean;
}

/** What a route does to a request. The route's `NextNode` says where it goes. */
export interface RouteDestination extends HeaderEdits {
  PrefixRewrite?: string;
  RequestTimeout?: string;
  IdleTimeout?: string;
  NumRetries?: number;
  RetryOnConnectFailure?: boolean;
  RetryOnStatusCodes?: number[];
  RetryOn?: string[];
}

/** The changes that a route or a split makes to headers. */
export interface HeaderEdits {
  RequestHeaders?: HeaderChanges;
  ResponseHeaders?: HeaderChanges;
}

/** `Add` appends a value, and `Set` replaces all. */
export interface HeaderChanges {
  Add?: UserMap;
  Set?: UserMap;
  Remove?: string[];
}

/** How an instance of a target is chosen. */
export interface ChainLoadBalancer {
  Policy?: string;
  RingHashConfig?: { MinimumRingSize?: number; MaximumRingSize?: number };
  LeastRequestConfig?: { ChoiceCount?: number };
  HashPolicies?: {
    Field?: string;
    FieldValue?: string;
    /** `TTL` is in nanoseconds. */
    CookieConfig?: { Session?: boolean; TTL?: number; Path?: string };
    SourceIP?: boolean;
    Terminal?: boolean;
  }[];
}

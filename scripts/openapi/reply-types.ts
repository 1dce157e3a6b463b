// Replies for which the client has no type, or whose JSON differs from the client's type.
import type * as api from "../../src/client/types.ts";
import type { GatewayLink } from "../../src/features/mesh/endpoints/gateway-links.ts";
import type { ServiceSummary } from "../../src/features/page/endpoints/service-summary.ts";
import type { ServiceTopology, TopologyService } from "../../src/features/page/endpoints/topology.ts";
import type { Indexed, UserMap } from "../../src/types/records.ts";

/** `T` with fields that may be null. */
export type Nullable<T, K extends keyof T> = Omit<T, K> & { [Field in K]: T[Field] | null };

/** The headers of a read, which some bodies repeat. */
export interface ReadFields {
  Index: number;
  LastContact: number;
  KnownLeader: boolean;
  ConsistencyLevel: string;
  NotModified: boolean;
  Backend: number;
  ResultsFilteredByACLs: boolean;
}

/** A key with its value, which is null if it is empty. */
export interface KeyEntry extends Nullable<api.KeyValue, "Value"> {}

/** A user event. */
export interface FiredEvent extends Nullable<api.UserEvent, "Payload"> {}

type Check = Nullable<api.HealthCheck, "ServiceTags">;

/** The outcome of a transaction. If there are errors, nothing has changed. */
export interface TxnReply extends Partial<ReadFields> {
  Results: { KV?: KeyEntry; Node?: api.Node; Service?: api.AgentService; Check?: Check }[] | null;
  Errors: api.TxnError[] | null;
}

/** The health of one of the agent's services. */
export interface LocalHealth extends Nullable<Omit<api.AgentServiceHealth, "Checks">, "Service"> {
  Checks: Omit<Check, "Interval" | "Timeout">[] | null;
}

/** The agent's machine. */
export interface HostInfo {
  Memory: UserMap<unknown>;
  CPU: UserMap<unknown>[];
  Host: UserMap<unknown>;
  Disk: UserMap<unknown> | null;
  /** Nanoseconds since the epoch. */
  CollectionTime: number;
  Errors: null;
  Load: number[];
}

/** A service behind a gateway. */
export interface GatewayService extends Readonly<GatewayLink["tls"]> {
  Gateway: { Name: string };
  Service: { Name: string };
  GatewayKind: GatewayLink["kind"];
  Port?: number;
  Protocol?: string;
  Hosts?: string[];
  FromWildcard?: true;
}

type ServerFields =
  | "ID"
  | "Name"
  | "Address"
  | "Version"
  | `Last${"Contact" | "Term" | "Index"}`
  | "Healthy"
  | "Reason"
  | "StableSince";

/** The health of the servers. */
export interface AutopilotHealth extends Pick<api.AutopilotState, "Healthy" | "FailureTolerance"> {
  Servers: (Pick<api.AutopilotServer, ServerFields> & { SerfStatus: string; Leader: boolean; Voter: boolean })[];
}

/** Counts by datacenter. */
export interface UsageReport extends ReadFields {
  Usage: UserMap<{
    Nodes: number;
    Services: number;
    ServiceInstances: number;
    ConnectServiceInstances: UserMap<number>;
    BillableServiceInstances: number;
  }>;
}

/** The routers, splitters and resolvers of a service, as a graph that begins at StartNode. */
export interface DiscoveryChain {
  ServiceName: string;
  Namespace: string;
  Partition: string;
  Datacenter: string;
  CustomizationHash?: string;
  Default?: true;
  Protocol: string;
  ServiceMeta?: UserMap;
  StartNode: string;
  Nodes: UserMap<{ Type: "router" | "splitter" | "resolver"; Name: string; [field: string]: unknown }>;
  Targets: UserMap<{ ID: string; Service: string; [field: string]: unknown }>;
  AutoVirtualIPs?: string[];
  ManualVirtualIPs?: string[];
}

/** What the web UI needs to know about its agent. */
export interface PageSettings {
  Datacenter: string;
  /** The agent's own node. With ACLs it needs `?rights`, and the right to read the node. */
  Node?: string;
  Domain: string;
  ACLs: boolean;
  /** Why the page may not write, or "" if it may. */
  ReadOnly: string;
  DashboardURL: string;
  Sleeps: boolean;
  /** `init` set this agent up. */
  Managed: boolean;
  TokenWrites?: boolean;
}

/** A node with its services and checks. */
export interface NodeDetails extends Omit<api.Node, "Datacenter" | keyof Indexed> {
  Services: api.AgentService[];
  Checks: api.HealthCheck[];
}

/** A service in one of the web UI's lists. */
export type Summary<T extends ServiceSummary> = Omit<Nullable<T, "Tags" | "Nodes" | "ExternalSources">, "Kind"> & {
  Kind?: string;
};

/** An upstream or a downstream of a service. */
interface Neighbour extends Omit<Summary<TopologyService>, "Intention"> {
  Intention: Omit<TopologyService["Intention"], "isDefault">;
}

/** The services that a service talks to. */
export interface Topology extends Omit<ServiceTopology, "Upstreams" | "Downstreams"> {
  Upstreams: Neighbour[];
  Downstreams: Neighbour[];
}

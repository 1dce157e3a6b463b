// The status of xDS clients: Envoy sidecars, gRPC programs and other Envoys. Consul has no such routes.

/** Whether a client uses what the agent has for it. "pending" if that is not built, sent or answered yet. */
export type XdsState = "accepted" | "pending" | "rejected";

/** The kinds of resources. An "extension" holds a sidecar's intentions. */
export type XdsResourceKind = "secret" | "cluster" | "endpoints" | "listener" | "route" | "extension";

/** What identifies a client. It reports its name and its user agent itself. */
export interface XdsClientSummary {
  /** Counts the streams of an agent since its start. */
  ID: string;
  /** The node ID of its bootstrap. For a sidecar, that is the ID of the proxy. */
  Name: string;
  Kind: "sidecar" | "grpc" | "envoy";
  /** The service of a sidecar whose proxy is registered, or else "". */
  Service: string;
  Address: string;
  UserAgent: string;
  /** When it connected, in RFC 3339. */
  Since: string;
}

/** A rule that is not obeyed as written, or a read that fails. */
export interface XdsProblem {
  /** "denied" if traffic is refused because of it. */
  Effect: "denied" | "warning";
  Message: string;
}

/** One kind of resource on one stream. */
export interface XdsSubscription {
  Kind: XdsResourceKind;
  /** How many resources the client has been sent. */
  Count: number;
  /** The last version that was sent, or "". */
  Version: string;
  State: XdsState;
  /** The client's reason for a rejection, or "". */
  Error: string;
}

/** A row of `/v1/agent/xds/clients`. */
export interface XdsClient extends XdsClientSummary {
  /** The worst state of its resources. */
  State: XdsState;
  Resources: XdsSubscription[];
  /** The services whose discovery chains it follows, and whether it has accepted their current routes. */
  Chains: { Service: string; State: XdsState }[];
  /** The services whose instances it follows. */
  InstancesOf?: string[];
  Problems: XdsProblem[];
}

/** The reply of `/v1/agent/xds/client/:id`. */
export interface XdsClientDetail extends XdsClient {
  /** What it was last sent, in the JSON form of Envoy's configuration. Secrets have only their names. */
  Sent: { Kind: XdsResourceKind; Name: string; State: XdsState; Body: Record<string, unknown> }[];
}

/** A client that follows a service's discovery chain, or is its sidecar. */
export interface XdsServiceClient extends XdsClientSummary {
  /** False for a sidecar of the service that does not call the service. */
  FollowsChain: boolean;
  /** Whether it has accepted the service's current routes. Without `FollowsChain`, the worst state of its resources. */
  State: XdsState;
  /** The client's reasons for rejections. This and `Problems` are empty for a token that may not read them. */
  Errors: string[];
  Problems: XdsProblem[];
}

/** One agent in `XdsServiceStatus`. */
export interface XdsAgentStatus {
  Node: string;
  /** Only "answered" means that `Clients` is known. No agent sends "too-old". */
  Status: "answered" | "no-answer" | "too-old";
  /** Why there is no answer, or "". */
  Error: string;
  /** Rejections come first. */
  Clients: XdsServiceClient[];
  /** How many more clients it has than are listed. */
  Omitted: number;
}

/** The reply of `/v1/xds/service/:service`. */
export interface XdsServiceStatus {
  Service: string;
  /** The agents that have such clients, or that did not say. */
  Agents: XdsAgentStatus[];
  /** How many agents were asked. */
  Asked: number;
  /** How many agents were not asked, because the datacenter has too many. */
  NotAsked: number;
}

/** The reply of `/v1/xds/unobeyed`. */
export interface XdsUnobeyedLists {
  Entries: XdsUnobeyed[];
  Proxies: XdsUnobeyed[];
}

/** A config entry, or a proxy of the agent, that sidecars do not obey as written. */
export interface XdsUnobeyed {
  /** The entry's kind, or "proxy". */
  Kind: string;
  /** The entry's name, or the proxy's ID. This and the messages are empty for a token that may not read it. */
  Name: string;
  /** Those that deny traffic come first. */
  Problems: XdsProblem[];
}

/** The reply of `/v1/agent/xds/raw-json/:proxy`. */
export interface XdsRawJson {
  /** The keys of the proxy's `Config` that hold Envoy's JSON and are obeyed, in lower case. */
  Config: Record<string, unknown>;
  /** Such keys of its registration that are not obeyed, because its token lacks `mesh:write`. */
  Ignored: string[];
}

// The sections of docs/reference/client.md. A name is placed by the file that declares it, so a new export needs no entry.

/** One section of the page. */
export interface Task {
  title: string;
  /** Says which call does the job. */
  summary: string;
  /** Matches the source paths whose declarations belong here. */
  files?: RegExp;
  /** The names that open the section, in order. They belong here whichever file declares them. */
  first: readonly string[];
}

/** The sections, in order. If several patterns match a path, the first wins. */
export const TASKS: readonly Task[] = [
  {
    title: "Create a client",
    summary: "Call `createClient` once, and share the `Client`. Most tasks below start from one of its members.",
    files: /src\/client\/(app-client|clock|transport)\.ts$/,
    first: ["createClient", "Client", "ClientOptions"],
  },
  {
    title: "Service discovery",
    summary: "`consul.discover(name)` finds the healthy instances of a service, and balances requests over them.",
    files: /src\/client\/(discovery\/|api\/(catalog|health|prepared-query)\.ts$)/,
    first: ["Discovery", "DiscoverOptions", "ServiceRequest", "Instance", "HealthArea", "CatalogArea", "QueryArea"],
  },
  {
    title: "Registration and health checks",
    summary:
      "`consul.register` registers this process, and `consul.registerUrl` registers a URL for the servers to check.",
    files: /src\/client\/(registration\/|api\/agent\.ts$)/,
    first: ["Registration", "RegisterOptions", "RegisteredService", "UrlServiceOptions", "AgentArea"],
  },
  {
    title: "Key-value store",
    summary: "`consul.kv` reads, writes, counts and follows keys. `consul.txn` runs a transaction.",
    files: /src\/client\/(kv\/|api\/txn\.ts$)/,
    first: ["KvArea", "KvRequests", "KvEntry", "KvReplica", "json", "text", "bytes", "Codec", "Txn"],
  },
  {
    title: "Locks and leader election",
    summary: "`consul.lock` takes a distributed lock with a fencing token, and `consul.lead` runs a leader election.",
    files: /src\/client\/(locks\/|api\/session\.ts$)/,
    first: [
      "Lock",
      "LockOptions",
      "PatientLockOptions",
      "Leadership",
      "LeadOptions",
      "acquireLock",
      "acquireSemaphore",
    ],
  },
  {
    title: "Replicas and watches",
    summary: "`discover`, `kv.follow` and `kv.followTree` return a `Replica`: a local copy that a watch keeps current.",
    files: /src\/client\/(replica|watch)\//,
    first: ["Replica", "ReplicaOptions", "Lookup", "LookupOptions", "watch"],
  },
  {
    title: "History and undo",
    summary: "The admin client's `history` reads and undoes earlier changes, and its `changes` streams new ones.",
    files: /src\/(client\/api\/(history|changes)|types\/journal)\.ts$/,
    first: ["HistoryArea", "ChangesArea"],
  },
  {
    title: "Errors",
    summary: "A failed request throws `ClientError`. The other classes name more specific failures.",
    first: ["ClientError", "TimeoutError", "NoInstanceError", "LockConflict", "RoutingError"],
  },
  {
    title: "Operator APIs",
    summary: "The admin client adds ACLs, config entries, intentions, the CA, snapshots and the operator routes.",
    files: /src\/client\/(api\/|(client|admin-areas|definitions)\.ts$)/,
    first: ["AdminAreas", "AclArea", "ConfigArea", "IntentionArea", "OperatorArea"],
  },
  {
    title: "Traffic routing",
    summary: "With the routing client, `discover` also obeys a service's routes, splits and failover.",
    files: /src\/client\/routing\//,
    first: ["RoutingClient", "RoutedDiscovery"],
  },
  {
    title: "Adapters",
    summary: "Middleware and a proxy for Hono, a driver for unstorage, Nitro and Nuxt, and storage for Better Auth.",
    files: /runtimes\/(hono|adapters)\//,
    first: ["consul", "proxy", "ProxyOptions", "unstorageDriver", "DriverOptions", "secondaryStorage"],
  },
  {
    title: "Testing",
    summary: "`startTestAgent` starts a real agent in memory for an application's tests.",
    files: /runtimes\/testing\//,
    first: ["startTestAgent", "TestAgent", "TestAgentOptions"],
  },
];

/** The last section. It takes whatever no single task claims, so that no export is left out. */
export const SHARED: Task = {
  title: "Shared types",
  summary: "Records and helper types that belong to no single task.",
  first: [],
};

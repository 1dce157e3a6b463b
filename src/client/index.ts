// The `./client` entry point. The operator APIs are in `./client/admin`.
export type { AgentArea } from "./agent.ts";
export type { CatalogArea } from "./catalog.ts";
export type { Client, ClientOptions } from "./app-client.ts";
export { createClient } from "./app-client.ts";
export type { Clock, Sleep } from "./clock.ts";
export { TimeoutError } from "./clock.ts";
export type { Codec } from "./kv-codec.ts";
export { bytes, json, text } from "./kv-codec.ts";
export type * from "./definitions.ts";
export type { Discovery, DiscoverOptions, ServiceRequest } from "./discovery.ts";
export { NoInstanceError } from "./discovery.ts";
export type { HealthArea } from "./health.ts";
export type { Instance } from "./instance.ts";
export type { FollowOptions, KvArea, KvReplica } from "./kv.ts";
export type { DeleteOptions, KvRequests, PutOptions } from "./kv-requests.ts";
export type { KvEntry, KvValue } from "./kv-entry.ts";
export type { StandardSchema } from "./kv-schema.ts";
export type { Count, IncrementOptions, TtlOptions } from "./kv-verbs.ts";
export type { Leadership, LeadOptions } from "./lead.ts";
export type { Lock, LockOptions, PatientLockOptions } from "./lock.ts";
export { acquireLock, LockConflict, lockFlags } from "./lock.ts";
export type { QueryArea } from "./prepared-query.ts";
export type { RegisteredService, RegisterOptions, Registration } from "./registration.ts";
export type { Lookup, LookupOptions, Replica, ReplicaOptions } from "./replica.ts";
export type { SessionArea } from "./session.ts";
export type { StatusArea } from "./status.ts";
export type { ClientStorage } from "./replica-storage.ts";
export type {
  Body,
  ClientFetch,
  ClientRequest,
  Read,
  ReadMeta,
  ReadOptions,
  RequestOptions,
  TokenSource,
  Transport,
} from "./transport.ts";
export { ClientError } from "./transport.ts";
export type { Txn } from "./txn.ts";
export type * from "./types.ts";
export type { UrlServiceOptions } from "./url-service.ts";
export type { Watched, WatchOptions, WatchSource, WatchTarget } from "./blocking-watch.ts";
export { longPolls, watch } from "./blocking-watch.ts";

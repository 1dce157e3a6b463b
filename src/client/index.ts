// The `./client` entry point. The operator APIs are in `./client/admin`.
export type { AgentArea } from "./api/agent.ts";
export type { CatalogArea } from "./api/catalog.ts";
export type { Client, ClientOptions } from "./app-client.ts";
export { createClient } from "./app-client.ts";
export type { Clock, Sleep } from "./clock.ts";
export { TimeoutError } from "./clock.ts";
export type { Codec } from "./kv/codec.ts";
export { bytes, json, text } from "./kv/codec.ts";
export type * from "./definitions.ts";
export type { Discovery, DiscoverOptions } from "./discovery/discovery.ts";
export type { ServiceRequest } from "./discovery/standard-fetch.ts";
export { NoInstanceError } from "./discovery/no-instance.ts";
export type { HealthArea } from "./api/health.ts";
export type { Instance } from "./discovery/instance.ts";
export type { FollowOptions, KvArea, KvReplica } from "./kv/kv.ts";
export type { DeleteOptions, KvRequests, PutOptions } from "./kv/requests.ts";
export type { KvEntry, KvValue } from "./kv/entry.ts";
export type { StandardSchema } from "./kv/schema.ts";
export type { Count, IncrementOptions, TtlOptions } from "./kv/verbs.ts";
export type { Leadership, LeadOptions } from "./locks/lead.ts";
export type { Lock, LockOptions, PatientLockOptions } from "./locks/lock.ts";
export { acquireLock, LockConflict, lockFlags } from "./locks/lock.ts";
export type { QueryArea } from "./api/prepared-query.ts";
export type { HitOptions, RateLimit, RateLimiter, RateLimiterOptions } from "./rate-limiter.ts";
export { createRateLimiter } from "./rate-limiter.ts";
export type { RegisteredService, RegisterOptions, Registration } from "./registration/registration.ts";
export type { Lookup, LookupOptions, Replica, ReplicaOptions } from "./replica/replica.ts";
export type { SessionArea } from "./api/session.ts";
export type { StatusArea } from "./api/status.ts";
export type { ClientStorage } from "./replica/storage.ts";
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
export type { Txn } from "./api/txn.ts";
export type * from "./types.ts";
export type { UrlServiceOptions } from "./discovery/url-service.ts";
export type { Watched, WatchOptions, WatchSource, WatchTarget } from "./watch/blocking-watch.ts";
export { longPolls, watch } from "./watch/blocking-watch.ts";

// The `./client/admin` entry point: the client of `./client`, plus the operator APIs and semaphores.
export type { AclArea, AclRecords } from "./acl.ts";
export type * from "./acl-types.ts";
export type { AgentAdminArea } from "./agent-admin.ts";
export type { CaArea } from "./ca.ts";
export type { CaConfiguration, CaRoot, CaRoots, LeafCertificate } from "../types/ca.ts";
export type { ChangesArea, JournalOptions, WatchMessage } from "./changes.ts";
export type * from "../types/journal.ts";
export type { Client } from "./client.ts";
export { createClient } from "./client.ts";
export type { CasOptions, ConfigArea } from "./config.ts";
export type { CoordinateArea } from "./coordinate.ts";
export type { EventArea, EventFilters } from "./event.ts";
export type { KeyringOptions, OperatorArea } from "./operator.ts";
export type { QueryAdminArea, QueryDefinition } from "./query-admin.ts";
export type { PreparedQuery } from "../types/records.ts";
export { acquireSemaphore, semaphoreFlags } from "./semaphore.ts";
export type { SnapshotArea } from "./snapshot.ts";

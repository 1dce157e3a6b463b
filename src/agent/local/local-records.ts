// The records of the agent's own services and checks, and their changes.
import type { CheckSpec } from "../../check/spec.ts";
import type { HealthCheck, NodeService } from "../../types/records.ts";
import type { DefinitionSource } from "./registration.ts";

/** A service of this agent. */
export interface LocalService {
  readonly service: NodeService;
  /** The ACL token it is registered with; "" means the agent's. */
  token: string;
  readonly source: DefinitionSource;
  /** Registered as another service's sidecar, and removed with that service. */
  readonly isSidecar: boolean;
  /** False while the catalog may differ. */
  inSync: boolean;
  /** Increases with each change, so that a sync can detect that the record it sent is outdated. */
  version: number;
}

/** A check of this agent. */
export interface LocalCheck {
  readonly check: HealthCheck;
  /** The effective spec: `declared`, clamped to the agent's limits. Null for a maintenance check. */
  readonly spec: CheckSpec | null;
  /** The spec as it was registered. */
  readonly declared: CheckSpec | null;
  token: string;
  readonly source: DefinitionSource;
  inSync: boolean;
  /** True while an output change waits for `check_update_interval` before it is synced. */
  deferred: boolean;
  version: number;
  /** Set once the check has had a real result, so that its status is not just the one that it started with. */
  hasResult?: boolean | undefined;
  /** ACLs have refused its last update, so the catalog may lack it. */
  isDenied?: boolean;
  /** A server has put this maintenance check into the catalog, so a refused sync need not withdraw its service. */
  isWrittenByServer?: true;
  /** The token of its last heartbeat, and whether that is stored with the check. */
  heartbeat?: { readonly token: string; isKept: boolean } | undefined;
}

/**
 * A change, emitted after it is applied. `persist` is true if it came from the API and must survive a restart. `record`
 * is the live record, not a copy.
 */
export type LocalChange =
  | { type: "service-set"; id: string; record: LocalService; persist: boolean }
  | { type: "service-removed"; id: string; persist: boolean }
  | { type: "check-set"; id: string; record: LocalCheck; persist: boolean; movedFrom?: string | undefined }
  | { type: "check-removed"; id: string; serviceId: string; persist: boolean }
  /** A new check result. `statusChanged` is false if only the output changed. */
  | { type: "check-status"; id: string; record: LocalCheck; statusChanged: boolean; sync: "now" | "deferred" };

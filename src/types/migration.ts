// The records of a migration from Consul. The protocol is in features/migration/DESIGN.md.

/**
 * The phases, in order. In `copy` the store holds a copy of Consul's data and refuses writes. In `front` requests are
 * passed to Consul. From `lead` on, the store answers them. `returning` leads back to `front`. Writes are held during
 * `switching` and `returning`.
 */
export type MigrationPhase = "none" | "copy" | "front" | "switching" | "lead" | "returning" | "done";

/** The steps that an operator can take. */
export const MIGRATION_STEPS = ["copy", "front", "switch", "back", "finish"] as const;
/** One of `MIGRATION_STEPS`. */
export type MigrationStep = (typeof MIGRATION_STEPS)[number];

/** The safety checks of the steps. An operator can override each by its name. */
export const MIGRATION_CHECKS = [
  "own-data",
  "lost-keys",
  "index",
  "node-names",
  "settings",
  "machines",
  "records",
  "datacenters",
  "stray-writes",
  "earlier-restore",
  "last-copy",
] as const;
/** One of `MIGRATION_CHECKS`. */
export type MigrationCheck = (typeof MIGRATION_CHECKS)[number];

/** The replicated state of a migration. Times are epoch milliseconds. */
export interface Migration {
  Phase: MigrationPhase;
  /** Rises with every change of phase. */
  Epoch: number;
  SinceMs: number;
  /** When the last complete copy was made, or 0. */
  CopiedAtMs: number;
  /** The store has all that Consul wrote up to this index. */
  ConsulIndex: number;
  /** The index of the last snapshot that was sent to Consul, or 0. */
  ReturnIndex: number;
  /** The ID of a server that may still be sending that snapshot, or "". */
  Restorer: string;
  /** The keys that were locked when Consul was left behind. Consul changes them when their sessions expire there. */
  Locks: string[];
}

/** A machine that still runs a Consul agent. */
export interface UnmovedMachine {
  Node: string;
  /** How many locks its sessions hold. */
  Locks: number;
}

/** The reply of `GET /v1/operator/migration`. */
export interface MigrationStatus extends Pick<Migration, "Phase" | "Epoch" | "ConsulIndex"> {
  /** Null until a copy is complete. */
  CopyAgeMs: number | null;
  /** Why the leader's background work fails. */
  Errors: string[];
  /** The number of live Proconsul client agents. */
  Moved: number;
  Unmoved: UnmovedMachine[];
  /** What was written directly to Consul after the switch. */
  StrayWrites: string[];
  /** The records that only Consul can hold. */
  LeftOut: string[];
  /** The snapshot that is on its way between the leader and Consul. Absent if there is none. */
  Transfer?: MigrationTransfer;
}

/** The progress of a snapshot. */
export interface MigrationTransfer {
  /** How much has arrived from Consul, or has been handed to the network for it. */
  Bytes: number;
  /** The size of a snapshot for Consul. Absent for one from Consul. */
  TotalBytes?: number;
}

/** The reply to a step. */
export interface MigrationOutcome extends MigrationStatus {
  /** Why the step is refused unless it is forced. */
  Obstacles: string[];
  /** For each obstacle, the name of the check that found it. */
  Checks?: string[];
  Keys: number;
  Locks: number;
  /** For how long writes were held. */
  HeldMs: number;
}

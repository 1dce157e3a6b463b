// What a restore does to tokens and the other records that give access. Consul always replaces them.
import type { LeftOut } from "./left-out.ts";

/**
 * - `keep`: the datacenter's records stay, and the snapshot's are left out.
 * - `merge`: the datacenter's stay, and those that only the snapshot has are added.
 * - `replace`: the snapshot's take their place. The restoring token and the machines' tokens stay.
 */
export type AccessMode = "keep" | "merge" | "replace";

/** Every mode. */
export const ACCESS_MODES: readonly AccessMode[] = ["keep", "merge", "replace"];

/** The effect of a restore on access. The numbers count tokens, without the anonymous one. */
export interface AccessReport {
  /** `undo` is like `keep`, but takes away what the undone restore had added. */
  Mode: AccessMode | "undo";
  /** Only the snapshot has them, and they become valid. */
  Added: number;
  /** Only the snapshot has them, and they stay invalid. */
  LeftOut: number;
  /** Only the datacenter has them, and they end. */
  Removed: number;
  /** Only the datacenter has them, and they stay valid. */
  Stayed: number;
  /** Whose rights the anonymous token has afterwards. Empty if both sides link it to the same. */
  Anonymous: "" | "snapshot" | "datacenter";
  /** The first 20 policies, roles and auth methods whose names both sides use, and what becomes of each. */
  Clashes: string[];
  /** What the snapshot's cluster was linked to, and this one is not. Absent if there is nothing. At most 64. */
  LinksLeftOff?: OutsideLink[];
}

/** Something outside a cluster that its servers act on. A field that does not apply is "". */
export interface OutsideLink {
  Kind: "worker" | "datacenter" | "backup" | "agents";
  Name: string;
  Address: string;
}

/** What a restore may be told. */
export interface RestoreOptions {
  readonly mode?: AccessMode | undefined;
  /** The index of the restore that this one undoes. */
  readonly undoes?: number | undefined;
  /** Only says what would happen to access. */
  readonly isDryRun?: boolean;
  /** Restores even if the leader seems to lack the memory. */
  readonly isForced?: boolean;
}

/** The outcome of a restore. */
export interface Restored {
  LeftOut: LeftOut[];
  Access: AccessReport | null;
}

// Calls from servers to a witness, other than Raft messages.
import type { SnapshotChunk } from "../snapshots/snapshot-transfer.ts";

/** The path of these calls. */
export const WITNESS_PATH = "/raft/1/witness";

/** A request to a witness. */
export type WitnessOrder =
  /** Become this cluster's witness. Returns the witness's id. */
  | { readonly type: "enlist"; readonly cluster: string }
  /** Returns the snapshot that the caller needs. */
  | { readonly type: "wanted" }
  /** Reads a part of that snapshot. */
  | { readonly type: "read"; readonly name: string; readonly offset: number };

/** The replies, in the same order as the requests above. */
export type WitnessAnswer =
  /** With the highest format version that it supports. */
  | { readonly id: string; readonly level: number }
  /** A name, or null when the caller needs none. */
  | { readonly snapshot: string | null }
  | { readonly part: SnapshotChunk };

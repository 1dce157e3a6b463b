// What servers ask of a witness besides Raft's messages.
import type { Part } from "../snapshots/snapshot-transfer.ts";

/** The path of these calls. */
export const WITNESS_PATH = "/raft/1/witness";

/** One of them. */
export type WitnessOrder =
  /** Be the witness of this cluster; the answer says by which id. */
  | { readonly type: "enlist"; readonly cluster: string }
  /** Which snapshot is the caller to read? */
  | { readonly type: "wanted" }
  /** A part of that snapshot. */
  | { readonly type: "read"; readonly name: string; readonly offset: number };

/** What comes back, in the order of the above. */
export type WitnessAnswer =
  | { readonly id: string }
  /** A name, or null when the caller needs none. */
  | { readonly snapshot: string | null }
  | { readonly part: Part };

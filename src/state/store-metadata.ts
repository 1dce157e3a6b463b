// What of a store is in none of its tables: where it stands, and what outlasts a restore.
import type { Federation } from "../types/records.ts";
import type { SenderRecord } from "./applied-writes.ts";

/** Where a store stands, beside its tables. */
export interface StateMark {
  index: number;
  floor: number;
  hash: string;
  /** The writes that agents sent on of late; absent in a mark of before there were any. */
  writes?: readonly SenderRecord[];
  /** At which the group works; absent: 1. */
  level?: number;
}

/** What stays when a backup takes the place of a store: who the primary is, which writes were done of late, and the level of the group. */
export interface Lasting {
  federation: Federation | null;
  writes: readonly SenderRecord[];
  level: number;
}

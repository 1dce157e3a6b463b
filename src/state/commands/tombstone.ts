// The command that removes old tombstones.
import { integer, optional } from "../../util/shape-check.ts";
import type { CommandDescriptor } from "./descriptor.ts";

interface TombstoneReap {
  type: "tombstone.reap";
  index: number;
  /** The maximum number of KV tombstones to remove, oldest first. */
  limit?: number;
}

/** Removes the tombstones up to `index`, which the leader found old enough. The result is their number. */
export const tombstoneReapCommand: CommandDescriptor<TombstoneReap, number> = {
  type: "tombstone.reap",
  formatVersion: 1,
  ignoresFreeze: true,
  metric: ["tombstone", "reap"],
  fields: { index: integer, limit: optional(integer) },
  apply: (tx, { index, limit }, topics) => tx.tables.kv.reap(index, limit ?? Infinity) + topics.reap(index),
};

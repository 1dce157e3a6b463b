// The commands by which the leader looks after the store itself.

import { integer, optional } from "../../util/shape-check.ts";
import { readableLevel, RECORDS_LEVEL } from "../../version.ts";
import { convertToLevel4 } from "../before-level-4.ts";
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
  level: 1,
  ignoresFreeze: true,
  metric: ["tombstone", "reap"],
  fields: { index: integer, limit: optional(integer) },
  apply: (tx, { index, limit }, topics) => tx.tables.kv.reap(index, limit ?? Infinity) + topics.reap(index),
};

/**
 * Raises the group's level once every server supports it. Later entries may use the features of that level. The result
 * is false if the group had already reached it.
 */
export const levelSetCommand: CommandDescriptor<{ type: "level.set"; level: number }, boolean> = {
  type: "level.set",
  level: 1,
  ignoresFreeze: true,
  metric: ["level", "set"],
  fields: { level: integer },
  apply(tx, { level }) {
    const { tables } = tx;
    if (level <= tables.level) return false;
    tables.level = readableLevel(level, "an entry of the log");
    if (level >= RECORDS_LEVEL) convertToLevel4(tx);
    return true;
  },
};

// The command that raises a group's format version.
import { integer } from "../../util/shape-check.ts";
import { readableLevel, RECORDS_LEVEL } from "../../version.ts";
import { convertToLevel4 } from "../before-level-4.ts";
import type { CommandDescriptor } from "./descriptor.ts";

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

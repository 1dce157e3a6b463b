// The command that raises a group's format version.
import { integer } from "../../util/shape-check.ts";
import { readableFormat, RECORDS_FORMAT } from "../../version.ts";
import { convertToFormat4 } from "../before-format-4.ts";
import type { CommandDescriptor } from "./descriptor.ts";

/**
 * Raises the group's format version once every server supports it. Later entries may use the features of that format
 * version. The result is false if the group had already reached it.
 */
export const formatVersionSetCommand: CommandDescriptor<{ type: "level.set"; level: number }, boolean> = {
  type: "level.set",
  formatVersion: 1,
  ignoresFreeze: true,
  metric: ["level", "set"],
  fields: { level: integer },
  apply(tx, { level: formatVersion }) {
    const { tables } = tx;
    if (formatVersion <= tables.formatVersion) return false;
    tables.formatVersion = readableFormat(formatVersion, "an entry of the log");
    if (formatVersion >= RECORDS_FORMAT) convertToFormat4(tx);
    return true;
  },
};

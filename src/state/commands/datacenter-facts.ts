// The command that writes the facts about this datacenter.

import { optional, text } from "../../util/shape-check.ts";
import { RECORDS_FORMAT } from "../../version.ts";
import { type CommandDescriptor, refuse } from "./descriptor.ts";
import { type SavedMark, savedMarkForm } from "../tables/datacenter-facts.ts";

/** Sets the given facts. The ID is set only once. */
export const factsSetCommand: CommandDescriptor<{ type: "setup.set-facts"; id?: string; saved?: SavedMark }, true> = {
  type: "setup.set-facts",
  formatVersion: RECORDS_FORMAT,
  metric: ["setup", "set-facts"],
  fields: { id: optional(text), saved: optional(savedMarkForm) },
  apply(tx, { id = "", saved }) {
    const before = tx.tables.datacenterFacts.record;
    if (before === null) return refuse("The store has not been converted to level 4");
    const after = { ...before, ID: before.ID || id, RecoveryFile: saved ?? before.RecoveryFile };
    tx.write({ table: "datacenterFacts", key: "", before, after });
    return true;
  },
};

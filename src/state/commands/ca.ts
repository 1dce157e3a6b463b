// Writes the CA. The leader makes keys and certificates before it proposes the command.

import type { CaRecord } from "../../types/ca.ts";
import type { Unindexed } from "../../types/records.ts";
import { integer } from "../../util/shape-check.ts";
import type { CommandDescriptor } from "./descriptor.ts";
import { caForm } from "../tables/ca.ts";

interface CaSet {
  type: "ca.set";
  authority: Unindexed<CaRecord>;
  cas: number;
}

/** Replaces the CA if its ModifyIndex is `cas`, which is 0 if there is none. Otherwise the result is false. */
export const caSetCommand: CommandDescriptor<CaSet, boolean> = {
  type: "ca.set",
  formatVersion: 2,
  ignoresFreeze: true,
  metric: ["ca", "set"],
  fields: { authority: caForm, cas: integer },
  apply(tx, { authority, cas }) {
    const before = tx.tables.ca.record;
    if ((before?.ModifyIndex ?? 0) !== cas) return false;
    const after = { ...authority, CreateIndex: before?.CreateIndex ?? tx.index, ModifyIndex: tx.index };
    tx.write({ table: "ca", key: "", before, after });
    return true;
  },
};

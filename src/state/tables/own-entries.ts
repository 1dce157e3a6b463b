// Marks a datacenter that has config entries of its own.
//
// When a secondary has an entry that its primary lacks, there are two explanations. The primary may have just deleted
// it, and then it should go here too. Or this datacenter ran alone until now, and deleting it would lose somebody's
// work (server/federation/join-guard.ts). This table tells the two apart. It gets its only row when a config entry is
// written here, and loses it at the next copy from a primary.

import { integer, record } from "../../util/shape-check.ts";
import { SingleRowTable } from "../storage/row-table.ts";
import type { TableDescriptor } from "../table-descriptor.ts";

/** The row. */
export interface OwnEntries {
  /** The index of the first such write. */
  SinceIndex: number;
}

/** The descriptor of the `ownEntries` table. */
export const ownEntries: TableDescriptor<OwnEntries, SingleRowTable<OwnEntries>> = {
  formatVersion: 6,
  position: 34,
  label: "OwnEntries",
  form: record<OwnEntries>({ SinceIndex: integer }),
  key: () => "",
  create: () => new SingleRowTable(),
  topics: () => [],
};

// The table that identifies this datacenter in a backup archive, in a single row.

import type { Indexed } from "../../types/records.ts";
import { record, text } from "../../util/shape-check.ts";
import { SingleRowTable } from "../storage/row-table.ts";
import { INDEX_FIELDS, type TableDescriptor } from "../table-descriptor.ts";

/** The identity of one Raft log. Every restore moves its ModifyIndex. */
export interface Timeline extends Indexed {
  /** Random, so that a datacenter that is rebuilt with the same names differs. "" until backups start. */
  ID: string;
  /** The other timeline that was last restored into this one, or "". */
  Origin: string;
}

/** The descriptor of the `timeline` table. */
export const timeline: TableDescriptor<Timeline, SingleRowTable<Timeline>> = {
  formatVersion: 2,
  position: 23,
  label: "BackupTimeline",
  form: record<Timeline>({ ID: text, Origin: text, ...INDEX_FIELDS }),
  key: () => "",
  create: () => new SingleRowTable(),
  topics: () => ["timeline"],
};

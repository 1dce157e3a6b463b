// The table whose single row says that config entries were written here, and that none has been copied since.
// It tells a datacenter that has never followed its primary from one that lags behind it.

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

// The table of the latest uses of `alerts retire`, by service. That command says that a service is gone on purpose,
// which closes or prevents the alert about its missing instances. See features/alerts/DESIGN.md.

import { integer, record, text } from "../../util/shape-check.ts";
import { fold } from "../row-key.ts";
import { RowTable } from "../storage/row-table.ts";
import type { TableDescriptor } from "../table-descriptor.ts";

/** A service was retired. */
export interface Retirement {
  Service: string;
  /** In epoch milliseconds. */
  Time: number;
}

/** The descriptor of the `retirements` table. */
export const retirements: TableDescriptor<Retirement, RowTable<Retirement>> = {
  formatVersion: 4,
  position: 29,
  label: "Retirement",
  form: record<Retirement>({ Service: text, Time: integer }),
  key: (row) => fold(row.Service),
  create: () => new RowTable(),
  topics: () => ["retirements"],
};

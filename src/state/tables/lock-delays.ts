// The table of running lock delays. See "Lock delays" in ../DESIGN.md.

import { integer, list, record, text } from "../../util/shape-check.ts";
import { RowTable } from "../storage/row-table.ts";
import type { TableDescriptor } from "../table-descriptor.ts";

/** Keys whose delay ends at the same time. */
export interface DelayedKeys {
  ID: string;
  Keys: readonly string[];
  /** What was left of the delay when the row was written. */
  RemainingMs: number;
  /** The leader's clock at that time. Only a server that sleeps relies on it. */
  AtMs: number;
}

/** The descriptor of the `lockDelays` table. */
export const lockDelays: TableDescriptor<DelayedKeys, RowTable<DelayedKeys>> = {
  formatVersion: 6,
  position: 32,
  label: "LockDelay",
  form: record<DelayedKeys>({ ID: text, Keys: list(text), RemainingMs: integer, AtMs: integer }),
  key: ({ ID }) => ID,
  create: () => new RowTable(),
  topics: () => [],
};

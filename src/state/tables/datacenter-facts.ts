// The table of facts about this datacenter. From format 4, it always has its single row.

import { flag, type Validator, integer, nullable, record, text } from "../../util/shape-check.ts";
import { SingleRowTable } from "../storage/row-table.ts";
import type { TableDescriptor } from "../table-descriptor.ts";

/** Which recovery file was saved last. A datacenter from `init` needs that file, besides a backup, to be rebuilt. */
export interface SavedMark {
  readonly savedMs: number;
  readonly fingerprint: string;
}

/** The row. */
export interface DatacenterFacts {
  /** Tells this datacenter's snapshots from those of others. It is "" unless `init` set the datacenter up. */
  ID: string;
  /** It has taken tokens from a snapshot. */
  HasImported: boolean;
  RecoveryFile: SavedMark | null;
}

/** The form of a mark. */
export const savedMarkForm: Validator<SavedMark> = record<SavedMark>({ savedMs: integer, fingerprint: text });

/** The descriptor of the `datacenterFacts` table. */
export const datacenterFacts: TableDescriptor<DatacenterFacts, SingleRowTable<DatacenterFacts>> = {
  formatVersion: 4,
  position: 28,
  label: "DatacenterFacts",
  form: record<DatacenterFacts>({ ID: text, HasImported: flag, RecoveryFile: nullable(savedMarkForm) }),
  key: () => "",
  create: () => new SingleRowTable(),
  topics: () => ["datacenter-facts"],
};

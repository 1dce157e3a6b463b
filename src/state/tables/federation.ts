// The table that holds the federation state in a single row: the store ID, the primary and the KV replication rules.

import type { Federation, KVRule, Primary } from "../../types/records.ts";
import { type Validator, integer, list, nullable, record, text } from "../../util/shape-check.ts";
import { SingleRowTable } from "../storage/row-table.ts";
import { INDEX_FIELDS, type TableDescriptor } from "../table-descriptor.ts";

/** This datacenter's federation state. */
export const FEDERATION_TOPIC = "federation";

/** The form of a reference to the primary datacenter. */
export const primaryForm: Validator<Primary> = record<Primary>({
  Datacenter: text,
  Epoch: integer,
  From: text,
  Family: text,
});

const NO_RULES: readonly KVRule[] = [];

/** The federation row, with its rules grouped by mode. */
export class FederationTable extends SingleRowTable<Federation> {
  /** The two-way rules. Their keys have stamps. */
  twoWay: readonly KVRule[] = NO_RULES;
  /** The one-way rules. Their keys are read-only in this datacenter. */
  copies: readonly KVRule[] = NO_RULES;

  override write(_key: string, _before: Federation | null, after: Federation | null): void {
    this.record = after;
    const rules = after?.Rules ?? NO_RULES;
    this.twoWay = rules.filter(({ Mode }) => Mode === "two-way");
    this.copies = rules.filter(({ Mode }) => Mode === "one-way");
  }
}

/** The descriptor of the `federation` table. */
export const federation: TableDescriptor<Federation, FederationTable> = {
  formatVersion: 1,
  position: 9,
  label: "Federation",
  form: record<Federation>({
    Datacenter: text,
    StoreID: text,
    RestoredIndex: integer,
    Primary: nullable(primaryForm),
    Rules: list(record({ From: text, Prefix: text, ToPrefix: text, Mode: text, Since: integer })),
    ForgottenIndex: integer,
    ...INDEX_FIELDS,
  }),
  key: () => "",
  create: () => new FederationTable(),
  topics: () => [FEDERATION_TOPIC],
};

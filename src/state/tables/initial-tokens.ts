// The table of the secrets that have been in `acl.tokens.initial_management`. Without it, each new leader would create
// such a token again from its configuration after somebody has deleted it.

import { flag, record, text } from "../../util/shape-check.ts";
import { RowTable } from "../storage/row-table.ts";
import type { TableDescriptor } from "../table-descriptor.ts";

/** One such secret. */
export interface InitialToken {
  SecretHash: string;
  /** No leader creates its token again. */
  IsDeleted: boolean;
}

/** The descriptor of the `initialTokens` table. */
export const initialTokens: TableDescriptor<InitialToken, RowTable<InitialToken>> = {
  formatVersion: 6,
  position: 33,
  label: "InitialToken",
  form: record<InitialToken>({ SecretHash: text, IsDeleted: flag }),
  key: ({ SecretHash }) => SecretHash,
  create: () => new RowTable(),
  topics: () => [],
};

// The table that lists, in a single row, the starts of the writes whose idempotency keys the store may have forgotten.
// A write's start is the time of its first attempt. An unknown key with a listed start may be a repeat, so it is
// refused (commands/forgotten-starts.ts).

import { integer, list, record } from "../../util/shape-check.ts";
import { SingleRowTable } from "../storage/row-table.ts";
import type { TableDescriptor } from "../table-descriptor.ts";

/** The starts from one time to another, both included. */
export interface Span {
  readonly FromMs: number;
  readonly ToMs: number;
}

interface ForgottenStarts {
  /** In order, with gaps between them. */
  Spans: readonly Span[];
}

/** The descriptor of the `forgottenStarts` table. */
export const forgottenStarts: TableDescriptor<ForgottenStarts, SingleRowTable<ForgottenStarts>> = {
  formatVersion: 6,
  position: 35,
  label: "ForgottenStarts",
  form: record<ForgottenStarts>({ Spans: list(record<Span>({ FromMs: integer, ToMs: integer })) }),
  key: () => "",
  create: () => new SingleRowTable(),
  topics: () => [],
};

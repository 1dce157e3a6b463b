// The table that says, in a single row, up to which start the store may have forgotten idempotency keys. A write's
// start is the time of its first attempt. From format 6 the floor no longer rises: forgotten-starts.ts lists spans
// instead.

import { integer, record } from "../../util/shape-check.ts";
import { SingleRowTable } from "../storage/row-table.ts";
import type { TableDescriptor } from "../table-descriptor.ts";

interface IdempotencyFloor {
  /** The latest start of a write whose result has been dropped. */
  StartMs: number;
}

/** The descriptor of the `idempotencyFloor` table. */
export const idempotencyFloor: TableDescriptor<IdempotencyFloor, SingleRowTable<IdempotencyFloor>> = {
  formatVersion: 5,
  position: 31,
  label: "IdempotencyFloor",
  form: record<IdempotencyFloor>({ StartMs: integer }),
  key: () => "",
  create: () => new SingleRowTable(),
  topics: () => [],
};

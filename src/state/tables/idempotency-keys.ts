// The table of the results of writes with an idempotency key. See "Idempotency keys" in ../DESIGN.md.

import type { Need } from "../../acl/rights.ts";
import type { ErrorCode } from "../../types/error.ts";
import { anyMap, type Form, integer, list, nullable, optional, record, text } from "../../util/shape-check.ts";
import { createOrderedMap, type OrderedMap } from "../storage/ordered-map.ts";
import { RowTable } from "../storage/row-table.ts";
import type { TableDescriptor } from "../table-descriptor.ts";

/** How long a result is kept. */
export const KEPT_MS = 60_000;

/** The result of any command. */
export type KeptResult = { ok: true; value: unknown } | { ok: false; error: { code: ErrorCode; message: string } };

/** The last write with one key. */
export interface KeptWrite {
  /** A hash of the token and the key. Unless the key is a slot, it covers the request too. */
  ID: string;
  /** A hash of the request and its start. */
  Request: string;
  Sequence: number;
  /** The latest start of any write with this key, or 0 if none had one. */
  StartMs: number;
  AppliedMs: number;
  /** Null once the history has forgotten a value in it. */
  Result: KeptResult | null;
  /** What the row counts towards the table's limit. */
  Bytes: number;
  /** The permissions that it took, if they depend on records that it may have removed. */
  Needs?: readonly Need[] | undefined;
}

const padded = (ms: number): string => String(Math.max(0, Math.floor(ms))).padStart(16, "0");

class KeptWriteTable extends RowTable<KeptWrite> {
  bytes = 0;
  readonly #byTime: OrderedMap<KeptWrite> = createOrderedMap();

  override write(key: string, before: KeptWrite | null, after: KeptWrite | null): void {
    super.write(key, before, after);
    if (before !== null) this.#byTime.delete(padded(before.AppliedMs) + key);
    if (after !== null) this.#byTime.set(padded(after.AppliedMs) + key, after);
    this.bytes += (after?.Bytes ?? 0) - (before?.Bytes ?? 0);
  }

  /** Up to `limit` rows whose time is over. So are those that a wrong clock has put far into the future. */
  due(nowMs: number, limit: number): KeptWrite[] {
    const rows: KeptWrite[] = [];
    const take = (row: KeptWrite): boolean => rows.length < limit && rows.push(row) < limit;
    this.#byTime.visit(null, padded(nowMs - KEPT_MS + 1), take);
    this.#byTime.visit(padded(nowMs + 10 * KEPT_MS), null, take);
    return rows;
  }

  /** When the next row is due, or Infinity. */
  firstDeadlineMs(nowMs: number): number {
    const row = this.due(nowMs, 1)[0];
    if (row !== undefined && row.AppliedMs > nowMs) return 0;
    for (const [, { AppliedMs }] of this.#byTime.scan(null, null)) return AppliedMs + KEPT_MS;
    return Infinity;
  }
}

/** The form of permissions. Only the leader writes them, and a restore drops all rows. */
export const needsForm = optional(list(anyMap as Form<object>)) as Form<KeptWrite["Needs"]>;

/** The descriptor of the `idempotencyKeys` table. */
export const idempotencyKeys: TableDescriptor<KeptWrite, KeptWriteTable> = {
  level: 5,
  position: 30,
  label: "IdempotencyKey",
  form: record<KeptWrite>({
    ID: text,
    Request: text,
    Sequence: integer,
    StartMs: integer,
    AppliedMs: integer,
    Result: nullable(anyMap),
    Bytes: integer,
    Needs: needsForm,
  }),
  key: ({ ID }) => ID,
  create: () => new KeptWriteTable(),
  // Nobody watches it, and on storage a topic costs a written row.
  topics: () => [],
};

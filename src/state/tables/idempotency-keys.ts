// The table of the results of writes with an idempotency key. See "Idempotency keys" in ../DESIGN.md.

import type { Need } from "../../acl/rights.ts";
import type { ErrorCode } from "../../types/error.ts";
import { anyMap, type Validator, integer, list, nullable, optional, record, text } from "../../util/shape-check.ts";
import { createOrderedMap, type OrderedMap } from "../storage/ordered-map.ts";
import { type PackedRow, RowPacker } from "../storage/row-packer.ts";
import type { Table, TableDescriptor, TableSnapshot } from "../table-descriptor.ts";

/** How long a result is kept. */
export const KEPT_MS = 60_000;
/** A row this far in the future comes from a wrong clock. */
const FAR_MS = 10 * KEPT_MS;

/** The result of any command. */
export type KeptResult = { ok: true; value: unknown } | { ok: false; error: { code: ErrorCode; message: string } };

/** The last write with one key. */
export interface KeptWrite {
  /**
   * A hash of the token and the key. It covers the request too, unless the key is a slot: one with a sequence number,
   * which a client uses again for its next write.
   */
  ID: string;
  /** A hash of the request and its start, which is the time of its first attempt. */
  Request: string;
  Sequence: number;
  /** The latest start of any write with this key, or 0 if none had one. */
  StartMs: number;
  /** From format 6, the earliest such start. */
  FirstStartMs?: number | undefined;
  /** From format 6, whose share of the table it counts towards. */
  Owner?: string | undefined;
  AppliedMs: number;
  /** Null once the history has forgotten a value in it. */
  Result: KeptResult | null;
  /** What the row counts towards the table's limit. */
  Bytes: number;
  /** The permissions that it took, if they depend on records that it may have removed. */
  Needs?: readonly Need[] | undefined;
}

/** A part of the table. */
export interface TableShare {
  keys: number;
  bytes: number;
}

/** Rows are found by the second in which they were applied, because a tree with a key for each takes more memory. */
const secondOf = (ms: number): string => String(Math.max(0, Math.ceil(ms / 1000))).padStart(13, "0");

/** A row in memory. A stand-in, which reads its row from storage (storage/stand-ins.ts), is not packed. */
type Held = PackedRow | { standIn: KeptWrite };

function unpacked(packer: RowPacker, ID: string, held: Held): KeptWrite {
  if (typeof held === "object" && "standIn" in held) return held.standIn;
  const row = { ID, ...(packer.unpack(held) as Omit<KeptWrite, "ID">) };
  if (row.Owner !== undefined) row.Owner = packer.lengthen(row.Owner);
  return row;
}

class KeptWriteTable implements Table<KeptWrite> {
  readonly total: TableShare = { keys: 0, bytes: 0 };
  /** By owner. */
  readonly shares: Map<string, TableShare> = new Map();
  readonly #rows: OrderedMap<Held> = createOrderedMap();
  /** For each ID, how many milliseconds before that second's end it was applied. */
  readonly #bySecond: OrderedMap<Map<string, number>> = createOrderedMap();
  #packer = new RowPacker();
  #holdsStandIns = false;

  holdsStandIns(): void {
    this.#holdsStandIns = true;
  }

  get(id: string): KeptWrite | undefined {
    const held = this.#rows.get(id);
    return held === undefined ? undefined : unpacked(this.#packer, id, held);
  }

  write(id: string, before: KeptWrite | null, after: KeptWrite | null): void {
    if (before !== null) this.#count(id, before, -1);
    if (after === null) this.#rows.delete(id);
    else {
      this.#count(id, after, 1);
      this.#rows.set(id, this.#holdsStandIns ? { standIn: after } : this.#packed(after));
    }
    if (this.#rows.size === 0) this.#packer = new RowPacker();
  }

  #packed(row: KeptWrite): PackedRow {
    return this.#packer.pack({ ...row, ID: undefined, Owner: row.Owner && this.#packer.shorten(row.Owner) });
  }

  #count(id: string, { Owner = "", Bytes, AppliedMs }: KeptWrite, sign: 1 | -1): void {
    const share = this.shares.get(Owner) ?? { keys: 0, bytes: 0 };
    for (const each of [share, this.total]) {
      each.keys += sign;
      each.bytes += sign * Bytes;
    }
    if (share.keys === 0) this.shares.delete(Owner);
    else this.shares.set(Owner, share);
    const second = secondOf(AppliedMs);
    const ids = this.#bySecond.get(second) ?? new Map<string, number>();
    if (ids.size === 0) this.#bySecond.set(second, ids);
    if (sign > 0) ids.set(id, (Number(second) * 1000 - AppliedMs) | 0);
    else if (ids.delete(id) && ids.size === 0) this.#bySecond.delete(second);
  }

  snapshot(): TableSnapshot<KeptWrite> {
    const rows = this.#rows.snapshot();
    const packer = this.#packer;
    return {
      *scan() {
        for (const [id, held] of rows.scan()) yield [id, unpacked(packer, id, held)];
      },
    };
  }

  /** All rows, unpacked one at a time. The table may be written meanwhile. */
  *rows(): Generator<KeptWrite> {
    for (const [, row] of this.snapshot().scan()) yield row;
  }

  /** Up to `limit` rows whose time is over, oldest first, and then those that a wrong clock has put far ahead. */
  due(nowMs: number, limit: number): KeptWrite[] {
    const lastMs = Math.floor(nowMs) - KEPT_MS;
    const farMs = Math.floor(nowMs) + FAR_MS;
    const due: KeptWrite[] = [];
    const taking = (isDue: (ms: number) => boolean) => (ids: Map<string, number>, second: string) => {
      if (due.length >= limit) return false;
      const endMs = Number(second) * 1000;
      const oldestFirst = [...ids].sort((a, b) => b[1] - a[1] || (a[0] < b[0] ? -1 : 1));
      for (const [id, earlyMs] of oldestFirst)
        if (due.length < limit && isDue(endMs - earlyMs)) due.push(this.get(id)!);
      return true;
    };
    const old = taking((ms) => ms <= lastMs);
    const far = taking((ms) => ms >= farMs);
    this.#bySecond.visit(null, secondOf(lastMs + 1000), old);
    this.#bySecond.visit(secondOf(farMs), null, far);
    return due;
  }

  /** When the next rows are due. The table must not be empty. */
  firstDeadlineMs(nowMs: number): number {
    if (Number(this.#bySecond.last()![0]) * 1000 - 1000 >= nowMs + FAR_MS) return 0;
    return Number(this.#bySecond.first()![0]) * 1000 + KEPT_MS;
  }
}

/** The form of permissions. Only the leader writes them, and a restore drops all rows. */
export const needsForm = optional(list(anyMap as Validator<object>)) as Validator<KeptWrite["Needs"]>;

/** The descriptor of the `idempotencyKeys` table. */
export const idempotencyKeys: TableDescriptor<KeptWrite, KeptWriteTable> = {
  formatVersion: 5,
  position: 30,
  label: "IdempotencyKey",
  form: record<KeptWrite>({
    ID: text,
    Request: text,
    Sequence: integer,
    StartMs: integer,
    FirstStartMs: optional(integer),
    Owner: optional(text),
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

// Applies a command at most once for its idempotency key, and keeps the result for repeats. See "Idempotency keys" in
// ../DESIGN.md.
//
// A strict write also has a start: the time of its first attempt. It is refused if its key cannot be kept, or may have
// been dropped already. A key with a sequence number is a slot, whose row the client's next write replaces. A row's
// owner is the token that wrote it, and no owner may fill the table.
//
// The limits below decide what a command does, so they can change only with the format version.

import type { FullKeys } from "../../types/full-keys.ts";
import { isUuid } from "../../util/bytes.ts";
import { type Validator, integer, nullable, optional, record, text } from "../../util/shape-check.ts";
import { IDEMPOTENCY_FORMAT } from "../../version.ts";
import type { Tables } from "../tables.ts";
import { forgottenStarts, type Span } from "../tables/forgotten-starts.ts";
import { KEPT_MS, type KeptResult, type KeptWrite, needsForm, type TableShare } from "../tables/idempotency-keys.ts";
import type { CommandDescriptor } from "./descriptor.ts";
import { firstFreeStart, forgetStarts, startsOf } from "./forgotten-starts.ts";
import type { Transaction } from "./in-progress.ts";
import type { StoreTxnOutcome } from "./txn.ts";

// These decide what a command does, so they can change only with the format version.
/** The most keys that a store holds. */
export const KEYS_MAX = 65_536;
const BYTES_MAX = 16 * 1024 * 1024;
const RESULT_BYTES_MAX = 1024 * 1024;
const VALUE_BYTES = 12;
/** A start ahead of the store's time is later refused for everybody, so it must be close. */
const AHEAD_MS_MAX = 15_000;
/** Starts of one slot that are further apart than this lie on both sides of a clock's jump. */
const JUMP_MS = 2 * KEPT_MS;
/**
 * From format 6, an owner may hold this many times what stays free (Choudhury and Hahne's dynamic threshold).
 * So a lone one leaves a sixteenth, and a second one a sixteenth of that.
 */
const HELD_PER_FREE = 15;

/** A write's key, as the agent that received it has hashed it. `KeptWrite` explains the fields. */
export interface IdempotencyKey {
  id: string;
  request: string;
  sequence: number;
  /** Null unless the write must be refused if its key cannot be honoured. */
  startMs: number | null;
  needs?: KeptWrite["Needs"];
  /** The leader adds it from format 6. */
  owner?: string | undefined;
}

const hashForm: Validator<string> = (hash) => (typeof hash === "string" && /^[\w+/]{1,32}$/.test(hash) ? null : "");

/** The form of a key in a call or a command. */
export const idempotencyKeyForm: Validator<IdempotencyKey> = record<IdempotencyKey>({
  id: hashForm,
  request: hashForm,
  sequence: integer,
  startMs: nullable(integer),
  needs: needsForm,
  owner: optional(text),
});

/** Why a write with a start was not carried out. `timeMs` is a start that the store accepts. */
export type KeyRefusal = { verdict: "full" } | { verdict: "expired"; timeMs: number };

/** What came of a command with a key. `lacksRoom` tells a full table from a result that is too large for any. */
export type KeyedResult = ({ verdict: "honoured" | "replayed" | "ignored"; result: KeptResult | null } | KeyRefusal) & {
  lacksRoom?: boolean;
};

const NO_SHARE: TableShare = { keys: 0, bytes: 0 };

/** Whether the owner may add this much to the table. */
function hasRoom(
  { idempotencyKeys: { total, shares }, formatVersion }: Tables,
  owner: string,
  more: TableShare,
): boolean {
  const own = formatVersion >= forgottenStarts.formatVersion ? (shares.get(owner) ?? NO_SHARE) : null;
  const fits = (unit: keyof TableShare, max: number): boolean =>
    more[unit] <= 0 || (own === null ? 0 : own[unit] + more[unit]) <= HELD_PER_FREE * (max - total[unit] - more[unit]);
  return fits("keys", KEYS_MAX) && fits("bytes", BYTES_MAX);
}

/** True if the owner has room for a write of many steps. Only the leader asks, so it is no rule of applying. */
export const hasSpareKeys = (tables: Tables, owner: string): boolean =>
  hasRoom(tables, owner, { keys: KEYS_MAX / 32, bytes: BYTES_MAX / 32 });

/** What the table holds, and who holds most of it. */
export function keptKeys({ idempotencyKeys: { total, shares }, held }: Tables): FullKeys {
  const partOf = ({ keys, bytes }: TableShare): number => Math.max(keys / KEYS_MAX, bytes / BYTES_MAX);
  const [owner, most] = [...shares].reduce((a, b) => (partOf(b[1]) > partOf(a[1]) ? b : a), ["", NO_SHARE]);
  const Largest = { AccessorID: isUuid(owner) ? owner : "", Keys: most.keys, Bytes: most.bytes };
  return { Keys: total.keys, Bytes: total.bytes, Largest, LacksMemory: held?.isFillingUp === true };
}

const repeats = (row: KeptWrite, { request, sequence }: IdempotencyKey): boolean =>
  row.Request === request && row.Sequence === sequence;

/** The earlier write that this key repeats. */
export function repeatedBy(tables: Tables, key: IdempotencyKey): KeptWrite | undefined {
  const row = tables.idempotencyKeys.get(key.id);
  return row !== undefined && repeats(row, key) ? row : undefined;
}

/** Calls `apply` unless the key has been used, and keeps the result. */
export function applyOnce(tx: Transaction, key: IdempotencyKey, apply: () => KeptResult): KeyedResult {
  const { tables } = tx;
  const { id, startMs, needs, owner = "" } = key;
  const before = tables.idempotencyKeys.get(id) ?? null;
  if (before !== null && repeats(before, key)) return { verdict: "replayed", result: before.Result };
  const atMs = Math.floor(tx.atMs);
  if (startMs !== null) {
    // A leader's clock may have been ahead, and have used this moment up. Time then goes on after it.
    const timeMs = firstFreeStart(tables, atMs);
    const isRecent = startMs > atMs - KEPT_MS && startMs <= timeMs + AHEAD_MS_MAX;
    if (
      !isRecent ||
      firstFreeStart(tables, startMs) !== startMs ||
      (before !== null && before.Sequence >= key.sequence)
    )
      return { verdict: "expired", timeMs };
  }
  const result = apply();
  const bytes = sizeOf(result) + sizeOf(needs);
  const more = { keys: before === null ? 1 : 0, bytes: bytes - (before?.Bytes ?? 0) };
  if (bytes > RESULT_BYTES_MAX || !hasRoom(tables, owner, more)) {
    const lacksRoom = bytes <= RESULT_BYTES_MAX;
    if (startMs === null) return { verdict: "ignored", result, lacksRoom };
    tx.rollback();
    return { verdict: "full", lacksRoom };
  }
  const after: KeptWrite = {
    ID: id,
    Request: key.request,
    Sequence: key.sequence,
    StartMs: Math.max(startMs ?? 0, before?.StartMs ?? 0),
    AppliedMs: atMs,
    Result: result,
    Bytes: bytes,
    ...(needs && { Needs: needs }),
  };
  if (tables.formatVersion >= forgottenStarts.formatVersion) {
    if (owner !== "") after.Owner = owner;
    if (startMs !== null) noteStart(tx, before, after, startMs);
  }
  tx.write({ table: "idempotencyKeys", key: id, before, after });
  return { verdict: "honoured", result };
}

/** A slot's row covers the starts of its earlier writes, but not the time that a clock has jumped over. */
function noteStart(tx: Transaction, before: KeptWrite | null, after: KeptWrite, startMs: number): void {
  const firstMs = before?.FirstStartMs ?? 0;
  if (before !== null && startMs >= firstMs - JUMP_MS && startMs <= before.StartMs + JUMP_MS) {
    after.FirstStartMs = Math.min(firstMs, startMs);
    return;
  }
  if (before !== null) forgetStarts(tx, startsOf([before]));
  after.FirstStartMs = after.StartMs = startMs;
}

/** The same on every server. A large tree is a view of the store, with methods, and cannot be kept. */
function sizeOf(value: unknown): number {
  if (value === undefined) return 0;
  if (typeof value === "string" || value instanceof Uint8Array) return VALUE_BYTES + value.length;
  if (typeof value !== "object" || value === null) return VALUE_BYTES;
  if ("scan" in value && typeof value.scan === "function") return Infinity;
  return Object.values(value).reduce((sum: number, field) => sum + sizeOf(field), VALUE_BYTES);
}

/** Drops all keys of a restored store. Neither their writes nor those with the `used` starts happen again. */
export function keysRestored(tx: Transaction, used: readonly Span[]): void {
  const { tables } = tx;
  forgetStarts(tx, [...used, ...startsOf(tables.idempotencyKeys.rows())]);
  // Nothing undoes or watches this, and a list of the changes would hold every row unpacked.
  for (const before of tables.idempotencyKeys.rows())
    tables.write({ table: "idempotencyKeys", key: before.ID, before, after: null });
}

/** Removes the results that hold a value of these keys. Their writes still do not happen again. */
export function forgetResults(tx: Transaction, { key, recurse }: { key: string; recurse: boolean }): void {
  const covers = (name: string): boolean => (recurse ? name.startsWith(key) : name === key);
  for (const before of tx.tables.idempotencyKeys.rows()) {
    const results = before.Result?.ok ? (before.Result.value as Partial<StoreTxnOutcome>).Results : null;
    if (results?.some((each) => "KV" in each && each.KV.Value !== null && covers(each.KV.Key)))
      tx.write({ table: "idempotencyKeys", key: before.ID, before, after: { ...before, Result: null, Bytes: 0 } });
  }
}

type LeaderAnswer = boolean | StoreTxnOutcome;

/**
 * Stands for a write that the leader has answered by itself, such as a lock during its delay. Another attempt may be in
 * the log already or come later, and all must get the same answer.
 */
export const idempotencyAnswerCommand: CommandDescriptor<
  { type: "idempotency.answer"; answer: LeaderAnswer },
  LeaderAnswer
> = {
  type: "idempotency.answer",
  formatVersion: IDEMPOTENCY_FORMAT,
  metric: ["idempotency", "answer"],
  fields: { answer: (answer) => (typeof answer === "boolean" || answer?.Results === null ? null : "") },
  apply: (_tx, { answer }) => answer,
};

/** Drops up to `limit` results whose time is over. The result is their number. */
export const idempotencyExpireCommand: CommandDescriptor<{ type: "idempotency.expire"; limit: number }, number> = {
  type: "idempotency.expire",
  formatVersion: IDEMPOTENCY_FORMAT,
  ignoresFreeze: true,
  metric: ["idempotency", "expire"],
  fields: { limit: integer },
  apply(tx, { limit }) {
    const rows = tx.tables.idempotencyKeys.due(tx.atMs, limit);
    for (const before of rows) tx.write({ table: "idempotencyKeys", key: before.ID, before, after: null });
    forgetStarts(tx, startsOf(rows));
    return rows.length;
  },
};

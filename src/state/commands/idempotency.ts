// Applies a command at most once for its idempotency key. See "Idempotency keys" in ../DESIGN.md.

import { type Form, integer, nullable, record } from "../../util/shape-check.ts";
import { IDEMPOTENCY_LEVEL } from "../../version.ts";
import type { Tables } from "../tables.ts";
import { KEPT_MS, type KeptResult, type KeptWrite, needsForm } from "../tables/idempotency-keys.ts";
import type { CommandDescriptor } from "./descriptor.ts";
import type { Transaction } from "./in-progress.ts";
import type { TxnOutcome } from "./txn.ts";

// These decide what a command does, so they can change only with the level.
/** The most keys that a store holds. */
export const KEYS_MAX = 65_536;
const BYTES_MAX = 16 * 1024 * 1024;
const RESULT_BYTES_MAX = 1024 * 1024;
const VALUE_BYTES = 12;
/** A start ahead of the store's time later raises the floor for everybody, so it must be close. */
const AHEAD_MS_MAX = 15_000;

/** A write's key, as the agent that received it has hashed it. `KeptWrite` explains the fields. */
export interface IdempotencyKey {
  id: string;
  request: string;
  sequence: number;
  /** Null unless the write must be refused if its key cannot be honoured. */
  startMs: number | null;
  needs?: KeptWrite["Needs"];
}

const hashForm: Form<string> = (hash) => (typeof hash === "string" && /^[\w+/]{1,32}$/.test(hash) ? null : "");

/** The form of a key in a call or a command. */
export const idempotencyKeyForm: Form<IdempotencyKey> = record<IdempotencyKey>({
  id: hashForm,
  request: hashForm,
  sequence: integer,
  startMs: nullable(integer),
  needs: needsForm,
});

/** Why a write with a start was not carried out. `timeMs` is a start that the store accepts. */
export type KeyRefusal = { verdict: "full" } | { verdict: "expired"; timeMs: number };

/** What came of a command with a key. */
export type KeyedResult = { verdict: "honoured" | "replayed" | "ignored"; result: KeptResult | null } | KeyRefusal;

/** The earlier write that this key repeats. */
export function repeatedBy(tables: Tables, { id, request, sequence }: IdempotencyKey): KeptWrite | undefined {
  const row = tables.idempotencyKeys.records.get(id);
  return row?.Request === request && row.Sequence === sequence ? row : undefined;
}

/** Calls `apply` unless the key has been used, and keeps the result. */
export function applyOnce(tx: Transaction, key: IdempotencyKey, apply: () => KeptResult): KeyedResult {
  const first = repeatedBy(tx.tables, key);
  if (first !== undefined) return { verdict: "replayed", result: first.Result };
  const table = tx.tables.idempotencyKeys;
  const { id, startMs, needs } = key;
  const before = table.records.get(id) ?? null;
  const atMs = Math.floor(tx.atMs);
  if (startMs !== null) {
    const floorMs = floorOf(tx.tables);
    // A leader's clock may have been far ahead. Time then goes on from the floor, or no start could ever pass it.
    const timeMs = Math.max(atMs, floorMs + 1);
    const isRecent = startMs > Math.max(floorMs, atMs - KEPT_MS) && startMs <= timeMs + AHEAD_MS_MAX;
    if (!isRecent || (before !== null && before.Sequence >= key.sequence)) return { verdict: "expired", timeMs };
  }
  const result = apply();
  const bytes = sizeOf(result) + sizeOf(needs);
  const roomBytes = Math.min(RESULT_BYTES_MAX, BYTES_MAX - table.bytes + (before?.Bytes ?? 0));
  if (bytes > roomBytes || (before === null && table.records.size >= KEYS_MAX)) {
    if (startMs === null) return { verdict: "ignored", result };
    tx.rollback();
    return { verdict: "full" };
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
  tx.write({ table: "idempotencyKeys", key: id, before, after });
  return { verdict: "honoured", result };
}

/** The same on every server. A large tree is a view of the store, with methods, and cannot be kept. */
function sizeOf(value: unknown): number {
  if (value === undefined) return 0;
  if (typeof value === "string" || value instanceof Uint8Array) return VALUE_BYTES + value.length;
  if (typeof value !== "object" || value === null) return VALUE_BYTES;
  if ("scan" in value && typeof value.scan === "function") return Infinity;
  return Object.values(value).reduce((sum: number, field) => sum + sizeOf(field), VALUE_BYTES);
}

const floorOf = (tables: Tables): number => tables.idempotencyFloor.record?.StartMs ?? 0;

const latestStart = (rows: readonly KeptWrite[], fromMs: number): number =>
  rows.reduce((latestMs, { StartMs }) => Math.max(latestMs, StartMs), fromMs);

/** The latest start of any write that the store has applied, or 0. */
export const latestStartMs = (tables: Tables): number => latestStart(tables.idempotencyKeys.all(), floorOf(tables));

/** Removes rows, and raises the floor so that no repeat of them looks new. */
export function dropKeys(tx: Transaction, rows: readonly KeptWrite[], floorMs: number = 0): void {
  const StartMs = latestStart(rows, floorMs);
  for (const before of rows) tx.write({ table: "idempotencyKeys", key: before.ID, before, after: null });
  if (StartMs > floorOf(tx.tables))
    tx.write({ table: "idempotencyFloor", key: "", before: tx.tables.idempotencyFloor.record, after: { StartMs } });
}

/** Removes the results that hold a value of these keys. Their writes still do not happen again. */
export function forgetResults(tx: Transaction, { key, recurse }: { key: string; recurse: boolean }): void {
  const covers = (name: string): boolean => (recurse ? name.startsWith(key) : name === key);
  for (const before of tx.tables.idempotencyKeys.all()) {
    const results = before.Result?.ok ? (before.Result.value as Partial<TxnOutcome>).Results : null;
    if (results?.some((each) => "KV" in each && each.KV.Value !== null && covers(each.KV.Key)))
      tx.write({ table: "idempotencyKeys", key: before.ID, before, after: { ...before, Result: null, Bytes: 0 } });
  }
}

type LeaderAnswer = boolean | TxnOutcome;

/**
 * Stands for a write that the leader has answered by itself, such as a lock during its delay. Another attempt may be in
 * the log already or come later, and all must get the same answer.
 */
export const idempotencyAnswerCommand: CommandDescriptor<
  { type: "idempotency.answer"; answer: LeaderAnswer },
  LeaderAnswer
> = {
  type: "idempotency.answer",
  level: IDEMPOTENCY_LEVEL,
  metric: ["idempotency", "answer"],
  fields: { answer: (answer) => (typeof answer === "boolean" || answer?.Results === null ? null : "") },
  apply: (_tx, { answer }) => answer,
};

/** Drops up to `limit` results whose time is over. The result is their number. */
export const idempotencyExpireCommand: CommandDescriptor<{ type: "idempotency.expire"; limit: number }, number> = {
  type: "idempotency.expire",
  level: IDEMPOTENCY_LEVEL,
  ignoresFreeze: true,
  metric: ["idempotency", "expire"],
  fields: { limit: integer },
  apply(tx, { limit }) {
    const rows = tx.tables.idempotencyKeys.due(tx.atMs, limit);
    dropKeys(tx, rows);
    return rows.length;
  },
};

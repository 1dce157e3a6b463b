// Turns edits of keys into transactions that keep, move or remove a deadline only as they are told to.
import type { KeyFields } from "../../src/types/key-fields.ts";
import { means, textMeans } from "../../src/types/error-phrases.ts";
import type { Uint64 } from "../../src/types/records.ts";
import type { KeyEntry } from "./keys.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "an edit keeps it, and a copy or an undo carries it over" }>;

/** What a key is to become. Without `ExpiresAt` and `ttlMs`, it keeps its deadline, or stays lasting. */
export interface KeyContent extends Pick<KeyEntry, "Value" | "Flags"> {
  /** A deadline to carry over, as in a copy. Null makes the key lasting. */
  readonly ExpiresAt?: string | null;
  readonly ttlMs?: number;
}

/** One compare-and-set. Null means that the key does not exist. */
export interface KeyEdit {
  readonly key: string;
  readonly before: KeyEntry | null;
  readonly after: KeyContent | null;
  /** For a deletion: whatever the key holds is read and deleted in one step, unless its lock has changed. */
  readonly readsFirst?: boolean;
}

export interface KeyOperation {
  Verb: "cas" | "cas-expiring" | "check-index" | "set" | "delete-cas" | "check-session" | "get" | "delete";
  Key: string;
  Index?: number;
  Value?: string;
  Flags?: Uint64;
  TTL?: string;
  Session?: string;
}

const TTL_MS_MIN = 1000;

/** The time until a deadline, or Infinity without one. */
export const leftMs = (of: { ExpiresAt?: string | null } | null | undefined, nowMs: number): number =>
  of?.ExpiresAt ? Date.parse(of.ExpiresAt) - nowMs : Infinity;

const removesDeadline = ({ before, after }: KeyEdit): boolean => after?.ExpiresAt === null && !!before?.ExpiresAt;

/**
 * The operations for an edit. There are none if it would create a key whose time is up.
 * @throws Error if it would end an existing key at once
 */
export function operationsOf(edit: KeyEdit, nowMs: number): KeyOperation[] {
  const { key: Key, before, after } = edit;
  const Index = before?.ModifyIndex ?? 0;
  if (edit.readsFirst)
    return [
      { Verb: "check-session", Key, Session: before?.Session ?? "" },
      { Verb: "get", Key },
      { Verb: "delete", Key },
    ];
  if (after === null) return [{ Verb: "delete-cas", Key, Index }];
  const write = { Key, Value: after.Value ?? undefined, Flags: after.Flags };
  const expiring = (ms: number): KeyOperation[] => [{ Verb: "cas-expiring", ...write, Index, TTL: `${ms}ms` }];
  if (after.ttlMs !== undefined) return expiring(after.ttlMs);
  if (removesDeadline(edit))
    // So Undo brings a lasting key back even after its TTL has ended it.
    return leftMs(before, nowMs) <= 0
      ? [{ Verb: "cas", ...write, Index: 0 }]
      : [
          { Verb: "check-index", Key, Index },
          { Verb: "set", ...write },
        ];
  if (!after.ExpiresAt || after.ExpiresAt === before?.ExpiresAt) return [{ Verb: "cas", ...write, Index }];
  // The API takes no deadline, so the key gets the time that is left.
  const ms = Math.floor(leftMs(after, nowMs));
  if (ms >= TTL_MS_MIN) return expiring(ms);
  if (before === null) return [];
  throw new Error(`The earlier deadline of ${Key} has passed, so the key would be lost.`);
}

/** The deadline that an edit gives its key, for when no reply says so. */
export function deadlineAfter({ before, after }: KeyEdit, nowMs: number): string | undefined {
  if (after?.ttlMs !== undefined) return new Date(nowMs + after.ttlMs).toISOString();
  return after?.ExpiresAt === undefined ? before?.ExpiresAt : (after.ExpiresAt ?? undefined);
}

/** The edit that undoes one. `written` is what is known of the result. */
export const reverseOf = ({ key, before, after }: KeyEdit, written: Partial<KeyEntry> | undefined): KeyEdit => ({
  key,
  before: after && {
    Key: key,
    Value: after.Value,
    Flags: after.Flags,
    ModifyIndex: written?.ModifyIndex ?? 0,
    ExpiresAt: written?.ExpiresAt,
  },
  after: before && { Value: before.Value, Flags: before.Flags, ExpiresAt: before.ExpiresAt ?? null },
});

/** A deadline that is carried over shifts by about a second. */
const DEADLINE_ERROR_MS = 3000;

/** Whether a key has this content. Null means that it does not exist. */
export function holds(stored: KeyEntry | null, content: KeyContent | null): boolean {
  if (stored === null || content === null) return stored === content;
  const a = leftMs(stored, 0);
  const b = leftMs(content, 0);
  const isSameDeadline = a === b || Math.abs(a - b) < DEADLINE_ERROR_MS;
  return (stored.Value ?? "") === (content.Value ?? "") && stored.Flags === content.Flags && isSameDeadline;
}

export const OPERATIONS_MAX = 64;
/** Below the default limit of 512 KiB for a transaction's body. */
export const TRANSACTION_CHARS_MAX = 480_000;

/** Splits edits into transactions, in order. A move lists each copy before its deletion, so no split can lose a key. */
export function batchesOf(edits: readonly KeyEdit[]): KeyEdit[][] {
  const batches: KeyEdit[][] = [];
  let chars = Infinity;
  let operations = 0;
  for (const edit of edits) {
    const weight = edit.key.length * 3 + ((edit.readsFirst ? edit.before : edit.after)?.Value?.length ?? 0);
    const needed = edit.readsFirst ? 3 : removesDeadline(edit) ? 2 : 1;
    if (chars + weight > TRANSACTION_CHARS_MAX || operations + needed > OPERATIONS_MAX) {
      batches.push([]);
      [chars, operations] = [0, 0];
    }
    batches.at(-1)!.push(edit);
    chars += weight;
    operations += needed;
  }
  return batches;
}

/** Whether the server refused an edit because someone else has changed the key. */
export const isOvertaken = ({ before }: KeyEdit, reason: string, nowMs: number): boolean =>
  textMeans(reason, "index-stale") && before !== null && leftMs(before, nowMs) > 0;

/** Why the server refused an edit, from its error for the operation. */
export function conflictText({ key, before }: KeyEdit, reason: string, nowMs: number): string {
  if (!textMeans(reason, "index-stale")) return reason.startsWith("key ") ? `The ${reason}.` : `${key}: ${reason}.`;
  if (before === null) return `${key} already exists.`;
  return `${key} ${leftMs(before, nowMs) <= 0 ? "has expired" : "was changed by someone else"}.`;
}

/** The words for a datacenter that cannot take a TTL now. Null if the server's error is about something else. */
export function ttlRefusal(error: string, code?: string): string | null {
  if (textMeans(error, "ttl-unknown")) return "Keys cannot expire here, because this is Consul.";
  return means(code, error, "not-yet-usable") ? `${error.trim()}.` : null;
}
